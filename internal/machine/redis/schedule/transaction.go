package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// maxSharedReceipt is the largest receipt that goes to a shared key, which must also store those of the following attempts.
const maxSharedReceipt = clientop.SharedReceiptBytes / 8

// Transaction makes one attempt to run some jobs with several guarded keys, as a single transaction on all their keys. The README of
// package guarded has the protocol. A Scheduler creates it, and says how to run it.
type Transaction struct {
	backlog
	queues  []*scheduledKey // of the keys of the jobs, also those that previews have found
	attempt attempt
	indexes map[*scheduledKey]int // in attempt.keys
	ran     int                   // the number of jobs at the front that have run
	rounds  int                   // how often they have run with previews, which made the attempt read further keys
	sentAt  time.Duration         // Mono of the latest requests

	arrivedAfter time.Duration // of its latest jobs; the last requests may follow when all jobs have ended

	// These count jobs for each key of attempt.keys.
	sharers []int // of this attempt
	waiters []int // in the Scheduler

	undeclared int // the sum of the undeclared keys with which the jobs have joined

	isProbe bool                   // see stalled.go; immutable
	stalled map[*scheduledKey]bool // the keys whose jobs must wait for a probe

	handover handover // from the previous attempt of the jobs, and after the decision for their next one

	// The following attempts inherit these fields.
	unused     map[name]bool // the keys that the jobs have named but not used in their latest run; immutable
	dropBefore time.Duration // Mono; jobs that have arrived earlier end with a timeout
}

// handover is what an attempt that has not committed leaves to the next attempt of its jobs.
type handover struct {
	lost     map[*scheduledKey]bool // the keys of the latest loss
	reserved uint32                 // the priority of the reservations that the next attempt takes over; 0: there are none
	// closed says that no further job may join, because other jobs have made the attempt fail. Clients that retry would otherwise
	// make each further attempt fail too.
	closed bool
	// stalledWrite says that a key has stalled in a write, and not in a read.
	stalledWrite bool
}

// Jobs returns the jobs that have not ended, in the order of their arrival. The caller must not change the slice.
func (q *Transaction) Jobs() []*Job { return q.jobs }

// Next returns the next requests with their timeout, or none if the attempt has ended. The user must set their Arrived.
func (q *Transaction) Next(clock func() core.Now) ([]*clientop.Request, time.Duration) {
	requests, timeout := q.next(clock)
	if len(q.jobs) > 0 {
		q.arrivedAfter = ArrivedAfter(q.jobs)
	}
	for _, r := range requests {
		r.ArrivedAfter = max(r.ArrivedAfter, q.arrivedAfter)
	}
	return requests, timeout
}

func (q *Transaction) next(clock func() core.Now) ([]*clientop.Request, time.Duration) {
	a := &q.attempt
	if q.unsettled != nil {
		if question, timeout := q.nextSettlement(clock()); question != nil {
			return []*clientop.Request{question}, timeout
		}
	}
	for !a.isDecided() {
		switch now := clock(); {
		case q.hasLateJob(now):
			q.dropLateJobs(now)
			q.handOver()
		case a.phase == beginning:
			q.begin(now)
		case a.phase == running:
			q.run(clock, now)
		default:
			q.sentAt = now.Mono
			requests := a.nextRequests()
			if a.phase == committing {
				q.key = requests[0].Key
				q.keepOutcome(now, requests[0], q.jobs[:q.ran])
			}
			return requests, q.stepTimeout(now)
		}
	}
	return a.nextRequests(), q.limits.Timeout
}

// stepTimeout returns the timeout of the next requests of an attempt that is not decided.
func (q *Transaction) stepTimeout(now core.Now) time.Duration {
	left := q.left(now, q.jobs[0])
	if q.attempt.isBlock && q.attempt.phase == committing {
		// The members have lost time only because they share a block. That must not make their outcome unknown.
		return max(left, q.limits.Timeout)
	}
	return left
}

func (q *Transaction) hasLateJob(now core.Now) bool {
	return len(q.jobs) > 0 && (q.isLate(now) || q.jobs[0].Arrived < q.dropBefore)
}

