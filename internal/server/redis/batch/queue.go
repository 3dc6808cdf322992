package batch

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

const (
	// maxApplyTime is the time after which no further command joins a batch. The longer a batch computes, the more likely
	// another write comes first.
	maxApplyTime = 20 * time.Millisecond

	// lateShare says which part of its timeout a job must have left to begin a request: a tenth. A write ends with the first
	// deadline of its jobs, and then the outcome is unknown for all of them.
	lateShare = 10

	// While the node is overloaded, the first pause is firstPause, and each further one twice as long.
	firstPause = 5 * time.Millisecond
	lastPause  = 500 * time.Millisecond
)

// Limits are the same for all keys of a node.
type Limits struct {
	Timeout  time.Duration // of a job, from its arrival
	MaxBytes int           // largest value
}

// Queue has the jobs of a key, and what is known about its value. It is a state machine without IO. Its user calls Next,
// executes the request, calls Finish, and repeats that while there are jobs.
type Queue struct {
	limits   Limits
	database uint8
	key      core.Key
	random   *rand.Rand

	jobs  []*Job             // in the order of their arrival
	known *core.GuardedValue // what the key had at the latest request; nil: nothing is known
	fresh int                // the number of jobs at the front that had arrived when that request began
	ends  time.Duration      // Mono until which known lasts at least, if it has a time left

	sent       request       // the latest one
	unanswered bool          // it has timed out
	lostAt     time.Duration // Mono at which a write has last lost that had lost before
	pause      time.Duration // the latest one; 0: the node has accepted the latest request
}

// request is what a Queue remembers about a request.
type request struct {
	began   time.Duration     // Mono
	arrived int               // the number of jobs then
	written int               // the number of jobs at the front whose result it writes; 0: it is a read
	value   core.GuardedValue // that result
}

// NewQueue returns the queue of a key.
func NewQueue(l Limits, database uint8, key core.Key, random *rand.Rand) *Queue {
	return &Queue{limits: l, database: database, key: key, random: random}
}

// Add adds jobs, at any time.
func (q *Queue) Add(jobs ...*Job) { q.jobs = append(q.jobs, jobs...) }

// Len returns the number of jobs that have not ended.
func (q *Queue) Len() int { return len(q.jobs) }

// Next ends the jobs that need no request. It returns the next request with its timeout, or nil if no job is left. It reads
// the clock several times, because commands can take long.
func (q *Queue) Next(clock func() core.Now) (*core.Request, time.Duration) {
	for len(q.jobs) > 0 {
		now := clock()
		if q.isLate(now) {
			q.endLate(core.NotExecuted(core.CodeTimeout))
			continue
		}
		start, condition, ok := q.start(now)
		if !ok {
			return q.send(now, 0, core.GuardedWrite{})
		}
		v, applied, unchanged := q.apply(clock, now, start, condition)
		q.end(unchanged, Result{Result: core.NotExecuted(core.CodeOK)})
		switch now = clock(); {
		case len(q.jobs) == 0, q.isLate(now):
		case !onekey.Same(start, v):
			w := core.GuardedWrite{If: condition, Value: v, Losses: q.jobs[0].losses} // no later job has lost more often
			if condition == core.IfVersion {
				w.Version = start.Version
			}
			return q.send(now, applied-unchanged, w)
		case unchanged == 0:
			return q.send(now, 0, core.GuardedWrite{})
		}
	}
	return nil, 0
}

// left returns the time until the deadline of a job.
func (q *Queue) left(now core.Now, j *Job) time.Duration {
	return j.Arrived + q.limits.Timeout - now.Mono
}

// isLate reports whether the first job has too little time left.
func (q *Queue) isLate(now core.Now) bool { return q.left(now, q.jobs[0]) < q.limits.Timeout/lateShare }

// start returns the value with which the batch begins, and the condition under which that is right. ok is false if the key
// must be read first.
func (q *Queue) start(now core.Now) (v core.GuardedValue, condition core.Condition, ok bool) {
	first := q.jobs[0]
	switch {
	case q.fresh == 0 && (first.If == core.Always || first.If == core.IfExists):
		return core.GuardedValue{Type: types.Value, Version: 1}, first.If, true // stands for any value
	case q.known == nil:
		return v, core.IfMissing, first.If == core.IfMissing
	case q.fresh == 0 && !slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.ReadOnly }):
		return v, 0, false
	case !q.known.Exists():
		return v, core.IfMissing, true
	}
	if v = *q.known; v.Left != 0 {
		v.Left = max(1, q.ends-now.Mono)
	}
	return v, core.IfVersion, true
}

// apply applies some jobs at the front of the queue, and returns the value after them and their number. The first unchanged
// of them need no write: together they change nothing, and the value is fresh for them.
func (q *Queue) apply(clock func() core.Now, began core.Now, start core.GuardedValue, condition core.Condition) (v core.GuardedValue, applied, unchanged int) {
	env := newEnv(began.Wall, q.limits.MaxBytes, q.random)
	v = start
	for _, j := range q.jobs {
		if applied > 0 && (j.Versioned && !onekey.Same(start, v) || clock().Mono-began.Mono > maxApplyTime) {
			break
		}
		v, j.reply = j.Apply(v, env)
		applied++
		switch {
		case !onekey.Same(start, v):
		case applied <= q.fresh:
			unchanged = applied
		case condition == core.Always || condition == core.IfExists:
			return v, applied, 0 // the first job has not replaced the value that stands for any
		}
	}
	return v, applied, unchanged
}

