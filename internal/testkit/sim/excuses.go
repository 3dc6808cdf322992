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
	firstVersionAlone
	overwriteFollowed
	repeatByClock
	lateWrite
	partOfLargeKey
	laterExpiryHidden
	removalFindsNothing
	createdTwice
	countMoves
	ttlOfOldRelease
	allDisksLost
	smallWLostDisk
	recentCopy
	duringRevert
	olderLayout
	oldDisk
	removedNode
	justLost
	siteLostInRead
	smallQuorumMoved
	unfinishedRestore
	clocksDiffer
	readerClock
	mostClocksWrong
	lossAccepted
	unnoticedCopy
	sessionStale
	keptTables
	tooFewFilled
	incrementUnknown
	clockRefusal
	clockUncompared
	olderMember
	formatVote
	excuseCount
)

// excuseTerms describes an excuse.
type excuseTerms struct {
	name       string
	what, when string // to which it is confined
	manual     string // the sentence in docs/design.md or docs/types.md that tells users
}

// excuses returns the table of all excuses.
func excuses() [excuseCount]excuseTerms { //nolint:funlen // it is a table
	return [...]excuseTerms{
		executedTwice: {
			"executed-twice", "a write that two nodes have executed", "until a write has seen both copies",
			"If two nodes have executed a write on two sides of a network partition, the other copy arrives as a sibling, also after a delete.",
		},
		firstVersionAlone: {
			"first-version-alone", "an overwrite with two versions", "for a write that has seen only the first one",
			"A get with a smaller quorum may find the first version alone, and a write with that context leaves the second as a sibling.",
		},
		overwriteFollowed: {
			"overwrite-followed", "what an overwrite has missed", "if another write follows before it is complete",
			"What both writes have missed then stays: as a sibling, or as increments on top of the new number.",
		},
		repeatByClock: {
			"repeat-by-clock", "what a retried overwrite has missed", "if that has a later timestamp",
			"With a wrong clock, an earlier value then stays as a sibling",
		},
		lateWrite: {
			"late-write", "a retried write", "if its client has named no time limit, or has lost its connection",
			"The write may begin after a later one.",
		},
		partOfLargeKey: {
			"part-of-large-key", "counters, sets and maps", "once they have exceeded 4 KiB, or were kept from an old disk",
			"An owner that missed one change can then show later ones without it, until it is repaired.",
		},
		laterExpiryHidden: {
			"later-expiry-hidden", "a key whose TTL was extended beside another write", "if a node lacked the extension at the earlier expiry",
			"A change on that side can then destroy the whole content of the key on both sides.",
		},
		removalFindsNothing: {
			"removal-finds-nothing", "what a removal has seen", "if it has missed a change of a TTL that had passed",
			"A removal or a `DEL` on that side finds nothing to remove, so the content comes back.",
		},
		createdTwice: {
			"created-twice", "a key that two nodes have created", "for a TTL that has not seen the other part",
			"If both sides create the same key, each part keeps its own expiry until a client sets the TTL again.",
		},
		countMoves: {
			"count-moves", "the increments of one node in a key with a TTL", "after it has added to a concurrent put or part",
			"all earlier increments of this node take the expiry of that put or part",
		},
		ttlOfOldRelease: {
			"ttl-of-old-release", "keys with a TTL", "if they were written with the format of release 0.2",
			"a change of the TTL writes the content again. That can undo concurrent changes.",
		},
		allDisksLost: {
			"all-disks-lost", "a write", "once no disk has it",
			"The value is lost if all nodes that stored it lose their disks before they copy it.",
		},
		smallWLostDisk: {
			"small-w-lost-disk", "a write below the configured W that an owner has lost", "until all owners have it again",
			"After the loss of a disk, a read can miss a write whose W was below the configured W.",
		},
		recentCopy: {
			"recent-copy", "a write that a restored disk lacks", "until all owners have it again",
			"Until then, a strict read can miss these writes.",
		},
		duringRevert: {
			"during-revert", "strict requests", "while a disk is restored, or a node changes its site",
			"x",
		},
		olderLayout: {
			"older-layout", "strict requests", "while a restored disk has an older layout",
			"x",
		},
		oldDisk: {
			"old-disk", "reads", "while a node runs on an old disk with its old clock",
			"may show such a value for a while.",
		},
		removedNode: {
			"removed-node", "gets with R below W", "at a node that has not heard of its removal",
			"With R below W, a removed node may answer from old data.",
		},
		justLost: {
			"just-lost", "x", "x",
			"x",
		},
		siteLostInRead: {
			"site-lost-in-read", "x", "x",
			"x",
		},
		smallQuorumMoved: {
			"small-quorum-moved", "strict requests below the configured R or W", "in runs that change the layout",
			"Across a layout change, a read can miss a write if its R or the write's W is below the configured one.",
		},
		unfinishedRestore: {
			"unfinished-restore", "keys of an interrupted restore", "in runs without anti-entropy",
			"Hints alone do not guarantee this.",
		},
		clocksDiffer: {
			"clocks-differ", "keys with a TTL", "within 10 s of the expiry, once a clock has jumped",
			"A key can expire up to 10 s early or late.",
		},
		readerClock: {
			"reader-clock", "one read", "at a node that has not noticed its wrong clock, or in a list",
			"Lists, and reads at a node that has not yet noticed its wrong clock, go by that clock.",
		},
		mostClocksWrong: {
			"most-clocks-wrong", "keys with a TTL", "once half of the running nodes have had wrong clocks",
			"If half of the running nodes or more have wrong clocks, keys can expire by these clocks.",
		},
		lossAccepted: {
			"loss-accepted", "the guarded keys in use; their histories end", "when an operator accepts a loss",
			"After an operator has accepted the loss of a majority of its disks, a key may have an older value.",
		},
		unnoticedCopy: {
			"unnoticed-copy", "the guarded keys in use; their histories end", "when a restored disk votes",
			"Two clients can win if a node starts from a snapshot and reaches no member that has seen its later votes.",
		},
		sessionStale: {
			"session-stale", "a read with a context", "while a member does not work",
			"If a member does not answer, the read tries again until its deadline, and then fails with `stale`.",
		},
		keptTables: {
			"kept-tables", "a read with a context", "while a node keeps damaged tables of its partition",
			"If only the tables may have what the client has seen, the read fails with `stale`.",
		},
		tooFewFilled: {
			"too-few-filled", "a strict request", "while too few of its working owners are filled",
			"Of the R answers, min(R, N−W+1) must be from filled owners.",
		},
		incrementUnknown: {
			"increment-unknown", "an increment", "if it was forwarded to a node that is down",
			"An increment fails with the outcome `unknown` if it was forwarded to an owner that does not answer.",
		},
		clockRefusal: {
			"clock-refusal", "a request that depends on a TTL", "while a clock is wrong, and for 45 s after",
			"A node whose clock differs from those of half of the members refuses requests that depend on a TTL, with `wrong_clock`.",
		},
		clockUncompared: {
			"clock-uncompared", "a request that depends on a TTL", "for 15 s after a start or a jump of a clock",
			"After a start or a jump of its clock, a node can answer such requests with `not_ready` until it has compared clocks with its peers.",
		},
		olderMember: {
			"older-member", "a request that needs a newer format", "while a member may have an earlier release",
			"During an upgrade, new operations fail with `unsupported` until all members are known to have them.",
		},
		formatVote: {
			"format-vote", "a request that needs a newer format", "until its node knows of the agreement",
			"Requests of clients do not wait for a vote, except for the first guarded one, and the first one that needs a new format after an upgrade.",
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