// dropLateJobs ends the jobs that have too little time left.
func (q *Transaction) dropLateJobs(now core.Now) {
	if len(q.jobs) > 0 && q.isLate(now) {
		q.noteTimeout(now)
	}
	for q.hasLateJob(now) {
		q.endLate(clientop.NotExecuted(contract.CodeTimeout))
	}
}

// noteTimeout gives up the jobs that have used half of their time, because an earlier one has timed out. If more jobs arrive than
// the keys can take, each further attempt would otherwise begin with an almost late job, and none would reach its commit.
func (q *Transaction) noteTimeout(now core.Now) {
	if q.isProbe || q.jobs[0].interruptions > 0 || q.block() != nil {
		return // the job has lost its time at a stalled key, or gives up early, which says nothing about the others
	}
	q.dropBefore = now.Mono - q.limits.Timeout/2
}

// begin begins the attempt. After a loss, it first waits for its turn, and then reserves the keys that the jobs will probably use.
func (q *Transaction) begin(now core.Now) {
	a, h := &q.attempt, &q.handover
	if !a.hasTurn {
		a.id = q.random.Uint64()
	}
	*a = attempt{id: a.id, hasTurn: a.hasTurn, database: q.jobs[0].Database, began: now.Mono, until: core.Never, checkBy: core.Never, firstReadAt: core.Never}
	a.headsOnly = !slices.ContainsFunc(q.jobs, needsData)
	a.agreed = q.limits.AgreedFormat()
	q.sortKeys()
	q.noteUses()
	if line := a.checkFormat(); line != "" {
		q.refuseAll(exec.Abort(line))
		return
	}
	if q.IsHuge() {
		a.patience = q.patience()
		q.noteSize(0)
	}
	var lost []int
	for i, k := range q.queues {
		if h.lost[k] {
			lost = append(lost, i)
		}
	}
	switch {
	case q.isProbe:
		a.probesDisks = h.stalledWrite
		a.enter(probing)
	case a.hasTurn, h.reserved > 0 && h.closed:
		q.chooseReservations(now)
		a.enter(reading)
	case h.reserved > 0:
		// The jobs have lost in spite of their reservations, so they compete at several keys. The first ones could change while
		// the attempt waits for the others.
		q.chooseReservations(now)
		a.enter(reserving)
	case len(lost) > 0:
		a.reserved = lost[:1] // the most shared one
		a.age = q.age(now)
		a.enter(waiting)
	default:
		a.enter(reading)
	}
}

// chooseReservations chooses the keys that the reads of the attempt reserve, and their priority.
func (q *Transaction) chooseReservations(now core.Now) {
	a := &q.attempt
	a.losses = max(q.priority(now), q.handover.reserved+1)
	for i, k := range q.queues {
		if !q.unused[k.name] || q.handover.lost[k] {
			a.reserved = append(a.reserved, i)
		}
	}
}

// priority returns the losses that the attempt reports. Of two attempts, the one with more gets the reservation.
func (q *Transaction) priority(now core.Now) (losses uint32) {
	for _, j := range q.jobs {
		losses = max(losses, j.losses)
	}
	// Jobs could not lose while they waited in the Scheduler, so younger ones of other nodes would come first.
	return losses + q.age(now)
}

// age returns the age of the oldest job, in units of clientop.TimePerLoss.
func (q *Transaction) age(now core.Now) uint32 {
	// A job that runs again keeps its time of arrival, but stands behind the jobs that have arrived meanwhile.
	oldest := slices.MinFunc(q.jobs, func(a, b *Job) int { return cmp.Compare(a.Arrived, b.Arrived) })
	return uint32((now.Mono - oldest.Arrived) / clientop.TimePerLoss)
}

// sortKeys puts the keys that most jobs share first, and otherwise orders them by name. It gives them to the attempt.
func (q *Transaction) sortKeys() {
	jobs := make(map[*scheduledKey]int, len(q.queues))
	for _, j := range q.jobs {
		for _, k := range j.queues {
			jobs[k]++
		}
	}
	slices.SortFunc(q.queues, func(a, b *scheduledKey) int {
		return cmp.Or(cmp.Compare(jobs[b], jobs[a]), cmp.Compare(a.name.key, b.name.key))
	})
	q.indexes = make(map[*scheduledKey]int, len(q.queues))
	q.sharers = make([]int, len(q.queues))
	q.waiters = make([]int, len(q.queues))
	for i, k := range q.queues {
		q.indexes[k] = i
		q.sharers[i] = jobs[k]
		q.attempt.keys = append(q.attempt.keys, kvstore.NewKey(k.name.key))
	}
}

