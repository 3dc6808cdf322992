package schedule

import (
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
	// MaxStepsAtOnce limits the requests that an attempt has at the same time. Its writes skip the node's admission, and more of
	// them would delay each other until they ask further proposers, whose rounds then compete.
	MaxStepsAtOnce = 256

	// maxWrittenBytes is the size of the new values after which no further job runs in an attempt, so that its holds stay short.
	maxWrittenBytes = 1 << 20

	// maxPauses limits attempt.pauses. Writes that a pause does not stop, such as those of transactions that have reserved their keys,
	// then make the attempt reserve its keys too.
	maxPauses = 8

	// noResult is the code of a request whose attempt was interrupted.
	noResult contract.Code = 0
)

// attempt has the steps of a Transaction, and knows nothing about jobs. It names keys by their indexes.
type attempt struct {
	id              uint64
	database        kvstore.Database
	keys            []kvstore.Key
	age             uint32 // for its WaitStep
	losses          uint32
	agreed          core.Format
	patience        time.Duration // for its steps
	pauses          int           // how often it has read all keys again while their writes were paused
	holdsLast       bool          // it holds the last key too, because it verifies others
	hasTurn         bool          // it has waited on the waitlist of a key
	holdsFirstAlone bool          // it sends the other holds when the first one has succeeded
	probesDisks     bool          // its probe is a write
	headsOnly       bool          // no job needs the data of a value
	isBlock         bool
	onlyReads       bool // none of its jobs can write
	watchesMissing  bool // one of its jobs has the WATCH of a missing key

	began time.Duration // Mono of the queue
	until time.Duration // Mono of the node; afterwards a key that had no record may have been written and erased
	// checkBy is the same for a cache, whose records are erased sooner.
	checkBy time.Duration

	// No key has changed between unchangedSince and its read. firstReadAt is when the first read began. Both are Monos of the node.
	unchangedSince, firstReadAt time.Duration

	phase     phase
	remaining []int               // the keys that have not got their request of this phase
	asked     []int               // the keys of sent
	sent      []*clientop.Request // the latest requests

	read      []clientop.GuardedValue // with their stamps
	readSizes exec.Tally              // of their data
	values    []exec.Value            // after the jobs

	fetchedBytes int   // of the values that it has read a second time
	oversized    []int // the keys with values above clientop.MaxStepBytes that the jobs work on

	uses     []keyUse // that the jobs have declared; keys that previews have found have none
	used     []int    // by the jobs, in the order of their writes
	verified []int    // further used keys, which the jobs have only read

	// These are ascending.
	reserved []int // the keys that may have a reservation, or a place on their waitlist
	held     []int // the keys that may have a hold

	cleanUpFailed bool // a request has failed after the attempt was decided
}

// phase says what an attempt does next.
type phase uint8

const (
	beginning  phase = iota
	probing          // it waits until a stalled key answers
	waiting          // after a loss, it waits for its turn at one key, and then begins again
	reserving        // after a further loss, it keeps others from its keys, and waits for their holds
	reading          // all keys, and after previews those that they have found
	running          // the jobs
	checking         // the jobs have written nothing, so it only reads the stamps again
	holding          // the used keys, usually without the last one
	verifying        // it reads the stamps of the keys that it does not hold
	committing       // it writes the last used key
	installing       // it ends the holds with their values
	dropping         // the receipt
	releasing        // it ends the holds without their values, and the reservations
	resuming         // it ends its pause
	ended
)

// isDecided reports whether the attempt has nothing left to do for its jobs.
func (a *attempt) isDecided() bool { return a.phase > committing }

func (a *attempt) isLarge() bool { return len(a.keys) > clientop.SmallTransactionKeys }

func (a *attempt) last() int { return a.used[len(a.used)-1] }

func (a *attempt) writes(i int) bool { return !exec.Same(a.read[i], a.values[i].GuardedValue) }

func (a *attempt) isReserved(i int) bool {
	_, found := slices.BinarySearch(a.reserved, i)
	return found
}

// rereads reports whether the present phase compares the stamps of keys with those that the attempt has read.
func (a *attempt) rereads() bool { return a.phase == checking || a.phase == verifying }

