package bug

// Bug is a seeded bug.
type Bug int

// The bugs. None stands for no bug.
const (
	None Bug = iota
	// EqualDots: the counter of a new dot does not grow, so two versions have the same dot.
	EqualDots
	// SkipFsyncWait: acknowledgements are sent before the state is durable.
	SkipFsyncWait
	// SuccessBelowW: a write succeeds with W-1 votes.
	SuccessBelowW
	// ContextCoversUnseen: the context of a put is the whole stored clock, so it covers
	// siblings that the client has not read.
	ContextCoversUnseen
	// GrowWithoutCopy: a new owner reports its partitions as copied without copying them.
	GrowWithoutCopy
	// NeverSuspect: all peers are always alive.
	NeverSuspect
	// TreeSkipsApply: sets from peers do not change the hash tree.
	TreeSkipsApply
	// TreeOutlivesWrite: a write to a partition does not remove its saved hash tree.
	TreeOutlivesWrite
	// RepairOneWay: anti-entropy sends what the peer lacks, but does not take what the peer
	// has.
	RepairOneWay
	// StaleHintAck: an owner's acknowledgement of an older set removes a hint that has changed
	// since.
	StaleHintAck
	// CountFallbackTwice: a fallback votes for two owners.
	CountFallbackTwice
	// HintWithoutAck: a hint is removed when it is sent.
	HintWithoutAck
	// HintsExpire: hints expire like markers.
	HintsExpire
	// TwoHintRecords: a hint loses its siblings with one of its owners, and keeps its actor.
	TwoHintRecords
	// EpochFromMerge: a record that a merge has created takes its actor from the clock.
	EpochFromMerge
	// AnswerBeforeRepair: a blocking read returns when R owners have answered, even if they do
	// not have what it returns.
	AnswerBeforeRepair
	// ReapEarly: a key is forgotten after the first round.
	ReapEarly
	// ReapWithoutOthers: the rounds ask only the owners.
	ReapWithoutOthers
	// ReapWithoutSilent: a member that does not answer counts as confirming.
	ReapWithoutSilent
	// ReapVolatile: members confirm state that is not durable.
	ReapVolatile
	// SecondRoundAtOnce: the second round does not wait for the TTL after the first one.
	SecondRoundAtOnce
	// StoreWhenFull: a full node stores new data.
	StoreWhenFull
	// TokensOutliveChanges: a token stays valid when its key changes.
	TokensOutliveChanges
	// OldMessages: messages are accepted at any age.
	OldMessages
	// ContinueEpoch: a new start continues the epochs on its disk.
	ContinueEpoch
	// PruneKeepsActor: a record that loses its own clock entry keeps its actor.
	PruneKeepsActor
	// NoopAtOnce: an apply that changes nothing is acknowledged before the stored state is
	// durable.
	NoopAtOnce
	// ContextNotJoined: a write removes the versions that its context covers, but does not add
	// the context to the clock.
	ContextNotJoined
	// OverwriteOwnDot: the context that an overwrite returns covers only its own dot.
	OverwriteOwnDot
	// ReadUndurable: a read returns versions that are not durable.
	ReadUndurable
	// ForwardTwice: a forwarded write is executed each time that it arrives.
	ForwardTwice
	// PullFromOne: a new owner copies from one old owner, whatever W is.
	PullFromOne
	// IgnoreStamp: requests with an older stamp are served.
	IgnoreStamp
	// RetireAtOnce: writes leave the old layout before its owners have confirmed that they
	// refuse reads.
	RetireAtOnce
	// SyncedByNumber: copies count for every layout with the same number.
	SyncedByNumber
	// ServeOldDisk: a disk is served whatever the age of its disk stamp.
	ServeOldDisk
	// ServeBeforeConfirmation: a node with an old disk stamp serves before its peers have
	// confirmed that the disk is current.
	ServeBeforeConfirmation
	// TrustClock: a disk that is current by the node's own clock is served without asking
	// peers.
	TrustClock
	// DropNewWrites: a node that sets an old disk aside loses what it has written since its
	// start.
	DropNewWrites
	// IgnoreBreaker: peers are called while their breakers are open.
	IgnoreBreaker
	// NeverClose: an open breaker never closes, whatever its probes return.
	NeverClose
	// AcceptRemoved: messages and records of removed disks are accepted.
	AcceptRemoved
	// KeepRemovedDisk: a node goes on with a disk that was removed.
	KeepRemovedDisk
	// DecideAlone: a decision needs no majority.
	DecideAlone
	// WarnAtLastCopy: a removal is refused only if all copies of a partition are lost.
	WarnAtLastCopy
	// CancelMoved: a layout change is cancelled although its owners answer reads.
	CancelMoved
	// StayWithoutCopy: when N changes, the owners that stay do not copy what they have missed.
	StayWithoutCopy
	// ServeForming: a new cluster serves requests before all its first members have joined.
	ServeForming
	// LeaveFounder: a member of a new cluster joins another one when its founder is silent.
	LeaveFounder
	// DropWithoutMark: a copy whose data was dropped looks like an empty value.
	DropWithoutMark
	// DropAtEnd: data is dropped as soon as the node's own clock says so.
	DropAtEnd
	// KeepEndedSiblings: siblings that have ended count against limits and are not replaced.
	KeepEndedSiblings
	// RemoveEndedHints: a hint is removed when its value has ended.
	RemoveEndedHints
	// OverwriteUnread: an overwrite with an expiry covers only what its coordinator stores.
	OverwriteUnread
	// ForgetByOneClock: members confirm that a key has ended whatever their clocks say.
	ForgetByOneClock
	// TrustWrongClock: a node with a wrong clock accepts values with an expiry.
	TrustWrongClock
	// TrustUncomparedClock: a node acts on ends before it has compared its clock.
	TrustUncomparedClock
	// ChangeByWrongClock: a node with a wrong clock changes counters, sets and maps that have an end.
	ChangeByWrongClock
	// ReadByWrongClock: a node with a wrong clock decides by it whether a value has ended.
	ReadByWrongClock
	// EndWritesAgain: a change of the end writes the whole content again.
	EndWritesAgain
	// OneLife: a change of a missing key begins no new life.
	OneLife
	// ReplaceEnds: a put or delete replaces the ends that it has seen.
	ReplaceEnds
	// RemoveEndedAtOnce: a put removes each sibling that has ended as far as its node knows.
	RemoveEndedAtOnce
	// AgreeWithoutDead: members that are dead do not count when the members agree on a format.
	AgreeWithoutDead
	// AgreeWhileDown: the trial period of an upgrade ends although a member is down.
	AgreeWhileDown
	// ServeOlder: members whose programs are too old for the cluster are served.
	ServeOlder
	// ReduceAtOnce: a request with enough votes for a reduced quorum does not wait for other nodes.
	ReduceAtOnce
	// NoMarkers: owners that have missed a write get no markers.
	NoMarkers
	// IgnoreSeen: a read answers with what its quorum has, whatever its client has seen.
	IgnoreSeen
	// SeekForgotten: a read does not end without what its client has seen, even if no member has it.
	SeekForgotten
	// HintsLast: a read does not ask for replicas again after it has asked for hints.
	HintsLast
	// SearchOnce: a read asks the members only once for what its client has seen.
	SearchOnce
	// ChangeUnseen: a change of a counter, set or map does not wait for what its client has seen.
	ChangeUnseen
	// RelayAtOnce: a write from another datacentre is acknowledged when its receiver has it.
	RelayAtOnce
	// VoteByOlderLayout: a vote from another datacentre counts, although its layout has changed.
	VoteByOlderLayout
	// ServeWithoutSites: a new node serves before it knows the layouts of the other datacentres.
	ServeWithoutSites
	// LeaveFilling: a datacentre changes its layout while another one copies its first data from it.
	LeaveFilling
	// CountAllSites: members of all datacentres must confirm a disk.
	CountAllSites
	// MixDecisions: votes carry the decisions of one datacentre into another one.
	MixDecisions
	// RemoveKnownDisks: the removal of a datacentre concerns only those of its disks that the others know.
	RemoveKnownDisks
	// ReuseSites: a datacentre that is added again is the same site as before its removal.
	ReuseSites
	// RemovalsEnd: what a datacentre has removed returns when the datacentre is removed itself.
	RemovalsEnd
	// ServeStrangers: after the removal of a datacentre, shards serve nodes that are no members.
	ServeStrangers
	// BeginLate: a write begins after the time that its sender has named.
	BeginLate
	// IgnoreStandstill: a node that stood still executes the writes that were waiting.
	IgnoreStandstill
	// RepeatReplaced: a repeated write is executed again if its version was replaced.
	RepeatReplaced
	// RepeatUnasked: the coordinator of a repeated write does not ask the other owners for it.
	RepeatUnasked
	// OverwriteOwnCopy: an overwrite replaces only what its coordinator has.
	OverwriteOwnCopy
	// OverwriteReplaced: an overwrite gets a second version although its first one was replaced.
	OverwriteReplaced
	// RefuseForeignResult: the result of a forwarded write counts as refused if it has an unknown layout of another site.
	RefuseForeignResult
	// ForgetCounts: a delete or put of a counter does not keep which amounts it has replaced.
	ForgetCounts
	// CountAgain: another owner gets an increment that the first one may have executed.
	CountAgain
	// ContinueShare: after a restart a node goes on counting from what its disk has.
	ContinueShare
	// DeleteHalf: a delete of a set or map removes half of it.
	DeleteHalf
	// CarryHidesShares: what a node keeps from an old disk replaces the shares of other nodes in a map.
	CarryHidesShares
	// TrimOthers: a node removes what remains of other nodes' shares in the removed fields of a map.
	TrimOthers
	// TrimVolatile: a node removes what remains of its shares before their removal is on its disk.
	TrimVolatile

	count // number of constants
)

