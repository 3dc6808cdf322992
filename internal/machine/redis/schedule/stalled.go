package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A key is stalled if it keeps an attempt waiting while the other keys answer. Its jobs would block all jobs that share another key with
// them until these time out too. So they leave the queues of all their keys, and wait for a probe: a Transaction that sends one request for the
// stalled key, and changes nothing. When that has ended, they return to their places.

const (
	// StallCheck is how often the user of a Scheduler calls Interrupt.
	StallCheck = 50 * time.Millisecond

	// An attempt waits for the first success of a step for a quarter of the timeout. It waits for each further result for a tenth, plus
	// three times as long as the first one took.
	firstResultShare   = 4
	furtherResultShare = 10
	slowerResult       = 3
)

// Step collects the results of the requests that a Transaction has in flight.
type Step struct {
	Results []clientop.Result // in the order of the requests; a missing one has no code

	arrived             int           // the number of results
	succeeded           bool          // one of them is a success
	sent, first, latest time.Duration // Mono of the requests, of the first success, and of the latest result
}

// NewStep returns the Step of some requests that are sent now.
func NewStep(now core.Now, requests int) *Step {
	return &Step{Results: make([]clientop.Result, requests), sent: now.Mono, latest: now.Mono}
}

// Add takes the result of request i, and reports whether all have arrived.
func (s *Step) Add(now core.Now, i int, r clientop.Result) bool {
	// A refusal may need no round trip, so it does not show how long the other requests should take.
	if !s.succeeded && (r.Code == contract.CodeOK || r.Code == contract.CodeNotFound) {
		s.succeeded = true
		s.first = now.Mono
	}
	s.Results[i] = r
	s.latest = now.Mono
	s.arrived++
	return s.arrived == len(s.Results)
}

// patience returns how long the next result may take for a job. It grows after an interruption, so that a key that is merely slow still works.
func (s *Step) patience(timeout time.Duration, j *Job) time.Duration {
	if !s.succeeded {
		return timeout / firstResultShare << min(j.interruptions, 2) // all keys may be this slow
	}
	return timeout/furtherResultShare<<min(j.interruptions, 1) + slowerResult*(s.first-s.sent)
}

// Interrupt reports whether an attempt should stop waiting, because the missing results are overdue and other jobs do not need them.
// The user then calls Transaction.Finish with the results so far.
func (s *Scheduler) Interrupt(now core.Now, q *Transaction, step *Step) bool {
	if p := q.attempt.phase; p < reserving || p > verifying {
		return false
	}
	stalled := q.queuesAt(q.attempt.keysWith(noResult, step.Results))
	patience := s.limits.Timeout
	for _, j := range q.jobs {
		if j.usesAny(stalled) {
			patience = min(patience, step.patience(s.limits.Timeout, j))
		}
	}
	if now.Mono-step.latest < patience {
		return false
	}
	if q.block() != nil {
		return true // most of its members do not need the stalled keys
	}
	couldRun := func(j *Job) bool { return !j.usesAny(stalled) }
	blocksOthers := func(k *scheduledKey) bool { return slices.ContainsFunc(k.waiting, couldRun) }
	return slices.ContainsFunc(q.jobs, couldRun) || slices.ContainsFunc(q.queues, blocksOthers)
}

// startProbe moves the jobs with a stalled key from an attempt and from all queues to a probe. It returns nil if the attempt has no such
// job left. It also returns the queues that have changed.
func (s *Scheduler) startProbe(q *Transaction, k *scheduledKey) (probe *Transaction, changed []*scheduledKey) {
	only := map[*scheduledKey]bool{k: true}
	stalled, others := split(q.jobs, func(j *Job) bool { return j.usesAny(only) })
	if len(stalled) == 0 {
		return nil, nil
	}
	q.jobs = others
	for _, j := range stalled {
		j.noteRun(true) // a preview may have found the key, so the later jobs of its connection need not have it
	}
	for _, j := range slices.Clone(k.waiting) {
		for _, queue := range j.queues {
			queue.waiting = slices.DeleteFunc(queue.waiting, func(other *Job) bool { return other == j })
		}
		changed = append(changed, j.queues...)
		stalled = append(stalled, j)
	}
	probe = s.newTransaction(q)
	probe.isProbe = true
	probe.handover.stalledWrite = q.handover.stalledWrite
	probe.queues = []*scheduledKey{k}
	probe.jobs = stalled
	probe.sortJobs()
	k.user = probe
	return probe, changed
}

// endProbe returns the jobs that have waited for a probe to their queues, and returns these queues.
func (s *Scheduler) endProbe(q *Transaction) (changed []*scheduledKey) {
	k := q.queues[0]
	for _, j := range slices.Concat(q.jobs, k.parked) {
		s.enqueue(j)
		changed = append(changed, j.queues...)
	}
	k.parked = nil
	q.jobs = nil
	return changed
}

// finishProbe takes the result of a probe's request. It returns the pause before the next one.
func (q *Transaction) finishProbe(now core.Now, r clientop.Result) (pause time.Duration) {
	if r.Guarded == nil {
		pause = q.failRead(now, len(q.jobs), r)
	}
	if r.Guarded == nil && len(q.jobs) > 0 {
		q.attempt.enter(probing)
	} else {
		q.attempt.enter(ended)
	}
	return pause
}