// newEnv returns the environment for commands that run at a time since the Unix epoch. Redis counts whole milliseconds. The
// time is rounded up, so that no value ends earlier than its client expects.
func newEnv(wall time.Duration, maxBytes int, random *rand.Rand) onekey.Env {
	return onekey.Env{Now: int64((wall + time.Millisecond - 1).Truncate(time.Millisecond)), MaxBytes: maxBytes, Random: random}
}

// send returns the write of the first n jobs, or a read if n is 0.
func (q *Queue) send(now core.Now, n int, w core.GuardedWrite) (*core.Request, time.Duration) {
	q.sent = request{began: now.Mono, arrived: len(q.jobs), written: n, value: w.Value}
	w.Value.Left = 0
	op := core.OpGuardedWrite
	if n == 0 {
		op = core.OpGuardedGet
	}
	return &core.Request{Op: op, Key: q.key, Guarded: &core.Guarded{Database: q.database, Write: w}}, q.left(now, q.jobs[0])
}

// Finish takes the result of the request, and ends the jobs that it decides. It returns the pause before the next call of Next.
func (q *Queue) Finish(now core.Now, r core.Result) time.Duration {
	if q.unanswered = r.Code == core.CodeTimeout; r.Code != core.CodeOverloaded {
		q.pause = 0
	}
	if q.sent.written == 0 {
		return q.finishRead(now, r)
	}
	return q.finishWrite(now, r)
}

func (q *Queue) finishRead(now core.Now, r core.Result) time.Duration {
	switch r.Outcome = core.NotWritten; r.Code {
	case core.CodeOK, core.CodeNotFound:
		q.learn(r.Guarded)
	case core.CodeTimeout:
		q.endLate(r) // the others have later deadlines
	default:
		return q.fail(now, q.sent.arrived, r)
	}
	return 0
}

func (q *Queue) finishWrite(now core.Now, r core.Result) time.Duration {
	n := q.sent.written
	switch r.Code {
	case core.CodeOK:
		v := onekey.Visible(q.sent.value)
		if v.Exists() {
			v.Version = r.Guarded.Version
		}
		if v.TTL != 0 { // later writes keep this lifetime
			q.ends, v.TTL = q.sent.began+v.TTL, 0
		}
		q.known, q.fresh, r.Outcome = &v, q.sent.arrived, core.Written
		q.end(n, Result{Result: r})
	case core.CodeConditionFailed:
		if q.learn(r.Guarded); q.jobs[0].losses > 0 {
			q.lostAt = now.Mono
		}
		for _, j := range q.jobs[:n] {
			j.losses++
		}
	default:
		q.known, q.fresh = nil, 0
		return q.fail(now, n, r)
	}
	return 0
}

// learn takes the value that the latest request has found.
func (q *Queue) learn(v *core.GuardedValue) {
	q.known, q.fresh, q.ends = v, q.sent.arrived, q.sent.began+v.Left
}

// fail ends the first n jobs after their request has failed. If the node has only refused it because it is overloaded,
// patient jobs stay for another try, and fail returns the pause before it.
func (q *Queue) fail(now core.Now, n int, r core.Result) time.Duration {
	if r.Code != core.CodeOverloaded || r.Outcome != core.NotWritten {
		q.end(n, Result{Result: r, Delay: q.delay()})
		return 0
	}
	q.pause = min(max(firstPause, 2*q.pause), lastPause)
	pause := q.pause/2 + time.Duration(q.random.Int64N(int64(q.pause)))
	var staying []*Job
	for _, j := range q.jobs[:n] {
		if j.Patient && q.left(now, j) > pause+q.limits.Timeout/lateShare {
			staying = append(staying, j)
		} else {
			j.Done(Result{Result: r})
		}
	}
	if q.jobs, q.fresh = slices.Replace(q.jobs, 0, n, staying...), 0; len(staying) == 0 {
		return 0
	}
	return pause
}

// delay returns what has used up the time of the first job. Losses count if they went on for more than half of it.
func (q *Queue) delay() Delay {
	switch {
	case q.lostAt > q.jobs[0].Arrived+q.limits.Timeout/2:
		return OtherWrites
	case q.unanswered:
		return Owners
	}
	return SlowCommands
}

// endLate ends the first job, whose time is over.
func (q *Queue) endLate(r core.Result) { q.end(1, Result{Result: r, Delay: q.delay()}) }

// end ends the first n jobs.
func (q *Queue) end(n int, r Result) {
	for _, j := range q.jobs[:n] {
		r.Reply = j.reply
		j.Done(r)
	}
	clear(q.jobs[:n])
	q.jobs, q.fresh = q.jobs[n:], max(0, q.fresh-n)
}
