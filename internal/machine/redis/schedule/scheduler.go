package schedule

import (
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Scheduler decides when the jobs with several guarded keys run, and which of them share an attempt. Jobs with a common key take
// effect in the order of their arrival, unless another key stalls them. A key belongs to one attempt at a time. So a hot key has one
// competitor per node, however many clients use it.
//
// It is a state machine without IO. Its user runs each Transaction that it returns, all at the same time, by repeating these steps:
//
//  1. Call Fill, Transaction.Next and Release. Stop if Next has returned no requests.
//  2. Execute the requests at the same time, and collect their results in a Step, until all have arrived or Interrupt returns true.
//  3. Call Transaction.Finish, and pause as it says.
//
// The Scheduler neither runs nor ends a job, so its user may hold a lock during its methods.
type Scheduler struct {
	limits Limits
	random *rand.Rand
	keys   map[name]*scheduledKey // those with an attempt or with waiting jobs
	added  uint64                 // the number of jobs so far
}

// scheduledKey has the jobs that wait for one key. A job waits in the queues of all its keys.
type scheduledKey struct {
	name    name
	waiting []*Job              // in the order of their arrival
	user    *Transaction        // nil: no attempt has the key
	latest  clientop.Connection // of the latest job
	parked  []*Job              // they have arrived while the user is a probe, and are in no queue
}

// NewScheduler returns the Scheduler of a node.
func NewScheduler(l Limits, random *rand.Rand) *Scheduler {
	return &Scheduler{limits: l, random: random, keys: map[name]*scheduledKey{}}
}

// Keys returns the number of keys that have an attempt or waiting jobs.
func (s *Scheduler) Keys() int { return len(s.keys) }

// Add adds a job. It returns an attempt for it, or none if the job must wait.
func (s *Scheduler) Add(j *Job) []*Transaction {
	s.added++
	j.serial = s.added
	if !s.enqueue(j) || !j.isNext(nil) {
		return nil
	}
	return s.start([]*Job{j}, &Transaction{})
}

// enqueue puts a job into the queues of its keys. It reports false if the job must wait for a probe instead.
func (s *Scheduler) enqueue(j *Job) bool {
	j.queues = nil
	j.found = nil
	keys := j.Keys()
	for _, key := range keys {
		if k := s.keys[name{j.Database, string(key)}]; k != nil && k.user != nil && k.user.isProbe {
			k.parked = append(k.parked, j)
			return false
		}
	}
	for _, key := range keys {
		n := name{j.Database, string(key)}
		k := s.keys[n]
		if k == nil {
			k = &scheduledKey{name: n}
			s.keys[n] = k
		}
		at, _ := slices.BinarySearchFunc(k.waiting, j, byArrival)
		k.waiting = slices.Insert(k.waiting, at, j)
		k.latest = j.Connection
		j.queues = append(j.queues, k)
	}
	return true
}

// Fill gives an attempt the jobs that have arrived while it has waited for its turn. After it has read its keys, it gets only those that
// need no further key.
func (s *Scheduler) Fill(q *Transaction) {
	a := &q.attempt
	switch {
	case q.handover.closed, q.rounds > 0:
	case a.phase == beginning && a.hasTurn:
		q.gather(firstJobs(q.queues), clientop.SmallTransactionKeys)
	case a.phase == running:
		before := len(q.jobs)
		q.gather(firstJobs(q.queues), len(q.queues))
		if len(q.jobs) > before {
			a.unchangedSince = core.Never // a new job must see the writes that have ended since the reads
		}
	}
	if a.phase == running {
		for i, k := range q.queues {
			q.waiters[i] = len(k.waiting)
		}
	}
}

// Release takes back the keys of an attempt as soon as it is decided, with the jobs that it has not ended. It returns the attempts
// that follow. They need not wait until q has ended its holds, because their reads do.
func (s *Scheduler) Release(q *Transaction) (following []*Transaction) {
	if !q.attempt.isDecided() || q.queues == nil {
		return nil
	}
	changed := slices.Clone(q.queues)
	for _, k := range q.queues {
		k.user = nil
		if !q.stalled[k] {
			continue
		}
		if probe, left := s.startProbe(q, k); probe != nil {
			following = append(following, probe)
			changed = append(changed, left...)
		}
	}
	if q.isProbe {
		changed = append(changed, s.endProbe(q)...)
	}

	// The remaining jobs stay together, so that their next attempt takes over the reservations of this one.
	candidates := firstJobs(changed)
	if len(q.jobs) > 0 {
		retry := s.newTransaction(q)
		retry.handover = q.handover
		for _, j := range q.jobs {
			retry.take(j)
		}
		if !retry.handover.closed {
			candidates = retry.gather(candidates, clientop.SmallTransactionKeys)
		}
		following = append(following, retry)
	}
	following = append(following, s.start(candidates, q)...)

	for _, k := range changed {
		// The queue of a key that a preview has found is not the Scheduler's, which may have another one for that key.
		if k.user == nil && len(k.waiting) == 0 && s.keys[k.name] == k {
			delete(s.keys, k.name)
		}
	}
	q.jobs = nil
	q.queues = nil
	return following
}

// start returns attempts for those candidates whose turn it is, and for the jobs behind them.
func (s *Scheduler) start(candidates []*Job, previous *Transaction) (started []*Transaction) {
	for len(candidates) > 0 {
		q := s.newTransaction(previous)
		candidates = q.gather(candidates, clientop.SmallTransactionKeys)
		if len(q.jobs) > 0 {
			started = append(started, q)
		}
	}
	return started
}

// newTransaction returns an attempt without jobs, which knows what the previous one has learned about the keys.
func (s *Scheduler) newTransaction(previous *Transaction) *Transaction {
	random := rand.New(rand.NewPCG(s.random.Uint64(), s.random.Uint64()))
	return &Transaction{
		limits:     s.limits,
		random:     random,
		history:    previous.history,
		unused:     previous.unused,
		dropBefore: previous.dropBefore,
	}
}

// gather takes those candidates whose turn it is, and then the jobs behind them, as long as the attempt has at most maxKeys. It returns
// the jobs that did not fit.
func (q *Transaction) gather(candidates []*Job, maxKeys int) (rest []*Job) {
	for i := 0; i < len(candidates); i++ {
		switch j := candidates[i]; {
		case !j.isNext(q):
		case !q.fits(j, maxKeys):
			rest = append(rest, j)
		default:
			for _, k := range j.queues {
				k.waiting[0] = nil
				k.waiting = k.waiting[1:]
			}
			q.take(j)
			candidates = append(candidates, firstJobs(j.queues)...)
		}
	}
	q.sortJobs()
	return rest
}

// fits reports whether a job may join the attempt.
func (q *Transaction) fits(j *Job, maxKeys int) bool {
	keys := len(q.queues)
	for _, k := range j.queues {
		if k.user != q {
			keys++
		}
	}
	switch {
	case len(q.jobs) == 0:
		return true
	case j.block != nil, q.block() != nil:
		// A block gives up at the first failure, and the other jobs would lose their attempt with it.
		return false
	case keys > clientop.LargeTransactionKeys:
		return false
	case keys > clientop.SmallTransactionKeys:
		// A large attempt is slow, and may be refused as a whole. That must not happen to a job with other keys.
		return keys == len(q.queues) && keys == len(j.queues)
	}
	return keys <= maxKeys && q.leavesSpaceForPreviews(j, keys)
}

// take adds a job and its keys to the attempt.
func (q *Transaction) take(j *Job) {
	q.jobs = append(q.jobs, j)
	q.undeclared += len(j.undeclared())
	j.found = nil
	for _, k := range j.queues {
		if k.user != q {
			k.user = q
			q.queues = append(q.queues, k)
		}
	}
}

// isNext reports whether the job is the first that waits for each of its keys, and no attempt but q has one of them. q may be nil.
func (j *Job) isNext(q *Transaction) bool {
	for _, k := range j.queues {
		isFirst := len(k.waiting) > 0 && k.waiting[0] == j
		isFree := k.user == nil || k.user == q
		if !isFirst || !isFree {
			return false
		}
	}
	return true
}

// firstJobs returns the jobs that are the first in one of some queues, in the order of their arrival.
func firstJobs(queues []*scheduledKey) (jobs []*Job) {
	for _, k := range queues {
		if len(k.waiting) > 0 {
			jobs = append(jobs, k.waiting[0])
		}
	}
	slices.SortFunc(jobs, byArrival)
	return slices.Compact(jobs)
}