// staysUnheld reports whether the attempt will probably neither hold nor reserve a key, so that its reads disturb no other attempt.
func (a *attempt) staysUnheld(i int) bool {
	if a.losses > 0 || a.phase == waiting {
		return false
	}
	return a.rereads() || a.onlyReads || a.isBlock && !a.uses[i].writes
}

// writtenBytes returns the size of the values that the jobs have changed.
func (a *attempt) writtenBytes() (n int) {
	for i := range a.values {
		if a.writes(i) {
			n += len(a.values[i].Data)
		}
	}
	return n
}

// addKey adds a key that the next phase of reading reads, and returns its index.
func (a *attempt) addKey(key kvstore.Key) int {
	i := len(a.keys)
	a.keys = append(a.keys, key)
	if a.losses > 0 {
		a.reserved = append(a.reserved, i)
	}
	return i
}

// prepareValues sets the values on which the jobs run. Reserved keys count as used, because the next step ends their reservation.
func (a *attempt) prepareValues(now core.Now) {
	a.values = a.values[:0]
	for i, v := range a.read {
		if v.Left != 0 {
			v.Left = max(1, v.Left-(now.Mono-a.began))
		}
		a.values = append(a.values, exec.Value{GuardedValue: v, Key: a.keys[i].Bytes(), Used: a.isReserved(i), LeftWhenRead: a.read[i].Left})
	}
}

// chooseUsed chooses the keys that the attempt holds or commits at, and those that it verifies.
func (a *attempt) chooseUsed() {
	var written, read []int
	for i := range a.values {
		switch {
		case a.writes(i):
			written = append(written, i)
		case a.values[i].Used:
			read = append(read, i)
		}
	}
	// After a loss, the keys that were only read may be hot. A hold is then safer than a check, unless they are too many.
	mayVerify := a.agreed >= core.FormatManyKeys && (a.losses == 0 || a.isHuge())
	if len(written) == 0 || len(read) == 0 || !mayVerify {
		a.used = slices.Sorted(slices.Values(slices.Concat(written, read)))
		return
	}
	// The attempt takes effect at the moment of its last hold: the keys that it has read were unchanged then, and nobody has seen a
	// written key since. If the last key were not held, a client could change a verified key, and then still find the old value there.
	a.holdsLast = true
	a.used, a.verified = written, read
	a.holdMissingKeys()
}

// plan chooses the phase that follows the jobs.
func (a *attempt) plan() {
	switch {
	case slices.ContainsFunc(a.used, a.writes):
		a.enter(holding)
	case a.hasReadOneMoment() && len(a.reserved) == 0: // a check would also end the reservations
		a.enter(resuming)
	default:
		a.enter(checking)
	}
}

// hasReadOneMoment reports whether all keys have had their values when the first read began.
func (a *attempt) hasReadOneMoment() bool { return a.unchangedSince < a.firstReadAt }

// abandon ends an attempt that has certainly not committed.
func (a *attempt) abandon() { a.enter(releasing) }

// install ends an attempt that has committed.
func (a *attempt) install() {
	a.held = a.othersHeld()
	a.enter(installing)
}

// enter begins a phase, or the following one if it needs no request.
func (a *attempt) enter(p phase) {
	a.phase = p
	a.remaining = a.targets()
	a.advance()
}

// advance begins the next phase if all keys have had their request of the present one.
func (a *attempt) advance() {
	if len(a.remaining) > 0 {
		return
	}
	switch a.phase {
	case waiting:
		a.hasTurn = true
		a.enter(beginning)
	case reserving:
		a.enter(reading)
	case reading:
		a.enter(running)
	case holding:
		a.enter(verifying)
	case verifying:
		a.enter(committing)
	case committing:
		a.install()
	case installing:
		a.enter(dropping)
	case checking, dropping, releasing:
		a.enter(resuming)
	case resuming:
		a.enter(ended)
	case beginning, probing, running, ended:
	}
}

