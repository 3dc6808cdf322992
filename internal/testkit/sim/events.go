package sim

import (
	"runtime"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// checker reads the events of a run, and reports each broken promise with facts.fail. Each has a file check_*.go.
type checker interface{ observe(e event) }

// withPlans is false in the laboratory. It runs no plans and must be small, so it leaves out what only plans need.
const withPlans = runtime.GOOS != "js"

// hasHistory reports whether the history knows all keys. It has too few to fill a disk, so the filler judges its own.
func (w *facts) hasHistory() bool { return !withPlans || w.plan.SmallDisks == nil }

// newCheckers returns all that read events, in the order in which they get each event.
func newCheckers(w *facts) []checker {
	if !w.hasHistory() {
		return []checker{spaceChecker{w}, slotChecker{w}}
	}
	all := []checker{
		w.history,
		messageChecker{w},
		spanChecker{w},
		slotChecker{w},
		spaceChecker{w},
		healthChecker{w},
		breakerChecker{w},
		oldDiskChecker{w},
		durabilityChecker{w},
		blockingChecker{w},
		sessionChecker{w},
		expiryChecker{w},
		availabilityChecker{w},
		listChecker{w},
		resultChecker{w},
		livesChecker{w},     // before hintChecker, which notes the new record
		newHolderChecker(w), // before hintChecker, which notes the new record
		hintChecker{w},
		removalChecker{w},
		replicaChecker{w},
		treeChecker{w},
	}
	if withPlans {
		all = append(all, w.trouble, newLagChecker(w), formatChecker{w}, newDatabase0Checker(w), typeChecker{w}, modelChecker{facts: w}, transactionChecker{w}, queueChecker{w})
		all = append(all, newRetryChecker(w), &missingChecker{facts: w}, abandonedChecker{w}, newWriteIDChecker(w))
	}
	return all
}

// event is one of the types below. What it points to is valid only while the checkers observe it.
type event any

// emit gives an event to all checkers.
func (w *facts) emit(e event) {
	for _, c := range w.checkers {
		c.observe(e)
	}
}

// Events of processes.
type (
	// starts is a process that is about to start on its recovered disk.
	starts struct{ node *process }
	// shutdownBegins is a process that is about to begin an orderly stop.
	shutdownBegins struct{ node *process }
	// stops is a process that is about to shut down cleanly.
	stops struct{ node *process }
	// outageEnds is a node that a fault has ended, and that is about to start again.
	outageEnds struct{ of *process }
	// nodeLeft is a node that has left the cluster and has stopped.
	nodeLeft struct{ node *process }
	// viewChanges is a new view of a member. The process still has its previous one.
	viewChanges struct {
		of   *process
		view *core.View
	}
	// readsMoved is the first view in which the new owners answer reads.
	readsMoved struct{ to datacentreLayout }
	// lagReported is what a shard reports about the replication between datacentres.
	lagReported struct {
		by    *process
		view  *core.View
		links []core.Link
	}
	// datacentreDrained is a node whose datacentre an operator is about to stop, because the status allows it.
	datacentreDrained struct{ node *process }
	// shardStepped is a step of a shard.
	shardStepped struct{ of *process }
	// sent is a message to a node.
	sent struct {
		by       *process
		loop     *loop
		envelope *core.Envelope
		held     bool // it leaves when its batch is durable
	}
	// traced has the spans of a step.
	traced struct {
		by    *process
		spans []core.Span
	}
)

// Events of faults.
type (
	// faultEnds is one or more faults that are about to end.
	faultEnds struct{}
	// syncDelayed is an fsync that takes long.
	syncDelayed struct {
		at *process
		by time.Duration
	}
	// messageDelayed is a message that the network delays or loses, although its link is not cut.
	messageDelayed struct {
		from, to int
		envelope *core.Envelope
		by       time.Duration // 0: it is lost
	}
)

// Events of disks.
type (
	// written is a write to the store, before its batch is committed.
	written struct {
		by      *process
		loop    *loop
		write   *kvstore.Write
		earlier []kvstore.Write // of the same batch
	}
	// minted is a new version: the last mint of a write.
	minted struct {
		by    *process
		write *write
		set   *version.Siblings // the key with this version
	}
	// replicaChanges is a replica that is written. The process still has the previous one as its latest.
	replicaChanges struct {
		at  *process
		key *keyHistory
		set version.Siblings
	}
	// hintChanges is a hint record that is written or removed.
	hintChanges struct {
		at     *process
		loop   *loop
		key    *keyHistory
		record []byte // nil: it is removed
	}
	// keyRemoved is the removal of a key by one of its owners.
	keyRemoved struct {
		by   *process
		view *core.View
		key  *keyHistory
	}
	// keyGivenAway is the removal of a key by a node that does not own it.
	keyGivenAway struct {
		by   *process
		view *core.View
		key  *keyHistory
	}
	// diskSetAside is an old copy of a disk that its node is about to replace.
	diskSetAside struct {
		by   *process
		kept table
	}
	// rangesDiscarded is the removal of damaged ranges from the disk of a node that has ended.
	rangesDiscarded struct {
		by   *process
		lost kvstore.Lost
	}
	// keptRemoved is the removal of the records that a node has kept from a damaged range.
	keptRemoved struct {
		by      *process
		records *keptRecords
	}
)

// Events of clients.
type (
	// burstBegan is the beginning of a time in which all clients work.
	burstBegan struct{}
	// answered is an answer when it leaves its node.
	answered struct {
		by      *process
		attempt *attempt
		result  *clientop.Result
	}
	// timedOut is a client that gives up waiting for an answer.
	timedOut struct{ attempt *attempt }
	// finished is the last result of an operation, when its client has it.
	finished struct {
		operation *operation
		result    *clientop.Result
	}
	// keyRead is a finished get that has succeeded.
	keyRead struct {
		operation *operation
		result    *clientop.Result
		covered   audit.Set // the mints that it has returned, and all that they replace
	}
	// watched is a row that a watcher gets.
	watched struct {
		at  *process
		key *keyHistory
		set version.Siblings
	}
)

// Events after the last fault.
type (
	// settled is a cluster that has nothing more to do. No read has repaired a key since.
	settled struct{ layouts []datacentreLayout }
	// allRead is a settled cluster after each key was read from all its owners.
	allRead struct{ layouts []datacentreLayout }
	// keyMerged is the merge of all replicas of a key at that time.
	keyMerged struct {
		key            *keyHistory
		set            *version.Siblings
		shown, covered audit.Set // its mints, and these with all that they replace
	}
	// longEqual is a key whose owners have been equal for long enough to remove what they may.
	longEqual struct {
		key     *keyHistory
		deleted bool
	}
)

// isClientKey reports whether the record is the replica or the hint of an ordinary key.
func (e written) isClientKey() bool {
	return e.loop.shard != nil && (kvstore.IsDataKey(e.write.Key) || kvstore.IsHintKey(e.write.Key))
}
