package sim

import (
	"fmt"
	"strings"
)

// excuse is a limit of a promise that the manual tells users. The checkers accept a broken promise only by one of these; see verify.
// Do not add one for a lost write: mend the fault, or report it.
type excuse int

// The excuses. If either of two would do, verify counts the earlier one.
const (
	executedTwice excuse = iota
	lateWrite
	allDisksLost
	outdatedLayout
	recentCopy
	oldDisk
	smallQuorumMoved
	smallWriteWiped
	unfinishedRestore
	clocksDiffer
	readerClock
	writerClock
	mostClocksWrong
	lossAccepted
	unnoticedCopy
	sessionStale
	keptTables
	tooFewFilled
	incrementUnknown
	twoLayouts
	clockRefusal
	clockUncompared
	longQueue
	excuseCount
)

// excuseTerms describes an excuse.
type excuseTerms struct {
	name       string
	what, when string // to which it is confined
	sentence   string // how docs/guarantees.md tells users of it, without the targets of links
}

// excuses returns the table of all excuses.
func excuses() [excuseCount]excuseTerms { //nolint:funlen // it is a table
	return [...]excuseTerms{
		executedTwice: {
			"executed-twice", "a write that two nodes have executed", "if its attempts are not numbered, until a write has seen both copies",
			"If a write and its retry were executed on two sides of a network partition, the copy from the other side can arrive later as a sibling, even after a delete.",
		},
		lateWrite: {
			"late-write", "a retried write", "if its client does not number its attempts",
			"If a client that names no deadline stops waiting for a write, or loses its connection, the write can still be executed after a later write.",
		},
		allDisksLost: {
			"all-disks-lost", "a write", "once no disk has it",
			"The value is lost if all nodes that stored it lose their disks before they copy it.",
		},
		outdatedLayout: {
			"outdated-layout", "a sloppy write", "if its coordinator has found all voters lost, and has a layout with fewer than W owners",
			"A sloppy write then has only as many copies as that layout has owners, which may be one.",
		},
		recentCopy: {
			"recent-copy", "a write that a restored disk lacks, or that its layout has placed", "until all owners have it again, or the node has its newest layout again",
			"After a node has started from a snapshot of its disk, a strict read can miss the writes that the snapshot lacks, and those that the node accepts by the snapshot's layout, until all owners have them.",
		},
		oldDisk: {
			"old-disk", "reads, and writes that are set aside", "while a node runs on an old disk that its clock or another old disk has passed",
			"Until such a node reaches a node with a current disk, it may show deleted values, and the writes that it accepts may end up only in the folder that it sets aside.",
		},
		smallQuorumMoved: {
			"small-quorum-moved", "strict requests below the configured R or W", "once reads have moved to another layout",
			"Across a layout change, a read can miss a write if either request asked for a smaller R or W than the cluster is configured with.",
		},
		smallWriteWiped: {
			"small-write-wiped", "a strict write below the configured W", "from the loss of a disk that had it, until all owners have it",
			"After the loss of a disk, a read can miss a write whose W was below the configured W.",
		},
		unfinishedRestore: {
			"unfinished-restore", "keys of an interrupted restore", "in runs without anti-entropy",
			"If you turn anti-entropy off, replicas can stay different, for example after an interrupted restore.",
		},
		clocksDiffer: {
			"clocks-differ", "keys with a TTL", "within 10 s of the expiry, once a clock has jumped",
			"Clocks decide when values expire, so a value can expire up to 10 s early or late.",
		},
		readerClock: {
			"reader-clock", "one read", "at a node that has not noticed its wrong clock, or in a list",
			"Until the node notices that its clock is wrong, its reads use that clock to decide what has expired. Its key lists and backups use the wrong clock even after it has noticed.",
		},
		writerClock: {
			"writer-clock", "a key with a TTL", "once a node has changed it that could not compare its wrong clock",
			"A node that reaches no peer in these 10 s stays writable, and its writes set and apply TTLs by its own clock, even if that clock is wrong.",
		},
		mostClocksWrong: {
			"most-clocks-wrong", "a key with a TTL", "once a node with a wrong clock has changed or dropped it while most clocks that it reached were wrong",
			"If more than half of the clocks that a node reaches are wrong, keys expire by the wrong clocks.",
		},
		lossAccepted: {
			"loss-accepted", "the guarded keys of partitions in which faults have destroyed a majority, and those of Redis; their histories end",
			"when an operator accepts the loss",
			"After an operator has accepted the loss, the key may have an older value.",
		},
		unnoticedCopy: {
			"unnoticed-copy", "the guarded keys in use; their histories end", "when a restored disk votes",
			"Two clients can still win the same lock if a node starts from a copy while all members that saw its later votes are down or unreachable, or if you skip the check with `--force-serve`.",
		},
		sessionStale: {
			"session-stale", "a read with a context that no working node covers", "while a member does not work, or all voters are lost",
			"If a member does not answer, the read tries again until its deadline, and then fails with `stale`.",
		},
		keptTables: {
			"kept-tables", "a read with a context", "while a node keeps damaged tables of its partition",
			"If a version that the client has seen may exist only in the kept tables, the read fails with `stale`.",
		},
		tooFewFilled: {
			"too-few-filled", "a strict request", "while too many working owners refill disks that faults have destroyed, unless they have had the time",
			"A strict read fails unless min(R, N−W+1) of its R answers come from filled owners.",
		},
		incrementUnknown: {
			"increment-unknown", "an increment or a transaction", "if it was forwarded to a node that is down",
			"An increment or a transaction fails with the outcome `unknown` if it was forwarded to an owner that does not answer.",
		},
		twoLayouts: {
			"two-layouts", "a sloppy write with two failed owners", "during a layout change",
			"During a layout change, a write needs W acknowledgements in the old layout and W in the new layout. A fallback acts for only one owner, so the write can need more than W nodes.",
		},
		clockRefusal: {
			"clock-refusal", "a request that depends on a TTL", "while a clock is wrong, and for 15 s after",
			"A node whose clock is more than 10 s off answers `wrong_clock` to requests that depend on a TTL, and strict writes through that node can fail.",
		},
		clockUncompared: {
			"clock-uncompared", "a request that depends on a TTL, and has waited", "for 15 s after a start, a pause or a jump of a clock",
			"After a start, a pause or a jump of its clock, a node needs up to 10 s to compare clocks with its peers. Requests that depend on a TTL wait for that, and get `not_ready` if three quarters of their timeout pass or the clock is set meanwhile.",
		},
		longQueue: {
			"long-queue", "a request that is refused as overloaded", "while its shard runs one request at a time, and has a long queue",
			"Nodes that are overloaded or have full disks refuse writes.",
		},
	}
}