// noteUses tells the attempt what its jobs may do with each key.
func (q *Transaction) noteUses() {
	a := &q.attempt
	a.isBlock = q.block() != nil
	a.onlyReads = !slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.ReadOnly })
	a.uses = make([]keyUse, len(a.keys))
	for _, j := range q.jobs {
		for n, k := range j.queues {
			switch i, isKnown := q.indexes[k]; {
			case !isKnown: // a probe has only one of the keys
			case a.isBlock:
				a.uses[i] = j.block.uses[n]
				q.sharers[i] = a.uses[i].jobs
			default:
				a.uses[i].add(j)
			}
		}
	}
}

// mostShared returns the one of some keys that other transactions most likely need. Of equal keys it returns the last one.
func (q *Transaction) mostShared(keys []int) int {
	losses := func(i int) int {
		if q.handover.lost[q.queues[i]] {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(keys, func(a, b int) int {
		return cmp.Or(q.sharers[a]-q.sharers[b], q.waiters[a]-q.waiters[b], losses(a)-losses(b), a-b)
	})
}

// orderWrites chooses the order in which the attempt writes the keys that its jobs have used.
func (q *Transaction) orderWrites() {
	a := &q.attempt
	a.chooseUsed()
	receipt := 0
	for _, i := range a.used {
		receipt += clientop.ReceiptOverhead + a.keys[i].Len()
	}
	if len(a.used) == 0 {
		return
	}
	if receipt <= maxSharedReceipt {
		// The last key is the first that the next attempt can use. And if the key of a single job were the last one, its
		// failure would leave the outcome unknown for all jobs, and the shared key held.
		last := q.mostShared(a.used)
		a.used = append(slices.DeleteFunc(a.used, func(i int) bool { return i == last }), last)
	}
	// Of two attempts with the same keys, one should lose before it holds any. With reservations, a loss is too rare for this delay.
	a.holdsFirstAlone = a.losses == 0 && !a.isBlock && q.sharers[a.used[0]] == len(q.jobs)
}

// queuesAt returns the queues of some keys of the attempt.
func (q *Transaction) queuesAt(keys []int) map[*scheduledKey]bool {
	queues := make(map[*scheduledKey]bool, len(keys))
	for _, i := range keys {
		queues[q.queues[i]] = true
	}
	return queues
}

func (q *Transaction) sortJobs() { slices.SortFunc(q.jobs, byArrival) }

// run runs some jobs at the front of the queue on what the attempt has read.
func (q *Transaction) run(clock func() core.Now, now core.Now) {
	a := &q.attempt
	env := newEnv(now, &q.limits, q.random)
	env.Database = a.database
	a.watchesMissing = slices.ContainsFunc(q.jobs, func(j *Job) bool { return j.WatchesMissing })
	if b := q.block(); b != nil {
		q.runOrFetchBlock(b, env, clock)
		return
	}
	jobs := q.jobs
	if q.rounds > 0 {
		jobs = jobs[:q.ran] // a further job would need further keys
	}
	jobs, fetches := q.fetchFor(jobs)
	if fetches {
		return
	}
	a.prepareValues(now)
	q.ran = 0
	hasPreview := false
	for _, j := range jobs {
		env.Guess = q.guessFor(j, clock)
		outcome := q.runJob(j, env)
		if outcome == fetching {
			q.ran = 1
			return
		}
		if outcome == postponed {
			break
		}
		hasPreview = hasPreview || outcome == previewed
		q.ran++
		if clock().Mono-now.Mono > maxApplyTime || a.writtenBytes() > maxWrittenBytes {
			break
		}
	}
	if hasPreview {
		q.rounds++
		a.enter(reading)
		return
	}
	q.unused = map[name]bool{}
	for i, k := range q.queues {
		if !a.values[i].Used {
			q.unused[k.name] = true
		}
	}
	q.plan()
}

// plan goes on after the jobs have run.
func (q *Transaction) plan() {
	q.orderWrites()
	q.attempt.forgetReadData()
	if a := &q.attempt; len(a.used) > clientop.MaxWrittenKeys && slices.ContainsFunc(a.used, a.writes) {
		q.refuseAll(tooManyWrites())
		return
	}
	q.attempt.plan()
	if q.attempt.isDecided() { // the jobs have only read, and need no check
		q.reply(clientop.NotExecuted(contract.CodeOK))
	}
}

// runOutcome says what the run of a job means for its attempt.
type runOutcome uint8

const (
	replied   runOutcome = iota // the job has its reply, which may be that of a discarded run
	previewed                   // all jobs must run again, when the attempt has read further keys
	postponed                   // the job has changed nothing; it and those behind it wait for the next attempt
	fetching                    // the first job has changed nothing, and runs again when the attempt has fetched the data that it wants
)

// runJob runs a job on its own keys alone. The keys of other jobs must not count for its limits, nor for the TIME of its scripts.
func (q *Transaction) runJob(j *Job, env exec.Env) runOutcome {
	j.needs = needs{space: !j.ReadOnly} // each hold needs space
	if j.yieldIfFollowing() {
		return replied
	}
	env.Previews, env.Divisible = true, j.Divide != nil
	if !q.hasSpaceFor(j, env) {
		j.reply = env.TooLargeValues()
		j.noteRun(false)
		return replied
	}
	queues := j.present()
	own := &exec.Values{All: make([]exec.Value, len(queues))}
	for i, k := range queues {
		own.All[i] = q.attempt.values[q.indexes[k]]
		own.All[i].Used = false // by this job
	}
	j.reply = own.Run(&j.Command, env)
	outcome := replied
	switch {
	case slices.ContainsFunc(own.All, isWanted):
		return q.fetchWanted(j, own, env)
	case j.reply.Kind == exec.KindDiscarded:
		outcome = q.findKeys(j, own)
		if outcome != previewed { // nothing depends on its keys, so the attempt need not hold or check them
			j.noteIdleKeys(own)
			j.noteRun(true)
			return outcome
		}
	}
	j.noteRun(false)
	for i, k := range queues {
		v := &q.attempt.values[q.indexes[k]]
		j.needs.add(&v.GuardedValue, &own.All[i].GuardedValue)
		v.GuardedValue = own.All[i].GuardedValue
		v.Used = v.Used || own.All[i].Used
	}
	return outcome
}

// Finish takes the results of the requests in their order, and ends the jobs that they decide. It returns the pause before the
// next call of Next.
func (q *Transaction) Finish(now core.Now, results []clientop.Result) time.Duration {
	a := &q.attempt
	if q.unsettled != nil {
		return q.finishSettlement(results[0])
	}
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
	case q.isProbe:
		return q.finishProbe(now, results[0])
	case failed:
		q.stall(a.keysWith(noResult, results))
		return q.giveUp(now, failure, a.keysWith(failure.Code, results))
	case a.lacksReceiptSpace(results):
		return q.giveUp(now, clientop.NotExecuted(contract.CodeOverloaded), a.asked)
	}
	switch lost := a.lostKeys(results); {
	case len(lost) > 0 && a.mayPause():
		q.rounds = 0
		a.readAgain()
	case len(lost) > 0:
		q.lose(now, lost)
	case a.phase == committing:
		q.writeTime = now.Mono - q.sentAt
		q.proceed(results)
	default:
		q.proceed(results)
	}
	return 0
}

// stall notes that some keys have not answered in time.
func (q *Transaction) stall(keys []int) {
	q.stalled = q.queuesAt(keys)
	q.handover.stalledWrite = q.attempt.phase == holding
	for _, j := range q.jobs {
		if j.usesAny(q.stalled) {
			j.interruptions++
		}
	}
}

// firstFailure returns the first result that does not say what the owners have decided. It prefers an error to a missing result.
func firstFailure(results []clientop.Result) (r clientop.Result, found bool) {
	for i := range results {
		if results[i].Guarded == nil && r.Code == noResult {
			r, found = results[i], true
		}
	}
	return r, found
}

// proceed goes on after requests that have all succeeded.
func (q *Transaction) proceed(results []clientop.Result) {
	a := &q.attempt
	switch {
	case a.phase == reading:
		a.noteReads(results)
		q.noteSize(a.readSizes.Total() + a.fetchedBytes)
	case a.phase == checking && len(a.remaining) == 0:
		// The values have existed together only if all keys are unchanged, and not just those of the latest requests.
		q.reply(clientop.NotExecuted(contract.CodeOK))
	case a.phase == committing:
		q.reply(results[0])
	}
	a.advance()
}

// reply ends the jobs that have run with their replies.
func (q *Transaction) reply(r clientop.Result) {
	for _, j := range q.jobs[:q.ran] {
		j.keepFoundKeys()
	}
	q.end(q.ran, Result{Result: r})
	q.handover = handover{}
}

// refuseAll ends the attempt, and all jobs with one reply.
func (q *Transaction) refuseAll(reply exec.Reply) {
	for _, j := range q.jobs {
		j.reply = reply
	}
	q.end(len(q.jobs), Result{Result: clientop.NotExecuted(contract.CodeOK)})
	q.attempt.abandon()
}

// lose ends the attempt because other writes have come first at some keys. Its jobs run again.
func (q *Transaction) lose(now core.Now, keys []int) {
	if b := q.block(); b != nil {
		q.cancelBlock(b, keys)
		return
	}
	if q.attempt.losses > 0 {
		q.lostAt = now.Mono
		if q.attempt.phase == reading {
			q.unused = nil // others compete for a key that the jobs only name, so it cannot be read without a reservation
		}
	}
	for _, j := range q.jobs {
		j.losses++
	}
	q.handover = handover{lost: q.queuesAt(keys)}
	needsTurn := q.loseFoundKeys()
	q.dropLateJobs(now)
	if needsTurn {
		// With its reservations, the next attempt would run beside each turn on the waitlist, and both would lose again and again.
		q.attempt.abandon()
		return
	}
	q.handOver()
}

// handOver ends an attempt that has certainly not committed. The next attempt takes over the reservations that its jobs need. If
// they ended in between, the writes that wait would come first again.
func (q *Transaction) handOver() {
	a := &q.attempt
	if a.losses > 0 {
		needed := make([]bool, len(a.keys))
		for _, j := range q.jobs {
			if j.usesAny(q.stalled) {
				continue
			}
			for _, k := range j.queues {
				needed[q.indexes[k]] = true
			}
		}
		a.reserved = slices.DeleteFunc(a.reserved, func(i int) bool { return needed[i] })
		q.handover.reserved = a.losses
	}
	a.abandon()
}

// giveUp ends the attempt because the requests for some keys have failed. It returns the pause before the next call of Next.
func (q *Transaction) giveUp(now core.Now, r clientop.Result, failedKeys []int) time.Duration {
	a := &q.attempt
	if r.Code == contract.CodeTimeout {
		q.noteTimeout(now)
	}
	if a.phase == committing && r.Outcome == clientop.Unknown {
		// The commit may have succeeded. So the holds stay until somebody asks the last key, and all jobs that may have written
		// wait for that, also those without that key. A second run would apply them twice.
		a.enter(ended)
		q.handover = handover{}
		return q.failShared(now, q.ran, r)
	}
	if b := q.block(); b != nil {
		q.cancelBlock(b, failedKeys)
		return 0
	}
	var pause time.Duration
	switch r.Code {
	case noResult:
	case contract.CodeTimeout:
		q.failRead(now, 1, r)
	case contract.CodeSetTooLarge:
		q.refuseJobsWith(failedKeys)
	default:
		pause = q.failJobsWith(now, failedKeys, r)
	}
	if pause > 0 { // other writes must not wait for an overloaded node
		q.handover = handover{}
		a.abandon()
		return pause
	}
	q.handover.closed = true
	q.handOver()
	return 0
}

// failJobsWith fails the jobs that are to blame among those with one of some keys. The others run again.
func (q *Transaction) failJobsWith(now core.Now, keys []int, r clientop.Result) time.Duration {
	failed := q.queuesAt(keys)
	affected, others := split(q.jobs, func(j *Job) bool { return j.usesAny(failed) })
	q.jobs = slices.Concat(affected, others)
	pause := q.failRead(now, len(affected), r)
	q.sortJobs()
	if pause > 0 && len(others) > 0 {
		// Only the patient jobs of an overloaded shard need to wait.
		for k := range q.stalled {
			failed[k] = true
		}
		q.stalled = failed
		return 0
	}
	return pause
}
