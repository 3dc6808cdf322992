package schedule

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// maxApplyTime is the time after which no further command joins a shared write. The longer the commands compute, the more likely
	// another write comes first.
	maxApplyTime = 20 * time.Millisecond

	// Jobs on a large value also compute for this part of their extra time, which is about as long as their write takes. Otherwise
	// each few commands would need a write.
	extraApplyShare = 64

	// lateShare says which part of its timeout a job must have left to begin a request: a tenth. A write ends with the first
	// deadline of its jobs, and then the outcome is unknown for all of them.
	lateShare = 10

	// slowLateShare is the most that a job must have left if writes are slow: a quarter.
	slowLateShare = 4

	// While the node is overloaded, the first pause is firstPause, and each further one twice as long.
	firstPause = 5 * time.Millisecond
	lastPause  = 500 * time.Millisecond
)

// Limits are the same for all keys of a node.
type Limits struct {
	Timeout  time.Duration // of a job, from its arrival
	MaxBytes int           // largest string
	// Agreed returns the format that all members read at present. It may be nil, and must be safe for concurrent use.
	Agreed func() core.Format
	// ClockOffset returns exec.Env.ClockOffset. It may be nil, and must be safe for concurrent use.
	ClockOffset func() time.Duration
	// Guess returns what a guarded key probably has, or a missing value. It may wait briefly, and may be nil. No reply or write depends on it.
	Guess func(database kvstore.Database, key kvstore.Key) clientop.GuardedValue
}

// AgreedFormat returns the result of Agreed, or 0 without that function.
func (l *Limits) AgreedFormat() core.Format {
	if l.Agreed == nil {
		return 0
	}
	return l.Agreed()
}

// env returns an environment that has only the limits.
func (l *Limits) env() exec.Env { return exec.Env{MaxBytes: l.MaxBytes} }

// ApplyWithoutKey executes a command that has no key, and returns its reply.
func (l *Limits) ApplyWithoutKey(now core.Now, random *rand.Rand, c exec.Command) exec.Reply {
	_, reply := c.Apply(clientop.GuardedValue{}, newEnv(now, l, random))
	return reply
}

// backlog has the jobs of a key, and ends them. KeyQueue, Transaction and OrdinaryQueue share it.
type backlog struct {
	limits Limits
	key    kvstore.Key
	random *rand.Rand

	jobs   []*Job // in the order of their arrival
	fresh  int    // the number of jobs at the front that can be answered from what the latest request has found
	spared int    // the number of jobs at the front whose request has failed because of other jobs

	unsettled *settlement // nil unless the latest write of key has an unknown outcome, and jobs wait for it

	history
}

// history is what the latest requests say about the next pause, and about the reason for a timeout.
type history struct {
	unanswered bool          // the latest request has timed out, and has not waited for other writes
	answeredAt time.Duration // Mono at which a request has last ended in another way
	lostAt     time.Duration // Mono at which writes have last kept losing, or have waited for others
	writeTime  time.Duration // how long the latest successful write took
	extraTime  time.Duration // that jobs get because the latest values were large, or the keys were many
	pause      time.Duration // the latest one; 0: the node has accepted the latest request
}

// Add adds jobs, at any time.
func (q *backlog) Add(jobs ...*Job) { q.jobs = append(q.jobs, jobs...) }

// Len returns the number of jobs that have not ended.
func (q *backlog) Len() int {
	if q.unsettled != nil {
		return len(q.jobs) + len(q.unsettled.jobs)
	}
	return len(q.jobs)
}

// left returns the time until the deadline of a job.
func (q *backlog) left(now core.Now, j *Job) time.Duration {
	return j.Arrived + q.limits.Timeout + max(q.extraTime, j.timeForKeys()) - now.Mono
}

// noteSize notes the size of the values that the jobs work on. With large ones, they get as much time as a write of these values.
func (q *backlog) noteSize(bytes int) {
	q.extraTime = 0
	if bytes > clientop.SmallGuardedBytes {
		q.extraTime = id.TransferTime(min(bytes, clientop.MaxGuardedBytes))
	}
}

// isLate reports whether the first job has too little time left.
func (q *backlog) isLate(now core.Now) bool {
	needed := q.limits.Timeout / lateShare
	forWrite := min(q.writeTime*3/2, q.limits.Timeout/slowLateShare)
	if youngest := q.jobs[len(q.jobs)-1]; q.left(now, youngest) > 2*forWrite {
		// The deadline of the first job would cut off a write for which the others have enough time.
		needed = max(needed, forWrite)
	}
	return q.left(now, q.jobs[0]) < needed
}

// noteResult notes how the latest request has ended.
func (q *backlog) noteResult(now core.Now, r *clientop.Result) {
	q.unanswered = r.Code == contract.CodeTimeout && !r.Contended
	if !q.unanswered {
		q.answeredAt = now.Mono
	}
	if r.Contended {
		q.lostAt = now.Mono
	}
	if r.Code != contract.CodeOverloaded {
		q.pause = 0
	}
}

// failRead is fail for a read. A timeout ends only the first job, because the others have later deadlines.
func (q *backlog) failRead(now core.Now, n int, r clientop.Result) time.Duration {
	if r.Outcome = clientop.NotWritten; r.Code != contract.CodeTimeout {
		return q.failShared(now, n, r)
	}
	q.endLate(r)
	return 0
}

// fail ends the first n jobs after their request has failed. If the node has only refused it because it is overloaded,
// patient jobs stay for another try, and fail returns the pause before it.
func (q *backlog) fail(now core.Now, n int, r clientop.Result) time.Duration {
	if r.Unsettled != 0 {
		q.beginSettlement(n, Result{Result: r, Delay: q.delay()})
		return 0
	}
	if r.Code != contract.CodeOverloaded || r.Outcome != clientop.NotWritten {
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
			j.End(Result{Result: r})
		}
	}
	if q.jobs, q.fresh = slices.Replace(q.jobs, 0, n, staying...), 0; len(staying) == 0 {
		return 0
	}
	return pause
}

// delay returns what has used up the time of the first job. Losses count if they went on for more than half of it.
func (q *backlog) delay() Delay {
	halfTime := q.jobs[0].Arrived + q.limits.Timeout/2
	switch {
	case q.lostAt > halfTime:
		return OtherWrites
	case q.unanswered && q.answeredAt <= halfTime: // a later request had too little time to show that the owners fail
		return Owners
	}
	return SlowCommands
}

// endLate ends the first job, whose time is over.
func (q *backlog) endLate(r clientop.Result) { q.end(1, Result{Result: r, Delay: q.delay()}) }

// end ends the first n jobs.
func (q *backlog) end(n int, r Result) {
	q.endJobs(q.jobs[:n], r)
	q.drop(n)
}

// endJobs ends some jobs, each with its own reply.
func (q *backlog) endJobs(jobs []*Job, r Result) {
	for _, j := range jobs {
		own := r
		own.Reply = j.reply
		if j.wasRerunTooOften(q.limits.Timeout, r.Delay) {
			own.Delay = Reruns
		}
		j.End(own)
	}
}

// drop removes the first n jobs.
func (q *backlog) drop(n int) {
	clear(q.jobs[:n])
	q.jobs, q.fresh = q.jobs[n:], max(0, q.fresh-n)
	q.spared = max(0, q.spared-n)
}