// targets returns the keys that get a request in the present phase.
func (a *attempt) targets() (keys []int) {
	switch a.phase {
	case probing, reading:
		for i := len(a.read); i < len(a.keys); i++ {
			keys = append(keys, i)
		}
	case waiting, reserving:
		return a.reserved
	case checking:
		return a.used
	case holding:
		if a.holdsLast {
			return a.used
		}
		return a.used[:len(a.used)-1]
	case verifying:
		return a.verified
	case committing:
		return []int{a.last()}
	case installing:
		return a.held
	case dropping:
		// The receipt is the only proof of the commit, so it stays unless all holds have certainly ended. A reader of
		// a remaining hold would find no receipt, and drop that key's new value.
		if len(a.held) > 0 && !a.cleanUpFailed {
			return []int{a.last()}
		}
	case releasing:
		keys = slices.Concat(a.held, a.reserved)
		slices.Sort(keys)
		return slices.Compact(keys)
	case resuming:
		for i := 0; a.pauses > 0 && i < len(a.keys); i++ {
			keys = append(keys, i)
		}
	case beginning, running, ended:
	}
	return keys
}

// othersHeld returns the keys that may have a hold, without the last one.
func (a *attempt) othersHeld() []int {
	return slices.DeleteFunc(slices.Clone(a.held), func(i int) bool { return i == a.last() })
}

// mayPause reports whether an attempt whose check has failed can read all keys again, while their proposers hold back new writes.
func (a *attempt) mayPause() bool {
	return a.phase == checking && a.onlyReads && !a.isBlock && a.losses == 0 && a.pauses < maxPauses && a.agreed >= core.FormatManyKeys
}

// readAgain forgets all values, and reads them with a pause.
func (a *attempt) readAgain() {
	a.pauses++
	a.unchangedSince, a.firstReadAt = 0, core.Never
	a.read, a.readSizes, a.fetchedBytes, a.oversized, a.used = nil, exec.Tally{}, 0, nil, nil
	a.enter(reading)
}

// nextRequests returns the next requests of the present phase.
func (a *attempt) nextRequests() []*clientop.Request {
	n := min(len(a.remaining), MaxStepsAtOnce)
	if a.phase == resuming { // writes are waiting, and these requests need no answer from an owner
		n = len(a.remaining)
	}
	if a.phase == holding && len(a.held) == 0 && a.holdsFirstAlone {
		n = 1
	}
	a.asked = a.remaining[:n]
	a.remaining = a.remaining[n:]
	a.sent = nil
	for _, i := range a.asked {
		a.sent = append(a.sent, a.request(i, a.step(i)))
	}
	a.forgetSentData()
	return a.sent
}

// step returns what the present phase does with a key.
func (a *attempt) step(i int) (s clientop.GuardedStep) {
	switch a.phase {
	case waiting:
		s = clientop.GuardedStep{Kind: clientop.WaitStep, Losses: a.age}
	case reserving, reading:
		if a.isReserved(i) {
			s.Losses = a.losses
		}
	case holding:
		// A key that was only read and is not verified is held too, so that it cannot change before the commit. Otherwise a client could
		// delete x, see that y is missing, and then see a transaction copy x to y.
		s = clientop.GuardedStep{Kind: clientop.HoldStep, Stamp: a.read[i].Stamp, Writes: a.writes(i), Last: a.keys[a.last()], LastStamp: a.read[a.last()].Stamp}
	case committing:
		s = clientop.GuardedStep{Kind: clientop.CommitStep, Stamp: a.read[i].Stamp, Writes: a.writes(i) && !a.holdsLast, Installs: a.holdsLast}
		for _, held := range a.othersHeld() {
			s.Held = append(s.Held, a.keys[held])
		}
	case installing:
		s.Kind = clientop.InstallStep
	case dropping:
		s.Kind = clientop.DropReceiptStep
	case releasing, probing: // a probe has nothing to release, but the owners sync their disks for it
		s.Kind = clientop.ReleaseStep
	case checking, verifying:
		s.Verifies = a.agreed >= core.FormatManyKeys
	case beginning, running, resuming, ended:
	}
	return s
}

