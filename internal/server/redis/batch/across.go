package batch

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// timePerLoss is the age of a job that raises its priority as much as a loss. An attempt takes about so long.
const timePerLoss = 20 * time.Millisecond

// Across makes one attempt to run some jobs with several guarded keys, as a single transaction on all their keys. The README of
// package guarded has the protocol. A Scheduler creates it, and says how to run it.
type Across struct {
	backlog
	queues  []*keyQueue // of the keys of the jobs
	attempt attempt
	indexes map[*keyQueue]int // in attempt.keys
	ran     int               // the number of jobs at the front that have run

	// The following attempts inherit these fields.
	unused     map[name]bool // the keys that the jobs have named but not used in their latest run; immutable
	dropBefore time.Duration // Mono; jobs that have arrived earlier end with a timeout
}

// FitsReceipt reports whether the last key of a transaction can store the names of its keys. A job must not be added otherwise,
// because it would hold all keys before its commit fails.
func FitsReceipt(keys [][]byte) bool {
	size := 0
	for _, key := range keys {
		size += core.ReceiptOverhead + len(key)
	}
	return size <= core.MaxReceiptBytes
}

// Next returns the next requests with their timeout, or none if the attempt has ended. The user must set their Arrived.
func (q *Across) Next(clock func() core.Now) ([]*core.Request, time.Duration) {
	a := &q.attempt
	for !a.isDecided() {
		switch now := clock(); {
		case q.hasLateJob(now):
			q.dropLateJobs(now)
			a.abandon()
		case a.phase == beginning:
			q.begin(now)
		case a.phase == running:
			q.run(clock, now)
		default:
			return a.nextRequests(), q.left(now, q.jobs[0])
		}
	}
	return a.nextRequests(), q.limits.Timeout
}

func (q *Across) hasLateJob(now core.Now) bool {
	return len(q.jobs) > 0 && (q.isLate(now) || q.jobs[0].Arrived < q.dropBefore)
}

// dropLateJobs ends the jobs that have too little time left.
func (q *Across) dropLateJobs(now core.Now) {
	if q.isLate(now) {
		q.noteTimeout(now)
	}
	for q.hasLateJob(now) {
		q.endLate(core.NotExecuted(core.CodeTimeout))
	}
}

// noteTimeout gives up the jobs that have used half of their time, because an earlier one has timed out. If more jobs arrive than
// the keys can take, each further attempt would otherwise begin with an almost late job, and none would reach its commit.
func (q *Across) noteTimeout(now core.Now) { q.dropBefore = now.Mono - q.limits.Timeout/2 }

// begin begins the attempt. After a loss, it first reserves the keys that the jobs will probably use.
func (q *Across) begin(now core.Now) {
	a := &q.attempt
	*a = attempt{id: q.random.Uint64(), database: q.jobs[0].Database, began: now.Mono, until: core.Never}
	a.losses = q.priority(now)
	q.sortKeys()
	q.indexes = make(map[*keyQueue]int, len(q.queues))
	for i, k := range q.queues {
		q.indexes[k] = i
		a.keys = append(a.keys, core.NewKey(k.name.key))
		if a.losses > 0 && !q.unused[k.name] {
			a.used = append(a.used, i)
		}
	}
	a.enter(reserving)
}

// priority returns the losses that the attempt reports. Of two attempts, the one with more gets the reservation.
func (q *Across) priority(now core.Now) (losses uint32) {
	for _, j := range q.jobs {
		losses = max(losses, j.losses)
	}
	if losses == 0 {
		// It reserves nothing, however old it is. Otherwise two busy nodes could keep the first attempt of a third one waiting.
		return 0
	}
	// Jobs could not lose while they waited in the Scheduler, so younger ones of other nodes would come first.
	return losses + uint32((now.Mono-q.jobs[0].Arrived)/timePerLoss)
}

// sortKeys puts the keys that most jobs share first, and otherwise orders them by name. The attempt holds its first key alone,
// so it usually loses before it has held any other.
func (q *Across) sortKeys() {
	jobs := make(map[*keyQueue]int, len(q.queues))
	for _, j := range q.jobs {
		for _, k := range j.queues {
			jobs[k]++
		}
	}
	slices.SortFunc(q.queues, func(a, b *keyQueue) int {
		return cmp.Or(cmp.Compare(jobs[b], jobs[a]), cmp.Compare(a.name.key, b.name.key))
	})
}

func (q *Across) sortJobs() { slices.SortFunc(q.jobs, byArrival) }

