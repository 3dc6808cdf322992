package schedule

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// An event loop applies up to maxQuickJobs of one key, if its value has at most maxQuickBytes. The other requests of its shard
// wait meanwhile.
const (
	maxQuickJobs  = 32
	maxQuickBytes = 8 << 10
)

// KeyQueue has the jobs of a key, and what is known about its value. It is a state machine without IO. Its user calls Next,
// executes the request, calls Finish, and repeats that while there are jobs.
type KeyQueue struct {
	backlog
	database kvstore.Database

	known   *clientop.GuardedValue // what the key had at the latest request; nil: nothing is known
	expires time.Duration          // Mono until which known lasts at least, if it has a time left
	sent    request                // the latest one
	// guessed says that known goes back to a guess, so its time left is not known.
	guessed bool
	// expected is the size of the value that the next read fetches, because the latest one has omitted it; otherwise 0.
	expected int
}

// request is what a KeyQueue remembers about a request.
type request struct {
	began   time.Duration         // Mono
	arrived int                   // the number of jobs then
	written int                   // the number of jobs at the front whose result it writes; 0: it is a read
	value   clientop.GuardedValue // that result
}

// NewKeyQueue returns the queue of a guarded key.
func NewKeyQueue(l Limits, database kvstore.Database, key kvstore.Key, random *rand.Rand) *KeyQueue {
	return &KeyQueue{limits: l, key: key, random: random, database: database}
}

// IsQuick reports whether an event loop may call Next.
func (q *KeyQueue) IsQuick() bool {
	isSmall := len(q.jobs) <= maxQuickJobs && (q.known == nil || len(q.known.Data) <= maxQuickBytes) && !q.mayFetch()
	return isSmall && !slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.Quick })
}

// Next ends the jobs that need no request. It returns the next request with its timeout, or nil if no job is left. It reads
// the clock several times, because commands can take long.
func (q *KeyQueue) Next(clock func() core.Now) (*clientop.Request, time.Duration) {
	if q.unsettled != nil {
		if question, timeout := q.nextSettlement(clock()); question != nil {
			return question, timeout
		}
	}
	for len(q.jobs) > 0 {
		now := clock()
		if q.known != nil {
			q.noteSize(q.known.Size())
			q.forgetIfOmitted()
		}
		if q.isLate(now) {
			q.endLate(clientop.NotExecuted(contract.CodeTimeout))
			continue
		}
		start, condition, ok := q.start(now)
		if !ok {
			return q.send(now, 0, clientop.GuardedWrite{})
		}
		v, applied, unchanged := q.apply(clock, now, start, condition)
		q.end(unchanged, Result{Result: clientop.NotExecuted(contract.CodeOK)})
		switch now = clock(); {
		case len(q.jobs) == 0, q.isLate(now):
		case !exec.Same(start, v):
			w := clientop.GuardedWrite{If: condition, Value: forWrite(start, v), Losses: q.jobs[0].losses} // no later job has lost more often
			if condition == clientop.IfVersion {
				w.Version = start.Version
			}
			return q.send(now, applied-unchanged, w)
		case unchanged == 0:
			return q.send(now, 0, clientop.GuardedWrite{})
		}
	}
	return nil, 0
}

// start returns the value with which the jobs begin, and the condition under which that is right. ok is false if the key
// must be read first.
func (q *KeyQueue) start(now core.Now) (v clientop.GuardedValue, condition clientop.Condition, ok bool) {
	first := q.jobs[0]
	switch {
	case q.fresh == 0 && (first.If == clientop.Always || first.If == clientop.IfExists):
		return clientop.GuardedValue{Type: types.Value, Version: 1}, first.If, true // stands for any value
	case q.known == nil:
		return v, clientop.IfMissing, first.If == clientop.IfMissing
	case q.fresh == 0 && !slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.ReadOnly }):
		return v, 0, false
	case q.guessed && slices.ContainsFunc(q.jobs, (*Job).needsTimeLeft):
		// The owners promise that a value lasts for the time left that a reply shows. One owner's age is too little for that.
		return v, 0, false
	case !q.known.Exists():
		return *q.known, clientop.IfMissing, q.fresh > 0 || !first.Versioned // see lacksRead in apply
	}
	if v = *q.known; v.Left != 0 {
		v.Left = max(1, q.expires-now.Mono)
	}
	return v, clientop.IfVersion, true
}