// request returns the request for a step.
func (a *attempt) request(i int, s clientop.GuardedStep) *clientop.Request {
	if a.phase == probing && !a.probesDisks {
		probe := &clientop.Request{Op: clientop.OpGuardedGet, Key: a.keys[i], Guarded: &clientop.Guarded{Database: a.database}}
		a.chooseFetch(probe, i)
		return probe
	}
	s.ID = a.id
	s.Large, s.Patience = a.isLarge() || len(a.oversized) > 0, a.patience
	q := &clientop.Request{Op: clientop.OpGuardedWrite, Key: a.keys[i], Guarded: &clientop.Guarded{Database: a.database, Step: &s}}
	if s.Kind == clientop.ReadStep || s.Kind == clientop.WaitStep {
		q.Op = clientop.OpGuardedGet
		s.AnySize = slices.Contains(a.oversized, i)
		a.chooseFetch(q, i)
		q.Guarded.Peeks = i < len(a.uses) && !a.uses[i].counts
		s.Passive = a.staysUnheld(i)
		q.Guarded.Pauses, q.Guarded.Resumes = a.pauses > 0 && a.phase == reading, a.phase == resuming
		q.Guarded.AtAnyOwner = s.Passive && !q.Guarded.Pauses
	}
	if s.Writes {
		v := forWrite(a.read[i], a.values[i].GuardedValue)
		v.Left = 0
		v.Stamp = 0
		q.Guarded.Write.Value = v
	}
	if !s.CleansUp() && a.phase != resuming {
		// The owners remember an abort only for some minutes. A process that has stood still for longer could commit
		// after its holds were ended, and only the last key would change.
		q.Guarded.Until = a.until
	}
	if a.rereads() && a.read[i].Stamp == 0 {
		// A key that is missing both times could have existed in between. That does not matter for the keys that an attempt
		// holds, because it holds them all at the same time.
		q.Guarded.Until = min(a.until, a.checkBy)
	}
	if a.watchesMissing && (a.phase == holding || a.phase == committing) {
		// A WATCH must notice such a value, even at a key that the attempt holds.
		q.Guarded.Until = min(a.until, a.checkBy)
	}
	return q
}

// noteReads keeps the values that the latest requests have read.
func (a *attempt) noteReads(results []clientop.Result) {
	for n, r := range results {
		if i := a.asked[n]; i < len(a.read) {
			a.read[i] = *r.Guarded
			a.fetchedBytes += len(r.Guarded.Data)
		} else {
			a.read = append(a.read, *r.Guarded)
			a.readSizes.Add(len(r.Guarded.Data))
		}
		a.until = min(a.until, a.sent[n].Arrived+id.MaxMessageAge)
		a.firstReadAt = min(a.firstReadAt, a.sent[n].Arrived)
		a.unchangedSince = max(a.unchangedSince, a.sent[n].Arrived-r.UnchangedFor)
		if r.Guarded.Stamp == 0 {
			a.checkBy = min(a.checkBy, a.sent[n].Arrived+RemovalMemory(a.database))
		}
	}
}

// noteHolds notes which keys may have a hold after the latest requests.
func (a *attempt) noteHolds(results []clientop.Result) {
	for n, i := range a.asked {
		if a.phase == holding && results[n].Outcome != clientop.NotWritten {
			a.held = append(a.held, i)
		}
	}
}

// keysWith returns the keys whose latest request has ended with a code.
func (a *attempt) keysWith(code contract.Code, results []clientop.Result) (keys []int) {
	for n, i := range a.asked {
		if results[n].Code == code {
			keys = append(keys, i)
		}
	}
	return keys
}

// lostKeys returns the keys that have changed since the attempt has read them, or for which other attempts compete.
func (a *attempt) lostKeys(results []clientop.Result) (keys []int) {
	for n, i := range a.asked {
		r := &results[n]
		hasNewStamp := a.rereads() && r.Guarded.Stamp != a.read[i].Stamp
		if hasNewStamp || r.Code == contract.CodeConditionFailed {
			keys = append(keys, i)
		}
	}
	return keys
}

// lacksReceiptSpace reports whether the last key has refused the commit although it is unchanged.
func (a *attempt) lacksReceiptSpace(results []clientop.Result) bool {
	return a.phase == committing && !a.holdsLast && results[0].Code == contract.CodeConditionFailed && results[0].Guarded.Stamp == a.read[a.last()].Stamp
}