// All returns every bug, None excluded.
func All() []Bug {
	var all []Bug
	for b := None + 1; b < count; b++ {
		all = append(all, b)
	}
	return all
}

// String returns the name of the bug.
func (b Bug) String() string {
	all := names()
	if b < 0 || int(b) >= len(all) {
		return "unknown bug"
	}
	return all[b]
}

// names returns the names of the bugs.
func names() []string { //nolint:funlen // a table
	return []string{
		None:                    "none",
		EqualDots:               "equal-dots",
		SkipFsyncWait:           "skip-fsync-wait",
		SuccessBelowW:           "success-below-w",
		ContextCoversUnseen:     "context-covers-unseen",
		GrowWithoutCopy:         "grow-without-copy",
		NeverSuspect:            "never-suspect",
		TreeSkipsApply:          "tree-skips-apply",
		TreeOutlivesWrite:       "tree-outlives-write",
		RepairOneWay:            "repair-one-way",
		StaleHintAck:            "stale-hint-ack",
		CountFallbackTwice:      "count-fallback-twice",
		HintWithoutAck:          "hint-without-ack",
		HintsExpire:             "hints-expire",
		TwoHintRecords:          "two-hint-records",
		EpochFromMerge:          "epoch-from-merge",
		AnswerBeforeRepair:      "answer-before-repair",
		ReapEarly:               "reap-early",
		ReapWithoutOthers:       "reap-without-others",
		ReapWithoutSilent:       "reap-without-silent",
		ReapVolatile:            "reap-volatile",
		SecondRoundAtOnce:       "second-round-at-once",
		StoreWhenFull:           "store-when-full",
		TokensOutliveChanges:    "tokens-outlive-changes",
		OldMessages:             "old-messages",
		ContinueEpoch:           "continue-epoch",
		PruneKeepsActor:         "prune-keeps-actor",
		NoopAtOnce:              "noop-at-once",
		ContextNotJoined:        "context-not-joined",
		OverwriteOwnDot:         "overwrite-own-dot",
		ReadUndurable:           "read-undurable",
		ForwardTwice:            "forward-twice",
		PullFromOne:             "pull-from-one",
		IgnoreStamp:             "ignore-stamp",
		RetireAtOnce:            "retire-at-once",
		SyncedByNumber:          "synced-by-number",
		ServeOldDisk:            "serve-old-disk",
		ServeBeforeConfirmation: "serve-before-confirmation",
		TrustClock:              "trust-clock",
		DropNewWrites:           "drop-new-writes",
		IgnoreBreaker:           "ignore-breaker",
		NeverClose:              "never-close",
		AcceptRemoved:           "accept-removed",
		KeepRemovedDisk:         "keep-removed-disk",
		DecideAlone:             "decide-alone",
		WarnAtLastCopy:          "warn-at-last-copy",
		CancelMoved:             "cancel-moved",
		StayWithoutCopy:         "stay-without-copy",
		ServeForming:            "serve-forming",
		LeaveFounder:            "leave-founder",
		DropWithoutMark:         "drop-without-mark",
		DropAtEnd:               "drop-at-end",
		KeepEndedSiblings:       "keep-ended-siblings",
		RemoveEndedHints:        "remove-ended-hints",
		OverwriteUnread:         "overwrite-unread",
		ForgetByOneClock:        "forget-by-one-clock",
		TrustWrongClock:         "trust-wrong-clock",
		TrustUncomparedClock:    "trust-uncompared-clock",
		ChangeByWrongClock:      "change-by-wrong-clock",
		ReadByWrongClock:        "read-by-wrong-clock",
		EndWritesAgain:          "end-writes-again",
		OneLife:                 "one-life",
		ReplaceEnds:             "replace-ends",
		RemoveEndedAtOnce:       "remove-ended-at-once",
		AgreeWithoutDead:        "agree-without-dead",
		AgreeWhileDown:          "agree-while-down",
		ServeOlder:              "serve-older",
		ReduceAtOnce:            "reduce-at-once",
		NoMarkers:               "no-markers",
		IgnoreSeen:              "ignore-seen",
		SeekForgotten:           "seek-forgotten",
		HintsLast:               "hints-last",
		SearchOnce:              "search-once",
		ChangeUnseen:            "change-unseen",
		RelayAtOnce:             "relay-at-once",
		VoteByOlderLayout:       "vote-by-older-layout",
		ServeWithoutSites:       "serve-without-sites",
		LeaveFilling:            "leave-filling",
		CountAllSites:           "count-all-sites",
		MixDecisions:            "mix-decisions",
		RemoveKnownDisks:        "remove-known-disks",
		ReuseSites:              "reuse-sites",
		RemovalsEnd:             "removals-end",
		ServeStrangers:          "serve-strangers",
		BeginLate:               "begin-late",
		IgnoreStandstill:        "ignore-standstill",
		RepeatReplaced:          "repeat-replaced",
		RepeatUnasked:           "repeat-unasked",
		OverwriteOwnCopy:        "overwrite-own-copy",
		OverwriteReplaced:       "overwrite-replaced",
		RefuseForeignResult:     "refuse-foreign-result",
		ForgetCounts:            "forget-counts",
		CountAgain:              "count-again",
		ContinueShare:           "continue-share",
		DeleteHalf:              "delete-half",
		CarryHidesShares:        "carry-hides-shares",
		TrimOthers:              "trim-others",
		TrimVolatile:            "trim-volatile",
	}
}