// apply applies some jobs at the front of the queue, and returns the value after them and their number. The first unchanged
// of them need no write: together they change nothing, and the value is fresh for them.
func (q *KeyQueue) apply(clock func() core.Now, began core.Now, start clientop.GuardedValue, condition clientop.Condition) (v clientop.GuardedValue, applied, unchanged int) {
	env := newEnv(began, &q.limits, q.random)
	env.Database = q.database
	v = start
	var spares spareValues
	blind := condition == clientop.Always || condition == clientop.IfExists
	for _, j := range q.sharing() {
		needsStored := j.Versioned && !exec.Same(start, v) || j.Branches && blind // a script needs the time of the key
		lacksData := v.Omitted > 0 && q.needsData(j)
		// A guess may lack the latest write of a missing key. The renewal of a WATCH would then overlook that write.
		lacksRead := j.Versioned && !v.Exists() && applied >= q.fresh
		if applied > 0 && (needsStored || lacksRead || lacksData || clock().Mono-began.Mono > maxApplyTime+q.extraTime/extraApplyShare) {
			break
		}
		before := v
		env.RemembersUntil = j.Arrived + RemovalMemory(q.database)
		v = spares.apply(j, v, env)
		j.needs = needs{}
		j.needs.add(&before, &v)
		applied++
		switch {
		case !exec.Same(start, v):
		case applied <= q.fresh:
			unchanged = applied
		case blind:
			return v, applied, 0 // the first job has not replaced the value that stands for any
		}
	}
	return v, applied, unchanged
}

// forWrite returns v as a write has it. It has a time only if a script has raised it, because a node with a wrong clock refuses
// such a write.
func forWrite(stored, v clientop.GuardedValue) clientop.GuardedValue {
	v.Removed = 0
	if v.Time <= stored.Time {
		v.Time = 0
	}
	return v
}

// newEnv returns the environment for commands that run at a time. Redis counts whole milliseconds. The
// time is rounded up, so that no value expires earlier than its client expects.
func newEnv(now core.Now, l *Limits, random *rand.Rand) exec.Env {
	env := l.env()
	env.Mono = now.Mono
	env.Now = int64((now.Wall + time.Millisecond - 1).Truncate(time.Millisecond))
	env.Random = random
	env.Agreed = l.AgreedFormat()
	if l.ClockOffset != nil {
		env.ClockOffset = l.ClockOffset()
	}
	return env
}

// send returns the write of the first n jobs, or a read if n is 0.
func (q *KeyQueue) send(now core.Now, n int, w clientop.GuardedWrite) (*clientop.Request, time.Duration) {
	q.sent = request{began: now.Mono, arrived: len(q.jobs), written: n, value: w.Value}
	w.Value.Left = 0
	r := &clientop.Request{Op: clientop.OpGuardedWrite, Key: q.key, Connection: q.jobs[0].Connection, Guarded: &clientop.Guarded{Database: q.database, Write: w}}
	r.ArrivedAfter, r.Origin = ArrivedAfter(q.jobs[:n]), soleOrigin(q.jobs[:n])
	q.keepOutcome(now, r, q.jobs[:n])
	if n == 0 {
		r.Op = clientop.OpGuardedGet
		r.Guarded.Peeks = !slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.Peeks })
		r.Guarded.MayGuess = q.known == nil && !q.jobs[0].ReadOnly && !slices.ContainsFunc(q.jobs, (*Job).needsTimeLeft)
		q.chooseFetch(r)
	}
	q.expected = 0
	return r, q.left(now, q.jobs[0])
}

// Finish takes the result of the request, and ends the jobs that it decides. It returns the pause before the next call of Next.
func (q *KeyQueue) Finish(now core.Now, r clientop.Result) time.Duration {
	q.noteResult(now, &r)
	if q.unsettled != nil {
		return q.finishSettlement(r)
	}
	if q.sent.written == 0 {
		return q.finishRead(now, r)
	}
	return q.finishWrite(now, r)
}

func (q *KeyQueue) finishRead(now core.Now, r clientop.Result) time.Duration {
	if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
		return q.failRead(now, q.sent.arrived, r)
	}
	if r.Unconfirmed {
		// The guess answers no job. It only gives the next write its condition.
		q.known, q.guessed = r.Guarded, true
		return 0
	}
	q.learn(r.Guarded)
	return 0
}

func (q *KeyQueue) finishWrite(now core.Now, r clientop.Result) time.Duration {
	n := q.sent.written
	switch r.Code {
	case contract.CodeOK:
		q.writeTime = now.Mono - q.sent.began
		v := exec.Visible(q.sent.value)
		if v.Exists() {
			v.Version, v.Time = r.Guarded.Version, r.Guarded.Time
		} else {
			v.Removed = r.Guarded.Version
		}
		if v.TTL != 0 { // later writes keep this lifetime
			q.expires, v.TTL = q.sent.began+v.TTL, 0
		}
		q.known, q.fresh, r.Outcome = &v, q.sent.arrived, clientop.Written
		q.end(n, Result{Result: r})
	case contract.CodeConditionFailed:
		if q.learn(r.Guarded); q.jobs[0].losses > 0 {
			q.lostAt = now.Mono
		}
		for _, j := range q.jobs[:n] {
			j.losses++
		}
	default:
		q.known, q.fresh = nil, 0
		return q.failShared(now, n, r)
	}
	return 0
}

// learn takes the value that the latest request has found.
func (q *KeyQueue) learn(v *clientop.GuardedValue) {
	q.known, q.fresh, q.expires = v, q.sent.arrived, q.sent.began+v.Left
	q.guessed = false
}
