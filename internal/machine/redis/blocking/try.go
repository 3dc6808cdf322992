package blocking

import (
	"bytes"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// maxTogether limits the tries of a line that start together.
const maxTogether = 256

// try is what the latest run of a client's job has found.
type try struct {
	exec.Try
	seen   []clientop.Listening // for each key of the client's Wait, if it has found nothing
	isGone bool
}

// startTries starts the first due client of a line if it is that in all its lines, and those behind it that can share its requests. So the
// clients of a key take its elements in the order of their arrival.
func (w *Waitlist) startTries(l *line) {
	var starting []*Client
	for i, c := range l.active[:min(len(l.active), maxTogether)] {
		isNext := !slices.ContainsFunc(c.lines, func(other *line) bool { return len(other.active) <= i || other.active[i] != c })
		if c.isTrying || !isNext || !hasSameKeys(l.active[0], c) {
			break
		}
		starting = append(starting, c)
	}
	for _, c := range starting {
		c.isDue, c.isTrying = false, true
	}
	for _, c := range starting {
		w.work.Jobs = append(w.work.Jobs, w.newJob(c))
	}
}

func hasSameKeys(a, b *Client) bool {
	return bytes.Equal(a.Key, b.Key) && slices.EqualFunc(a.Others, b.Others, bytes.Equal)
}

// firstIdle returns the client that has waited longest without trying, or nil. One whose tries fail must not keep elements from the others.
func (l *line) firstIdle() *Client {
	if i := slices.IndexFunc(l.clients, func(c *Client) bool { return !c.isTrying && c.failure == nil }); i >= 0 {
		return l.clients[i]
	}
	return nil
}

// newJob returns the job for the next try of a client.
func (w *Waitlist) newJob(c *Client) *schedule.Job {
	begin := exec.Try{HasWaited: c.first.FoundNothing, After: c.first.After}
	for _, l := range c.lines {
		if first := l.firstIdle(); l.hasRivals() && first != nil && first.serial < c.serial {
			begin.Behind = append(begin.Behind, []byte(l.key))
		}
	}
	t := &try{}
	j := &schedule.Job{Command: c.Command, Database: c.Database, Connection: c.Connection, Quick: c.Quick, Settles: true, ArrivedAfter: core.Never}
	j.Apply = func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		*t = try{Try: begin, isGone: c.IsGone()}
		if t.isGone {
			return v, exec.Reply{}
		}
		env.Try = &t.Try
		after, reply := c.Apply(v, env)
		if t.FoundNothing {
			t.seen = seenIn(c.Wait.Keys, &after, env.Values)
		}
		return after, reply
	}
	j.Done = func(r schedule.Result) {
		if c.Tried != nil {
			c.Tried(j)
		}
		t.isGone = t.isGone || t.PushBack != nil && c.IsGone()
		w.step(func(now time.Duration) { w.finish(now, c, t, r) })
	}
	return j
}

// seenIn returns what a run has left in some keys. values is nil if the command has only one key, whose value is only.
func seenIn(keys [][]byte, only *clientop.GuardedValue, values *exec.Values) (seen []clientop.Listening) {
	for _, key := range keys {
		v := only
		if values != nil {
			v = &values.Find(key).GuardedValue
		}
		// What the same write changes has no version yet. The owners then report any value.
		seen = append(seen, clientop.Listening{Version: exec.KnownVersion(v), Exists: v.Exists()})
	}
	return seen
}

// finish takes the result of a try.
func (w *Waitlist) finish(now time.Duration, c *Client, t *try, r schedule.Result) {
	c.isTrying = false
	w.noteActivity(c)
	switch hasFailed := r.Code != contract.CodeOK; {
	case hasFailed && isTemporary(&r):
		c.failure = &r
		for _, l := range c.lines {
			w.retryLater(l)
		}
	case !hasFailed && t.FoundNothing:
		c.failure = nil
		if !c.first.FoundNothing {
			c.first = t.Try
		}
		for i, l := range c.lines {
			w.listenAfter(now, l, t.seen[i])
		}
	case !hasFailed && t.YieldedAt != nil:
		c.failure = nil
		w.makeDue(c)
		if first := w.lines[lineName{c.Database, string(t.YieldedAt), c.Wait.Rivals}].firstIdle(); first != nil {
			w.makeDue(first)
		}
	default:
		w.finishLast(now, c, t, r)
	}
	w.endIfOver(c)
}

// finishLast takes the result of a try after which the client does not wait any longer.
func (w *Waitlist) finishLast(now time.Duration, c *Client, t *try, r schedule.Result) {
	for _, l := range c.lines {
		l.pause = 0
	}
	w.remove(c)
	switch {
	case !t.isGone:
		w.end(c, Result{Result: r})
	case t.PushBack != nil && r.Code == contract.CodeOK && r.Outcome == clientop.Written:
		w.pushBack(c, t.PushBack, now+maxPushBackTime)
	default:
		if r.Outcome == clientop.Unknown && t.PushBack != nil {
			w.stats.Lost++
		}
		w.end(c, Result{Result: r, IsCanceled: true})
	}
}

// isTemporary reports whether a job has changed nothing, for a reason that may pass.
func isTemporary(r *schedule.Result) bool {
	switch r.Code {
	case contract.CodeNoMajority, contract.CodeTimeout, contract.CodeNotReady, contract.CodeOverloaded, contract.CodeStopped,
		contract.CodeWrongClock, contract.CodeStorageFull:
		return r.Outcome != clientop.Unknown
	default:
		return false
	}
}
