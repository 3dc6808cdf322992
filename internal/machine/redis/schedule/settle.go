package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// After a write or a commit with an unknown outcome, its jobs wait while their node asks the owners what has become of it. They then get
// their replies, or an error that says that nothing was written. Only a job whose time ends before that gets the unknown outcome.

const (
	// maxSettleTime is for how long after its arrival a job with Settles waits for that.
	maxSettleTime = id.MaxMessageAge

	// settlePause is the time between two questions that get no answer.
	settlePause = 50 * time.Millisecond
)

// settlement has the jobs of a write with an unknown outcome.
type settlement struct {
	jobs    []*Job
	failure Result // of the write
}

// timeToSettle returns for how long a job may still wait for the outcome of its write.
func (q *backlog) timeToSettle(now core.Now, j *Job) time.Duration {
	if j.Settles {
		return j.Arrived + maxSettleTime - now.Mono
	}
	return q.left(now, j)
}

// keepOutcome asks the node to keep the outcome of a write for as long as one of its jobs may wait for it.
func (q *backlog) keepOutcome(now core.Now, write *clientop.Request, jobs []*Job) {
	for _, j := range jobs {
		write.Guarded.SettleFor = max(write.Guarded.SettleFor, q.timeToSettle(now, j))
	}
}

// beginSettlement takes the first n jobs out of the queue, because their write has an unknown outcome.
func (q *backlog) beginSettlement(n int, r Result) {
	q.unsettled = &settlement{jobs: slices.Clone(q.jobs[:n]), failure: r}
	q.drop(n)
}

// nextSettlement ends the unsettled jobs whose time is over. It returns the next question for the others with its timeout, or nil.
func (q *backlog) nextSettlement(now core.Now) (*clientop.Request, time.Duration) {
	s, timeout := q.unsettled, q.limits.Timeout
	late, waiting := split(s.jobs, func(j *Job) bool { return q.timeToSettle(now, j) < q.limits.Timeout/lateShare })
	s.jobs = waiting
	q.endJobs(late, s.failure)
	if len(waiting) == 0 {
		q.unsettled = nil
		return nil, 0
	}
	for _, j := range waiting {
		timeout = min(timeout, q.timeToSettle(now, j))
	}
	question := clientop.Settlement(waiting[0].Database, q.key, s.failure.Unsettled)
	question.Connection, question.ArrivedAfter = waiting[0].Connection, core.Never
	return question, timeout
}

// finishSettlement takes the result of that question, and returns the pause before the next one.
func (q *backlog) finishSettlement(r clientop.Result) time.Duration {
	s := q.unsettled
	result := s.failure
	switch r.Code {
	case contract.CodeOK:
		result = Result{Result: r}
		for _, j := range s.jobs {
			j.keepFoundKeys()
		}
	case contract.CodeConditionFailed:
		result.Outcome = clientop.NotWritten
	case contract.CodeStopped:
	default:
		return settlePause
	}
	q.unsettled = nil
	q.endJobs(s.jobs, result)
	return 0
}

// nextSettlement also ends the later jobs that wait too long. They could not succeed while the owners do not answer.
func (q *KeyQueue) nextSettlement(now core.Now) (*clientop.Request, time.Duration) {
	question, timeout := q.backlog.nextSettlement(now)
	for question != nil && len(q.jobs) > 0 {
		if !q.isLate(now) {
			return question, min(timeout, q.left(now, q.jobs[0]))
		}
		q.endLate(clientop.NotExecuted(contract.CodeTimeout))
	}
	return question, timeout
}

// finishSettlement also ends the holds of the attempt, as soon as its outcome is known.
func (q *Transaction) finishSettlement(r clientop.Result) time.Duration {
	switch a := &q.attempt; r.Code {
	case contract.CodeOK:
		a.install()
	case contract.CodeConditionFailed:
		a.abandon()
	default:
	}
	return q.backlog.finishSettlement(r)
}