// ExcuseStats counts, for each excuse, the checks that would have failed without it. The excuses that end the histories of guarded keys
// count whenever they do so.
type ExcuseStats [excuseCount]uint64

// String returns the table of excuses with their counts.
func (s *ExcuseStats) String() string {
	var b strings.Builder
	for e, terms := range excuses() {
		fmt.Fprintf(&b, "\n    %7d  %-22s %s, %s", s[e], terms.name, terms.what, terms.when)
	}
	return b.String()
}

// Exclusions lists what the random plans leave out, each with its reason. The checkers say nothing about these situations, so a new
// entry needs as good a reason as a new excuse.
const Exclusions = `
    what                                                         why
    losing a majority of N disks before they are refilled        the history would owe almost nothing; TestRestarts covers it
    losing a disk while a node has not joined                    the node might have no seed left; TestRestarts covers it
    clients at a removed node                                    it may show deleted values, as the guarantees say; TestRestarts covers it
    clients at a first node that has lost its disk and --join    it may form a second cluster, as the guarantees say
    --expect, and the memory engine                              each run has one cluster, which the first node forms; TestRestarts covers it
    accepting the loss of all voters while a member is missing   the runbook forbids it, because it creates a second cluster
    snapshots from before a forced removal or an accepted loss   the runbook forbids them, for the same reason
    a new node that joins through a removed datacentre           its writes are set aside, as the guarantees say
    a new disk beside a node that missed the cluster's division  strict reads can miss their writes, as the guarantees say
    cluster changes, lost disks or guarded keys beside a pair    new disks cannot recognize old snapshots, and the snapshots
      of old snapshots                                             have forgotten their votes, as the guarantees say
    snapshots or a lost datacentre while disks are replaced      these runs excuse no lost write
    lost or damaged disks and removals with N=1                  no other copy exists
    the same, and full disks, without anti-entropy               nothing would make the replicas equal again
    changing N in runs with ordinary keys                        their checkers assume one N; scenarios and TestRestarts cover it
    removing the first node, or two nodes at once                the first node is the seed of new nodes, and a majority must remain
    new addresses for more than one node                         separated nodes might never find each other again
    pauses and message delays above 30 s                         real nodes close their connections then, which the model does not do
    lost disks and other features beside small disks             their checkers need a history, which has too few keys to fill a disk
    disks of releases before 0.10                                the code cannot write them; test/compat starts recorded clusters`
