package batch

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/types"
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

// queue has the jobs of a key, and what is known about its value. One goroutine uses it.
type queue struct {
	Options
	database uint8
	key      core.Key

	jobs  []*Job             // in the order of their arrival
	known *core.GuardedValue // what the key had at the latest request; nil: nothing is known
	fresh int                // the number of jobs at the front that had arrived when that request began
	ends  time.Time          // until when known lasts at least, if it has a time left

	losses uint32        // writes that have lost since the last one that has won
	pause  time.Duration // the latest one; 0: the node has accepted the latest request
}

// step ends some jobs, or sends one request.
func (q *queue) step() {
	if q.isLate() {
		q.end(1, core.NotExecuted(core.CodeTimeout))
		return
	}
	start, condition, ok := q.start()
	if !ok {
		q.read()
		return
	}
	v, applied, unchanged := q.apply(start, condition)
	q.end(unchanged, core.NotExecuted(core.CodeOK))
	switch {
	case !onekey.Same(start, v):
		q.write(applied-unchanged, core.GuardedWrite{If: condition, Version: start.Version, Value: v, Losses: q.losses})
	case unchanged == 0:
		q.read()
	}
}

// isLate reports whether the first job has too little time left.
func (q *queue) isLate() bool { return time.Until(q.jobs[0].deadline) < q.Timeout/lateShare }

// start returns the value with which the batch begins, and the condition under which that is right. ok is false if the key
// must be read first.
func (q *queue) start() (v core.GuardedValue, condition core.Condition, ok bool) {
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
		v.Left = max(1, time.Until(q.ends))
	}
	return v, core.IfVersion, true
}

// apply applies some jobs at the front of the queue, and returns the value after them and their number. The first unchanged
// of them need no write: together they change nothing, and the value is fresh for them.
func (q *queue) apply(start core.GuardedValue, condition core.Condition) (v core.GuardedValue, applied, unchanged int) {
	began := time.Now()
	env := NewEnv(began, q.MaxBytes)
	v = start
	for _, j := range q.jobs {
		if applied > 0 && (j.Versioned && !onekey.Same(start, v) || time.Since(began) > maxApplyTime) {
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

// NewEnv returns the environment for commands that run at a time. Redis counts whole milliseconds. The time is rounded up,
// so that no value ends earlier than its client expects.
func NewEnv(at time.Time, maxBytes int) onekey.Env {
	return onekey.Env{
		Now:      at.Add(time.Millisecond - 1).Truncate(time.Millisecond).UnixNano(),
		MaxBytes: maxBytes, Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
	}
}

func (q *queue) read() {
	r := q.do(core.OpGuardedGet, core.GuardedWrite{})
	r.Outcome = core.NotWritten
	switch r.Code {
	case core.CodeOK, core.CodeNotFound:
		q.known, q.fresh = r.Guarded, len(q.jobs)
	case core.CodeTimeout:
		q.end(1, r) // the others have later deadlines
	default:
		q.fail(len(q.jobs), r)
	}
}

// write writes the result of the first n jobs.
func (q *queue) write(n int, w core.GuardedWrite) {
	if q.isLate() { // the commands took long
		return
	}
	if w.If != core.IfVersion {
		w.Version = 0
	}
	began := time.Now()
	r := q.do(core.OpGuardedWrite, w)
	switch r.Code {
	case core.CodeOK:
		if w.Value = onekey.Visible(w.Value); w.Value.Exists() {
			w.Value.Version = r.Guarded.Version
		}
		if w.Value.TTL != 0 { // later writes keep this lifetime
			q.ends, w.Value.TTL = began.Add(w.Value.TTL), 0
		}
		q.known, q.fresh, q.losses = &w.Value, len(q.jobs), 0
		r.Outcome = core.Written
		q.end(n, r)
	case core.CodeConditionFailed:
		q.known, q.fresh = r.Guarded, len(q.jobs)
		q.losses++
	default:
		q.known, q.fresh = nil, 0
		q.fail(n, r)
	}
}

func (q *queue) do(op core.Op, w core.GuardedWrite) core.Result {
	began := time.Now()
	r := q.Do(&core.Request{Op: op, Key: q.key, Guarded: &core.Guarded{Database: q.database, Write: w}}, time.Until(q.jobs[0].deadline))
	if r.Code != core.CodeOverloaded {
		q.pause = 0
	}
	if r.Guarded != nil && r.Guarded.Left != 0 {
		q.ends = began.Add(r.Guarded.Left)
	}
	return r
}

// fail ends the first n jobs after their request has failed. If the node has only refused it because it is overloaded,
// patient jobs stay for another try, after a pause.
func (q *queue) fail(n int, r core.Result) {
	q.pause = min(max(firstPause, 2*q.pause), lastPause)
	pause := q.pause/2 + rand.N(q.pause)
	if r.Code != core.CodeOverloaded || r.Outcome != core.NotWritten {
		q.end(n, r)
		return
	}
	var staying []*Job
	for _, j := range q.jobs[:n] {
		if j.Patient && time.Until(j.deadline) > pause+q.Timeout/lateShare {
			staying = append(staying, j)
		} else {
			j.Done(Result{Result: r})
		}
	}
	q.jobs, q.fresh = slices.Replace(q.jobs, 0, n, staying...), 0
	if len(staying) > 0 {
		<-time.After(pause)
	}
}

// end ends the first n jobs.
func (q *queue) end(n int, r core.Result) {
	for _, j := range q.jobs[:n] {
		j.Done(Result{Reply: j.reply, Result: r})
	}
	clear(q.jobs[:n])
	q.jobs, q.fresh = q.jobs[n:], max(0, q.fresh-n)
}