// run runs some jobs at the front of the queue on what the attempt has read.
func (q *Across) run(clock func() core.Now, now core.Now) {
	a := &q.attempt
	env := newEnv(now.Wall, q.limits.MaxBytes, q.random)
	a.prepareValues(now)
	for _, j := range q.jobs {
		q.runJob(j, env)
		q.ran++
		if clock().Mono-now.Mono > maxApplyTime || a.writtenBytes() > maxWrittenBytes {
			break
		}
	}
	q.unused = map[name]bool{}
	for i, k := range q.queues {
		if !a.values[i].Used {
			q.unused[k.name] = true
		}
	}
	a.plan()
	if a.isDecided() { // the jobs have used no key
		q.reply(core.NotExecuted(core.CodeOK))
	}
}

// runJob runs a job on its own keys alone. The keys of other jobs must not count for its limits, nor for the TIME of its scripts.
func (q *Across) runJob(j *Job, env onekey.Env) {
	own := make(onekey.Values, len(j.queues))
	for i, k := range j.queues {
		own[i] = q.attempt.values[q.indexes[k]]
	}
	if own.Size() > onekey.MaxValuesBytes {
		j.reply = onekey.TooLargeValues()
		return
	}
	j.reply = own.Run(&j.Command, env)
	for i, k := range j.queues {
		q.attempt.values[q.indexes[k]] = own[i]
	}
}

// Finish takes the results of the requests in their order, and ends the jobs that they decide. It returns the pause before the
// next call of Next.
func (q *Across) Finish(now core.Now, results []core.Result) time.Duration {
	a := &q.attempt
	failure, failed := firstFailure(results)
	if a.isDecided() {
		if failed {
			a.cleanUpFailed = true
		}
		a.advance()
		return 0
	}
	q.noteResult(now, &failure)
	a.noteHolds(results)
	switch {
	case failed:
		return q.giveUp(now, failure, a.keysWith(failure.Code, results))
	case a.lacksReceiptSpace(results):
		return q.giveUp(now, core.NotExecuted(core.CodeOverloaded), a.asked)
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

// proceed goes on after requests that have all succeeded.
func (q *Across) proceed(results []core.Result) {
	a := &q.attempt
	switch {
	case a.phase == reading:
		a.noteReads(results)
		// The remaining keys could have hundreds of megabytes. All jobs of a large attempt have the same keys, so none can run.
		if a.isLarge() && a.readBytes > onekey.MaxValuesBytes {
			q.refuseAll(onekey.TooLargeValues())
			return
		}
	case a.phase == checking && len(a.remaining) == 0:
		// The values have existed together only if all keys are unchanged, and not just those of the latest requests.
		q.reply(core.NotExecuted(core.CodeOK))
	case a.phase == committing:
		q.reply(results[0])
	}
	a.advance()
}

// reply ends the jobs that have run with their replies.
func (q *Across) reply(r core.Result) { q.end(q.ran, Result{Result: r}) }

// refuseAll ends the attempt, and all jobs with one reply.
func (q *Across) refuseAll(reply onekey.Reply) {
	for _, j := range q.jobs {
		j.reply = reply
	}
	q.end(len(q.jobs), Result{Result: core.NotExecuted(core.CodeOK)})
	q.attempt.abandon()
}

// lose ends the attempt because another write has come first. Its jobs run again.
func (q *Across) lose(now core.Now) {
	if q.attempt.losses > 0 {
		q.lostAt = now.Mono
	}
	for _, j := range q.jobs {
		j.losses++
	}
	if !q.hasLateJob(now) {
		// The next attempt takes over the reservations. If they ended in between, the writes that wait would come first again.
		q.attempt.reserved = nil
	}
	q.attempt.abandon()
}

// giveUp ends the attempt because the requests for some keys have failed. It returns the pause before the next call of Next.
func (q *Across) giveUp(now core.Now, r core.Result, failedKeys []int) time.Duration {
	a := &q.attempt
	if r.Code == core.CodeTimeout {
		q.noteTimeout(now)
	}
	if a.phase == committing && r.Outcome == core.Unknown {
		// The commit may have succeeded. So the holds stay until somebody asks the last key, and all jobs that have run
		// fail, also those without that key. A second run would apply them twice.
		a.enter(ended)
		return q.fail(now, q.ran, r)
	}
	a.abandon()
	if r.Code == core.CodeTimeout {
		return q.failRead(now, 1, r)
	}
	return q.failJobsWith(now, failedKeys, r)
}

// failJobsWith fails the jobs that have one of some keys. The others run again, because their own keys may work.
func (q *Across) failJobsWith(now core.Now, keys []int, r core.Result) time.Duration {
	hasFailed := func(k *keyQueue) bool { return slices.Contains(keys, q.indexes[k]) }
	var failing, others []*Job
	for _, j := range q.jobs {
		if slices.ContainsFunc(j.queues, hasFailed) {
			failing = append(failing, j)
		} else {
			others = append(others, j)
		}
	}
	q.jobs = slices.Concat(failing, others)
	pause := q.failRead(now, len(failing), r)
	q.sortJobs() // patient jobs may have stayed
	return pause
}
