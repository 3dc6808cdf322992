package batch

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// Across is the Queue of the jobs that have the same set of several guarded keys. It runs them as transactions, one attempt after
// the other; the README of package guarded has the protocol. Its user calls Next, executes all requests at the same time, calls
// Finish, and repeats that until Next returns none.
type Across struct {
	backlog
	database uint8
	keys     []core.Key // sorted

	attempt     *attempt        // nil: none is running
	sent        []*core.Request // by the latest call of Next, without forget
	used        []int           // the indexes of the keys that the latest attempt has used
	dropReceipt *core.Request   // drops the latest receipt; it waits for a step that does not need the last key
}

// NewAcross returns the queue of some guarded keys, which SortedKeys has returned.
func NewAcross(l Limits, database uint8, keys [][]byte, random *rand.Rand) *Across {
	l.MaxBytes = min(l.MaxBytes, core.MaxGuardedBytes)
	q := &Across{backlog: backlog{limits: l, random: random}, database: database}
	for _, key := range keys {
		q.keys = append(q.keys, core.NewKey(key))
	}
	return q
}

// Next returns the next requests with their timeout, or none if nothing is left to do. The user must set their Arrived.
func (q *Across) Next(clock func() core.Now) ([]*core.Request, time.Duration) {
	q.sent = nil
	for len(q.sent) == 0 && (q.attempt != nil || len(q.jobs) > 0) {
		q.advance(clock)
	}
	requests, timeout := q.sent, q.limits.Timeout
	if q.dropReceipt != nil && (q.attempt == nil || q.attempt.phase > running) {
		requests, q.dropReceipt = append(requests, q.dropReceipt), nil
	}
	if len(q.jobs) > 0 {
		timeout = max(q.left(clock(), q.jobs[0]), q.limits.Timeout/lateShare)
	}
	return requests, timeout
}

// advance does what needs no request, or sets the requests of the present phase.
func (q *Across) advance(clock func() core.Now) {
	switch a, now := q.attempt, clock(); {
	case a != nil && a.phase >= installing:
		q.sent = a.requests()
	case q.isLate(now):
		q.endLate(core.NotExecuted(core.CodeTimeout))
		q.endAttempt(releasing)
	case a == nil:
		q.begin(now)
	case a.phase == running:
		q.run(clock, now)
	default:
		q.sent = a.requests()
	}
}

// begin begins an attempt. After a loss, it first reserves the keys that the previous attempt has used.
func (q *Across) begin(now core.Now) {
	a := &attempt{
		id: q.random.Uint64(), database: q.database, keys: q.keys, phase: reading, began: now.Mono, jobs: len(q.jobs),
		losses: q.jobs[0].losses, // no later job has lost more often
	}
	if a.losses > 0 && len(q.used) > 0 {
		a.phase, a.used = reserving, q.used
	}
	q.attempt = a
}

// run runs some jobs at the front of the queue on what the attempt has read.
func (q *Across) run(clock func() core.Now, now core.Now) {
	a, env := q.attempt, newEnv(now.Wall, q.limits.MaxBytes, q.random)
	a.prepareValues(now)
	a.jobs = 0
	for _, j := range q.jobs {
		if a.jobs > 0 && clock().Mono-now.Mono > maxApplyTime {
			break
		}
		if a.values.Size() > onekey.MaxValuesBytes {
			j.reply = onekey.TooLargeValues()
		} else {
			j.reply = a.values.Run(&j.Command, env)
		}
		a.jobs++
	}
	a.plan()
	if q.used = a.used; len(a.used) == 0 {
		q.reply(core.NotExecuted(core.CodeOK))
	}
}

// Finish takes the results of the requests in their order, and ends the jobs that they decide. It returns the pause before the
// next call of Next.
func (q *Across) Finish(now core.Now, results []core.Result) time.Duration {
	a := q.attempt
	if a == nil {
		return 0 // if the receipt has stayed, the sweeper drops it
	}
	results = results[:len(q.sent)]
	failure, failed := firstFailure(results)
	if a.phase >= installing {
		// The receipt is the only proof of the commit, so it stays unless all holds have certainly ended. A reader of
		// a remaining hold would find no receipt, and drop that key's new value.
		if a.phase == installing && !failed {
			q.dropReceipt = a.request(a.last(), core.GuardedStep{Kind: core.DropReceiptStep})
		}
		q.attempt = nil
		return 0
	}
	q.noteResult(failure.Code)
	a.noteHolds(results)
	switch {
	case failed:
		return q.giveUp(now, failure)
	case a.lacksReceiptSpace(results):
		return q.giveUp(now, core.NotExecuted(core.CodeOverloaded))
	case a.hasLost(results):
		q.lose(now)
	default:
		q.proceed(results)
	}
	return 0
}

// firstFailure returns the first result that does not say what the owners have decided.
func firstFailure(results []core.Result) (r core.Result, found bool) {
	if i := slices.IndexFunc(results, func(r core.Result) bool { return r.Guarded == nil }); i >= 0 {
		return results[i], true
	}
	return r, false
}

// proceed ends a phase whose requests have all succeeded.
func (q *Across) proceed(results []core.Result) {
	switch a := q.attempt; a.phase {
	case reserving:
		a.phase = reading
	case reading:
		a.phase, a.until = running, core.Never
		for i, r := range results {
			a.read = append(a.read, *r.Guarded)
			a.until = min(a.until, q.sent[i].Arrived+id.MaxMessageAge)
		}
	case holding:
		if len(a.held) == len(a.used)-1 {
			a.phase = committing
		}
	case checking:
		q.reply(core.NotExecuted(core.CodeOK))
	case committing:
		q.reply(results[0])
	case running, installing, releasing:
	}
}

// reply ends the jobs of the attempt with their replies.
func (q *Across) reply(r core.Result) {
	q.end(q.attempt.jobs, Result{Result: r})
	q.endAttempt(installing)
}

// lose ends an attempt because another write has come first. Its jobs run again.
func (q *Across) lose(now core.Now) {
	if q.jobs[0].losses > 0 {
		q.lostAt = now.Mono
	}
	for _, j := range q.jobs[:q.attempt.jobs] {
		j.losses++
	}
	q.endAttempt(releasing)
}

// giveUp ends an attempt whose request has failed. If it may have committed, its holds stay until the last key is asked.
func (q *Across) giveUp(now core.Now, r core.Result) time.Duration {
	a := q.attempt
	if a.phase == committing && r.Outcome == core.Unknown {
		// The jobs fail and do not run again. If the commit has succeeded, a second run would apply them twice.
		q.attempt = nil
		return q.fail(now, a.jobs, r)
	}
	q.endAttempt(releasing)
	return q.failRead(now, a.jobs, r)
}

// endAttempt ends the attempt, if there is one. It first ends its holds in a last phase.
func (q *Across) endAttempt(last phase) {
	if q.attempt != nil && len(q.attempt.held) > 0 {
		q.attempt.phase = last
	} else {
		q.attempt = nil
	}
}
