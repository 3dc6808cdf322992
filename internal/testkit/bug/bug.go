package bug

// Bug is the name of a seeded bug.
type Bug string

// The bugs. None stands for no bug.
const (
	None Bug = ""
	// EqualDots: the counter of a new dot does not grow, so two versions have the same dot.
	EqualDots Bug = "equal-dots"
	// SkipFsyncWait: acknowledgements are sent before the state is durable.
	SkipFsyncWait Bug = "skip-fsync-wait"
	// SuccessBelowW: a write succeeds with W-1 votes.
	SuccessBelowW Bug = "success-below-w"
	// ContextCoversUnseen: the context of a put is the whole stored clock, so it covers
	// siblings that the client has not read.
	ContextCoversUnseen Bug = "context-covers-unseen"
	// GrowWithoutCopy: a new owner reports its partitions as copied without copying them.
	GrowWithoutCopy Bug = "grow-without-copy"
	// NeverSuspect: all peers are always alive.
	NeverSuspect Bug = "never-suspect"
	// TreeSkipsApply: sets from peers do not change the hash tree.
	TreeSkipsApply Bug = "tree-skips-apply"
	// TreeOutlivesWrite: a write to a partition neither removes its saved hash tree, nor goes to the journal.
	TreeOutlivesWrite Bug = "tree-outlives-write"
	// JournalOverwritten: the journal of hash trees overwrites changes that a checkpoint still needs.
	JournalOverwritten Bug = "journal-overwritten"
	// ReplayWholeLap: after a crash, a checkpoint also gets the changes of its lap that it has already.
	ReplayWholeLap Bug = "replay-whole-lap"
	// JournalOnlyLeaves: the journal has the leaf of a change, and not its offset.
	JournalOnlyLeaves Bug = "journal-only-leaves"
	// LocateUnchecked: anti-entropy takes several differing keys of a cell for one.
	LocateUnchecked Bug = "locate-unchecked"
	// RepairOneWay: anti-entropy sends what the peer lacks, but does not take what the peer
	// has.
	RepairOneWay Bug = "repair-one-way"
	// StaleHintAck: an owner's acknowledgement of an older set removes a hint that has changed
	// since.
	StaleHintAck Bug = "stale-hint-ack"
	// CountFallbackTwice: a fallback votes for two owners.
	CountFallbackTwice Bug = "count-fallback-twice"
	// EarlierHintCounts: the acknowledgement of a hint for one owner counts as a vote for another owner.
	EarlierHintCounts Bug = "earlier-hint-counts"
	// HintWithoutAck: a hint is removed when it is sent.
	HintWithoutAck Bug = "hint-without-ack"
	// HintsExpire: hints expire like markers.
	HintsExpire Bug = "hints-expire"
	// PassToFewer: a node that leaves removes a hint when one other node has taken it.
	PassToFewer Bug = "pass-to-fewer"
	// TwoHintRecords: a hint loses its siblings with one of its owners, and keeps its actor.
	TwoHintRecords Bug = "two-hint-records"
	// EpochFromMerge: a record that a merge has created takes its actor from the clock.
	EpochFromMerge Bug = "epoch-from-merge"
	// AnswerBeforeRepair: a blocking read returns when R owners have answered, even if they do
	// not have what it returns.
	AnswerBeforeRepair Bug = "answer-before-repair"
	// ReapEarly: a key is removed as soon as the holders have confirmed it.
	ReapEarly Bug = "reap-early"
	// ReapWithoutOthers: the rounds ask only the owners.
	ReapWithoutOthers Bug = "reap-without-others"
	// ReapWithoutSilent: a member that does not answer counts as confirming.
	ReapWithoutSilent Bug = "reap-without-silent"
	// ReapVolatile: members confirm state that is not durable.
	ReapVolatile Bug = "reap-volatile"
	// SecondRoundAtOnce: a round collects the filters without waiting.
	SecondRoundAtOnce Bug = "second-round-at-once"
	// StoreWhenFull: a full node stores new data.
	StoreWhenFull Bug = "store-when-full"
	// RepeatClearsTrack: a repeated announcement of a round clears the filter of changed keys.
	RepeatClearsTrack Bug = "repeat-clears-track"
	// AcceptAnyTrack: a round accepts the filter of a track that has begun after the comparison.
	AcceptAnyTrack Bug = "accept-any-track"
	// ReapUncompared: a round also removes the keys that only its last scan finds.
	ReapUncompared Bug = "reap-uncompared"
	// ReleaseAtOnce: rounds do not ask a member that was a holder in an earlier layout.
	ReleaseAtOnce Bug = "release-at-once"
	// ReleaseEarly: a former holder is released at the beginning of a round.
	ReleaseEarly Bug = "release-early"
	// ReleasesInMinority: rounds leave released members out, although a majority may have made them holders again.
	ReleasesInMinority Bug = "releases-in-minority"
	// ReleaseUnaware: a member of another datacentre takes part in a round although the leader has another layout of that datacentre.
	ReleaseUnaware Bug = "release-unaware"
	// PruneBesideLostShare: clock entries are removed although the owners have different shares of ended actors.
	PruneBesideLostShare Bug = "prune-beside-lost-share"
	// NoRemovalCredit: writes do not pay for the removal of keys.
	NoRemovalCredit Bug = "no-removal-credit"
	// ChangesUntracked: a confirmation stays valid when its key changes.
	ChangesUntracked Bug = "changes-untracked"
	// OldMessages: messages are accepted at any age.
	OldMessages Bug = "old-messages"
	// ContinueEpoch: a new start continues the epochs on its disk.
	ContinueEpoch Bug = "continue-epoch"
	// PruneKeepsActor: a record that loses its own clock entry keeps its actor.
	PruneKeepsActor Bug = "prune-keeps-actor"
	// NoopAtOnce: an apply that changes nothing is acknowledged before the stored state is
	// durable.
	NoopAtOnce Bug = "noop-at-once"
	// ContextNotJoined: a write removes the versions that its context covers, but does not add
	// the context to the clock.
	ContextNotJoined Bug = "context-not-joined"
	// OverwriteOwnDot: the context that an overwrite returns covers only its own dot.
	OverwriteOwnDot Bug = "overwrite-own-dot"
	// ReadUndurable: a read returns versions that are not durable.
	ReadUndurable Bug = "read-undurable"
	// ForwardTwice: a forwarded write is executed each time that it arrives.
	ForwardTwice Bug = "forward-twice"
	// PullFromOne: a new owner copies from one old owner, whatever W is.
	PullFromOne Bug = "pull-from-one"
	// IgnoreStamp: requests with an older stamp are served.
	IgnoreStamp Bug = "ignore-stamp"
	// RetireAtOnce: writes leave the old layout before its owners have confirmed that they
	// refuse reads.
	RetireAtOnce Bug = "retire-at-once"
	// RetireBesideNewDisk: writes leave the old layout while its owners could answer a read together with a new disk.
	RetireBesideNewDisk Bug = "retire-beside-new-disk"
	// SyncedByNumber: copies count for every layout with the same number.
	SyncedByNumber Bug = "synced-by-number"
	// SkipDeadOwner: a layout change ends without a dead member that owns or gains a moving partition.
	SkipDeadOwner Bug = "skip-dead-owner"
	// SkipAtNewQuorums: a change of R or W ends without a dead member, because no partition gets other owners.
	SkipAtNewQuorums Bug = "skip-at-new-quorums"
	// SkipBesideLostCopy: a layout change ends without a dead bystander although a moving partition has lost a copy.
	SkipBesideLostCopy Bug = "skip-beside-lost-copy"
	// MoveToDeadVoters: a layout change ends although half of the next layout's members are dead.
	MoveToDeadVoters Bug = "move-to-dead-voters"
	// ReplaceRefill: a node that takes a partition from an unfilled owner does not wait for the hints of dead members.
	ReplaceRefill Bug = "replace-refill"
	// HintToFormerOwner: a hint waits for its owner although that node has lost the partition.
	HintToFormerOwner Bug = "hint-to-former-owner"
	// PlanAlone: a node uses the layout that it has planned without a decision.
	PlanAlone Bug = "plan-alone"
	// PlanBehind: a node plans from a layout although it knows that reads have moved to a later one.
	PlanBehind Bug = "plan-behind"
	// MoveReplacedPlan: reads move to a layout although the voters have allowed a later plan.
	MoveReplacedPlan Bug = "move-replaced-plan"
	// ServeOldDisk: a disk is served whatever the age of its disk stamp.
	ServeOldDisk Bug = "serve-old-disk"
	// ServeBeforeConfirmation: a node with an old disk stamp serves before its peers have
	// confirmed that the disk is current.
	ServeBeforeConfirmation Bug = "serve-before-confirmation"
	// TrustClock: a disk that is current by the node's own clock is served without asking
	// peers.
	TrustClock Bug = "trust-clock"
	// DropNewWrites: a node that sets an old disk aside loses what it has written since its
	// start.
	DropNewWrites Bug = "drop-new-writes"
	// CarryOwnVersions: a node that sets an old disk aside keeps its own versions of a key, with a clock that also covers what
	// the other versions have replaced.
	CarryOwnVersions Bug = "carry-own-versions"
	// OverwriteProof: a disk that only other old copies have confirmed loses the stamp that proves its age.
	OverwriteProof Bug = "overwrite-proof"
	// TrustUnverified: a disk that half of the members have confirmed sends data to all members.
	TrustUnverified Bug = "trust-unverified"
	// EmptyWitness: the confirmation of an empty disk verifies an old copy.
	EmptyWitness Bug = "empty-witness"
	// RefillFromUnverified: a node that has set an old copy aside takes data from other old copies.
	RefillFromUnverified Bug = "refill-from-unverified"
	// ReapUnverified: a node takes part in removal rounds while its peers get no new stamps of its disk.
	ReapUnverified Bug = "reap-unverified"
	// CarryFormerHolder: a node that sets an old disk aside keeps its latest writes, although rounds may have left it out.
	CarryFormerHolder Bug = "carry-former-holder"
	// StoreAnywhere: a node stores keys of partitions that it does not hold.
	StoreAnywhere Bug = "store-anywhere"
	// IgnoreBreaker: peers are called while their breakers are open.
	IgnoreBreaker Bug = "ignore-breaker"
	// NeverClose: an open breaker never closes, whatever its probes return.
	NeverClose Bug = "never-close"
	// AcceptRemoved: messages and records of removed disks are accepted.
	AcceptRemoved Bug = "accept-removed"
	// KeepEarlierVoter: a removed node stays a voter with an earlier disk.
	KeepEarlierVoter Bug = "keep-earlier-voter"
	// TrustAnySeed: a new disk is never provisional.
	TrustAnySeed Bug = "trust-any-seed"
	// ForgetSources: a provisional disk does not store its sources.
	ForgetSources Bug = "forget-sources"
	// ProvisionalVouch: provisional voters count when a node vouches for a new disk.
	ProvisionalVouch Bug = "provisional-vouch"
	// AcceptRemovedSource: members merge the gossip of a disk that has copied from a removed disk.
	AcceptRemovedSource Bug = "accept-removed-source"
	// IgnoreOlderRemoval: a removed node ignores its removal if it has made more decisions than the cluster.
	IgnoreOlderRemoval Bug = "ignore-older-removal"
	// SetAsideKnownDisk: a provisional disk is set aside even if its source is removed later.
	SetAsideKnownDisk Bug = "set-aside-known-disk"
	// SalvageOldOwners: after an accepted loss, guarded keys are copied only from their old owners.
	SalvageOldOwners Bug = "salvage-old-owners"
	// MemoryWaits: an in-memory cluster that has lost all voters waits for an operator.
	MemoryWaits Bug = "memory-waits"
	// RecoverWithoutSeeds: an in-memory cluster accepts the loss of all voters although a seed is silent.
	RecoverWithoutSeeds Bug = "recover-without-seeds"
	// RecoverWithDisks: nodes with disks accept the loss of all voters without an operator.
	RecoverWithDisks Bug = "recover-with-disks"
	// ReadyWithoutGuarded: the readiness probe passes before a new disk has its guarded keys.
	ReadyWithoutGuarded Bug = "ready-without-guarded"
	// AdmitOwnDisk: new disks vote without an operator if all known voters have lost their disks.
	AdmitOwnDisk Bug = "admit-own-disk"
	// AdmitOnlyStable: the voters admit no disk during a layout change.
	AdmitOnlyStable Bug = "admit-only-stable"
	// MixLines: nodes take all decisions with higher numbers, whatever they descend from.
	MixLines Bug = "mix-lines"
	// KeepEarlierDisk: a node that has missed a removal keeps its record of another disk of the removed node.
	KeepEarlierDisk Bug = "keep-earlier-disk"
	// AcceptEarlierDisk: a node takes the record of a removed node from a sender that has missed the removal.
	AcceptEarlierDisk Bug = "accept-earlier-disk"
	// KeepRemovedDisk: a node goes on with a disk that was removed.
	KeepRemovedDisk Bug = "keep-removed-disk"
	// DecideAlone: a decision needs no majority.
	DecideAlone Bug = "decide-alone"
	// WarnAtLastCopy: a removal is refused only if all copies of a partition are lost.
	WarnAtLastCopy Bug = "warn-at-last-copy"
	// CancelMoved: a layout change is cancelled although its owners answer reads.
	CancelMoved Bug = "cancel-moved"
	// StayWithoutCopy: when N changes, the owners that stay do not copy what they have missed.
	StayWithoutCopy Bug = "stay-without-copy"
	// ServeForming: a new cluster serves requests before all its first members have joined.
	ServeForming Bug = "serve-forming"
	// LeaveFounder: a member of a new cluster joins another one when its founder is silent.
	LeaveFounder Bug = "leave-founder"
	// DropWithoutMark: a copy whose data was dropped looks like an empty value.
	DropWithoutMark Bug = "drop-without-mark"
	// DropAtEnd: data is dropped as soon as the node's own clock says so.
	DropAtEnd Bug = "drop-at-end"
	// KeepEndedSiblings: siblings that have expired count against limits and are not replaced.
	KeepEndedSiblings Bug = "keep-ended-siblings"
	// RemoveEndedHints: a hint is removed when its value has expired.
	RemoveEndedHints Bug = "remove-ended-hints"
	// OverwriteUnread: an overwrite with an expiry covers only what its coordinator stores.
	OverwriteUnread Bug = "overwrite-unread"
	// ForgetByOneClock: members confirm that a key has expired whatever their clocks say.
	ForgetByOneClock Bug = "forget-by-one-clock"
	// TrustWrongClock: a node with a wrong clock accepts values with an expiry.
	TrustWrongClock Bug = "trust-wrong-clock"
	// TrustUncomparedClock: a node acts on expiries before it has compared its clock.
	TrustUncomparedClock Bug = "trust-uncompared-clock"
	// ChangeByWrongClock: a node with a wrong clock changes counters, sets and maps that have an expiry.
	ChangeByWrongClock Bug = "change-by-wrong-clock"
	// ReadByWrongClock: a node with a wrong clock decides by it whether a value has expired.
	ReadByWrongClock Bug = "read-by-wrong-clock"
	// TieAllowsShortTTL: while half of the clocks differ from the others, a node accepts a TTL below the difference.
	TieAllowsShortTTL Bug = "tie-allows-short-ttl"
	// TieDecidesExpiry: such a node serves a key that has expired for only one half.
	TieDecidesExpiry Bug = "tie-decides-expiry"
	// TrustTiedClock: such a node takes its clock for right, and destroys expired data by it.
	TrustTiedClock Bug = "trust-tied-clock"
	// ChangeDropsTTL: a change of a counter, set or map ignores its TTL.
	ChangeDropsTTL Bug = "change-drops-ttl"
	// EndWritesAgain: a change of the expiry writes the whole content again.
	EndWritesAgain Bug = "end-writes-again"
	// OneLife: a change of a missing key begins no new life.
	OneLife Bug = "one-life"
	// ReplaceEnds: a put or delete replaces the expiries that it has seen.
	ReplaceEnds Bug = "replace-ends"
	// ReplaceHidden: a change of an expired counter, set or map replaces its content.
	ReplaceHidden Bug = "replace-hidden"
	// DropHidden: a node drops expired members, fields and shares as it does values.
	DropHidden Bug = "drop-hidden"
	// RemovalSkipsHidden: a removal writes nothing if the key has expired.
	RemovalSkipsHidden Bug = "removal-skips-hidden"
	// VoidOtherLives: a share cancels the earlier shares of its actor in other lives.
	VoidOtherLives Bug = "void-other-lives"
	// ShareChangesLife: a node has one share for all lives.
	ShareChangesLife Bug = "share-changes-life"
	// ContinueOlderShare: an actor continues a share although it has begun a later one.
	ContinueOlderShare Bug = "continue-older-share"
	// EvictOldest: a key keeps only its newest hidden lives.
	EvictOldest Bug = "evict-oldest"
	// EvictDeletes: a hidden share is removed together with the deletes that it records.
	EvictDeletes Bug = "evict-deletes"
	// LivesExpireAlone: overlapping lives keep their own expiries.
	LivesExpireAlone Bug = "lives-expire-alone"
	// JoinOnlyFirst: lives expire together only if they overlap the first one.
	JoinOnlyFirst Bug = "join-only-first"
	// NoLinks: an emptied life no longer extends the others.
	NoLinks Bug = "no-links"
	// YoungerExtendsOlder: a life of a counter also extends an older one.
	YoungerExtendsOlder Bug = "younger-extends-older"
	// JoinPersisted: a life whose TTL was removed takes that of another life.
	JoinPersisted Bug = "join-persisted"
	// JoinEmptied: a life that begins after a delete takes the TTL of the deleted one.
	JoinEmptied Bug = "join-emptied"
	// FreshLifeAlone: such a life does not take the TTL of a concurrent new life either.
	FreshLifeAlone Bug = "fresh-life-alone"
	// BornAfterExpiry: a life that a wrong clock has begun in the future counts as younger than the lives after its expiry.
	BornAfterExpiry Bug = "born-after-expiry"
	// IgnoreBirths: a node shows a life that had expired when the next one began.
	IgnoreBirths Bug = "ignore-births"
	// RemoveLivesUncompared: each holder confirms hidden lives, whatever it stores.
	RemoveLivesUncompared Bug = "remove-lives-uncompared"
	// RemoveEndedAtOnce: a put removes each sibling that has expired as far as its node knows.
	RemoveEndedAtOnce Bug = "remove-ended-at-once"
	// AgreeWithoutDead: members that are dead do not count when the members agree on a format.
	AgreeWithoutDead Bug = "agree-without-dead"
	// AgreeWhileDown: the trial period of an upgrade ends although a member is down.
	AgreeWhileDown Bug = "agree-while-down"
	// ServeOlder: members whose programs are too old for the cluster are served.
	ServeOlder Bug = "serve-older"
	// ReduceAtOnce: a request with enough votes for a reduced quorum does not wait for other nodes.
	ReduceAtOnce Bug = "reduce-at-once"
	// NoMarkers: owners that have missed a write get no markers.
	NoMarkers Bug = "no-markers"
	// IgnoreSeen: a read answers with what its quorum has, whatever its client has seen.
	IgnoreSeen Bug = "ignore-seen"
	// SeekForgotten: a read does not end without what its client has seen, even if no member has it.
	SeekForgotten Bug = "seek-forgotten"
	// HintsLast: a read does not ask for replicas again after it has asked for hints.
	HintsLast Bug = "hints-last"
	// SearchOnce: a read asks the members only once for what its client has seen.
	SearchOnce Bug = "search-once"
	// ChangeUnseen: a change of a counter, set or map does not wait for what its client has seen.
	ChangeUnseen Bug = "change-unseen"
	// RelayAtOnce: a write from another datacentre is acknowledged when its receiver has it.
	RelayAtOnce Bug = "relay-at-once"
	// BarrierTrustsMarkers: a barrier waits for the markers of the other datacentre, and compares nothing with it.
	BarrierTrustsMarkers Bug = "barrier-trusts-markers"
	// BarrierPairsOwners: only as many owners compare across the link as the other datacentre has.
	BarrierPairsOwners Bug = "barrier-pairs-owners"
	// CountPartialExchange: a comparison counts for a barrier, although a full owner has skipped keys.
	CountPartialExchange Bug = "count-partial-exchange"
	// BarrierSkipsHints: a barrier does not wait for hints.
	BarrierSkipsHints Bug = "barrier-skips-hints"
	// BarrierSkipsSpread: the owners in the target of a barrier do not compare with each other.
	BarrierSkipsSpread Bug = "barrier-skips-spread"
	// BarrierSkipsSync: a barrier does not wait until the compared data is durable.
	BarrierSkipsSync Bug = "barrier-skips-sync"
	// DrainSkipsDead: the barrier of a drain skips dead nodes.
	DrainSkipsDead Bug = "drain-skips-dead"
	// DrainServes: a datacentre that drains accepts new requests.
	DrainServes Bug = "drain-serves"
	// DrainSkipsRequests: a drain does not wait for the requests that have begun.
	DrainSkipsRequests Bug = "drain-skips-requests"
	// DrainOutlivesRestart: a datacentre counts as drained, although a node has restarted since the barrier.
	DrainOutlivesRestart Bug = "drain-outlives-restart"
	// VoteByOlderLayout: a vote from another datacentre counts, although its layout has changed.
	VoteByOlderLayout Bug = "vote-by-older-layout"
	// ServeWithoutSites: a new node serves before it knows the layouts of the other datacentres.
	ServeWithoutSites Bug = "serve-without-sites"
	// FirstGuardOnDemand: a cluster with three datacentres has no guard until a request needs one.
	FirstGuardOnDemand Bug = "first-guard-on-demand"
	// MoveByMistake: a node that starts with another name of its datacentre gives its partitions away.
	MoveByMistake Bug = "move-by-mistake"
	// LeaveFilling: a datacentre changes its layout while another one copies its first data from it.
	LeaveFilling Bug = "leave-filling"
	// CountAllSites: members of all datacentres must confirm a disk.
	CountAllSites Bug = "count-all-sites"
	// MixDecisions: votes carry the decisions of one datacentre into another one.
	MixDecisions Bug = "mix-decisions"
	// RemoveKnownDisks: the removal of a datacentre concerns only those of its disks that the others know.
	RemoveKnownDisks Bug = "remove-known-disks"
	// ReuseSites: a datacentre that is added again has the same ID as before its removal.
	ReuseSites Bug = "reuse-sites"
	// RemovalsEnd: what a datacentre has removed returns when the datacentre is removed itself.
	RemovalsEnd Bug = "removals-end"
	// ServeStrangers: after the removal of a datacentre, shards serve nodes that are no members.
	ServeStrangers Bug = "serve-strangers"
	// BeginLate: a write begins after the time that its sender has named.
	BeginLate Bug = "begin-late"
	// IgnoreStandstill: a node that stood still executes the writes that were waiting.
	IgnoreStandstill Bug = "ignore-standstill"
	// RepeatReplaced: a repeated write is executed again if its version was replaced.
	RepeatReplaced Bug = "repeat-replaced"
	// RepeatWithoutDot: the context of a repeated write does not cover its version if that was replaced.
	RepeatWithoutDot Bug = "repeat-without-dot"
	// RepeatUnasked: the coordinator of a repeated write does not ask the other owners for it.
	RepeatUnasked Bug = "repeat-unasked"
	// OverwriteOwnCopy: an overwrite replaces only what its coordinator has.
	OverwriteOwnCopy Bug = "overwrite-own-copy"
	// OverwriteReplaced: an overwrite gets a second version although its first one was replaced.
	OverwriteReplaced Bug = "overwrite-replaced"
	// ShowFirstVersion: a get does not wait for the second version of an overwrite.
	ShowFirstVersion Bug = "show-first-version"
	// RefuseForeignResult: the result of a forwarded write counts as refused if it has an unknown layout of another datacentre.
	RefuseForeignResult Bug = "refuse-foreign-result"
	// ForgetCounts: a delete or put of a counter does not keep which amounts it has replaced.
	ForgetCounts Bug = "forget-counts"
	// CountAgain: another owner gets an increment that the first one may have executed.
	CountAgain Bug = "count-again"
	// AnyOwnerDecides: each owner tests the conditions of its own clients.
	AnyOwnerDecides Bug = "any-owner-decides"
	// PassBusyOwner: the next owner tests a condition if the first one is overloaded.
	PassBusyOwner Bug = "pass-busy-owner"
	// CompareOnlyRead: a transaction sees what its quorum read has found, without the writes that have come since.
	CompareOnlyRead Bug = "compare-only-read"
	// IgnoreExpected: the writes of a script are executed although the key has changed since the script read it.
	IgnoreExpected Bug = "ignore-expected"
	// ExpireBetweenSteps: a key can expire between two steps of a transaction.
	ExpireBetweenSteps Bug = "expire-between-steps"
	// SkipUnforeseen: a transaction skips a step that fails, although its sender takes the step for executed.
	SkipUnforeseen Bug = "skip-unforeseen"
	// ContinueShare: after a restart a node goes on counting from what its disk has.
	ContinueShare Bug = "continue-share"
	// AbsorbEach: a share absorbs each amount whose clock entry is removed, although a later share may still carry it.
	AbsorbEach Bug = "absorb-each"
	// AbsorbUnordered: a share absorbs amounts of unknown order one by one.
	AbsorbUnordered Bug = "absorb-unordered"
	// CountAbsorbedTwice: an amount counts in a share that has absorbed it, and again in one that carries it.
	CountAbsorbedTwice Bug = "count-absorbed-twice"
	// OrderEarly: a share stores the order of its amounts before all members can read it.
	OrderEarly Bug = "order-early"
	// LimitUsedEntries: the limit of a set's clock counts the entries that its members need.
	LimitUsedEntries Bug = "limit-used-entries"
	// LimitRemovals: the limit of a set's clock refuses the removal of a member.
	LimitRemovals Bug = "limit-removals"
	// DeleteHalf: a delete of a set or map removes half of it.
	DeleteHalf Bug = "delete-half"
	// DropHiddenType: a change of a key that has two types removes the hidden one.
	DropHiddenType Bug = "drop-hidden-type"
	// CarryOldAmounts: a node keeps a counter from an old disk, although its share carries what an earlier start has counted.
	CarryOldAmounts Bug = "carry-old-amounts"
	// TrimOthers: a node removes what remains of other nodes' shares in the removed fields of a map.
	TrimOthers Bug = "trim-others"
	// TrimVolatile: a node removes what remains of its shares before their removal is on its disk.
	TrimVolatile Bug = "trim-volatile"
	// JoinFilled: a disk that joins a cluster counts as filled.
	JoinFilled Bug = "join-filled"
	// DiscardFilled: a partition stays filled although the node has discarded damaged records of it.
	DiscardFilled Bug = "discard-filled"
	// DiscardKeepsVote: a disk keeps its vote although the node has discarded damaged records of guarded keys.
	DiscardKeepsVote Bug = "discard-keeps-vote"
	// RemoveKeptEarly: a node removes its kept records after the refill, whatever it has copied.
	RemoveKeptEarly Bug = "remove-kept-early"
	// ForgetKeptTombstone: a node that is not filled removes a kept tombstone that it could not copy again.
	ForgetKeptTombstone Bug = "forget-kept-tombstone"
	// SearchBesideKept: a read takes what its client has seen for removed, although a member may keep it.
	SearchBesideKept Bug = "search-beside-kept"
	// FillBesideKept: a partition becomes filled from too few filled owners although an owner keeps further records of it.
	FillBesideKept Bug = "fill-beside-kept"
	// ReapBesideKept: a node confirms tombstones of a partition of which it keeps discarded records.
	ReapBesideKept Bug = "reap-beside-kept"
	// StopWithKept: a node that keeps discarded records may stop or leave.
	StopWithKept Bug = "stop-with-kept"
	// CountUnfilled: the answer of an owner that is not filled counts for a read like any other.
	CountUnfilled Bug = "count-unfilled"
	// CompareUnfilled: an overwrite is complete when owners that are not filled have answered.
	CompareUnfilled Bug = "compare-unfilled"
	// UnfilledSource: an owner that is not filled counts as one of the N-W+1 sources of a pull.
	UnfilledSource Bug = "unfilled-source"
	// SkipUnfilled: a pull without enough filled sources leaves out the other owners.
	SkipUnfilled Bug = "skip-unfilled"
	// SkipOtherSite: a pull without enough filled sources leaves out the other datacentres.
	SkipOtherSite Bug = "skip-other-site"
	// ReadEmptySite: a sloppy read that no filled owner has answered does not ask another datacentre.
	ReadEmptySite Bug = "read-empty-site"
	// SkipNextOwners: a new disk without enough filled sources leaves out the owners in the next layout.
	SkipNextOwners Bug = "skip-next-owners"
	// FillUnadmitted: a refill without enough filled sources ends before the voters have admitted the disk.
	FillUnadmitted Bug = "fill-unadmitted"
	// WriteWithoutVoters: a new disk coordinates strict writes although no voter can confirm its layout.
	WriteWithoutVoters Bug = "write-without-voters"
	// SkipHints: a pull leaves out the hints of the members.
	SkipHints Bug = "skip-hints"
	// SkipDeadHints: a new disk does not wait for the hints of members that are dead.
	SkipDeadHints Bug = "skip-dead-hints"
	// PullBesideOldVote: a new disk copies while a request may still count the vote of the old one.
	PullBesideOldVote Bug = "pull-beside-old-vote"
	// CursorAhead: the cursor of a pull is stored for a chunk that is not.
	CursorAhead Bug = "cursor-ahead"
	// DigestUnchecked: an owner answers that it has the same set as the coordinator of a read, whatever it has.
	DigestUnchecked Bug = "digest-unchecked"
	// IngestOverLocal: an ingest replaces the records that the node has.
	IngestOverLocal Bug = "ingest-over-local"
	// CursorBeforeIngest: a pull goes on before its ingest is durable.
	CursorBeforeIngest Bug = "cursor-before-ingest"
	// TreeBeforeIngest: a hash tree is saved with the keys of an ingest that is not durable.
	TreeBeforeIngest Bug = "tree-before-ingest"
	// OldSlice: a slice is stored although its first chunk is older than a message may be.
	OldSlice Bug = "old-slice"
	// SliceAckEarly: an owner acknowledges the slice of a restore before its ingest is durable.
	SliceAckEarly Bug = "slice-ack-early"
	// MintSliceAgain: the keys of a slice that has failed get new versions.
	MintSliceAgain Bug = "mint-slice-again"
	// SliceOldLayout: an owner stores the slice of a restore although its layouts have changed since the slice arrived.
	SliceOldLayout Bug = "slice-old-layout"
	// ReapUnfilled: an owner that is not filled confirms the removal of a tombstone.
	ReapUnfilled Bug = "reap-unfilled"
	// StopBesideUnfilled: a node may stop although another owner is not filled.
	StopBesideUnfilled Bug = "stop-beside-unfilled"
	// StopUncompared: a node may stop before it has compared its partitions after another member's disk was lost.
	StopUncompared Bug = "stop-uncompared"
	// RemoveBesideUnfilled: a removal counts an owner that is not filled as a copy.
	RemoveBesideUnfilled Bug = "remove-beside-unfilled"
	// LeaveBesideUnfilled: a node gives its partitions away while another member is not filled.
	LeaveBesideUnfilled Bug = "leave-beside-unfilled"
	// ShrinkWithoutCopy: owners that stay copy nothing although fewer of them may miss a write.
	ShrinkWithoutCopy Bug = "shrink-without-copy"
	// GuardedVolatilePromise: an owner answers before its promise is durable.
	GuardedVolatilePromise Bug = "guarded-volatile-promise"
	// GuardedVolatileValue: an owner answers before the state that it has accepted is durable.
	GuardedVolatileValue Bug = "guarded-volatile-value"
	// GuardedSameBallot: an owner promises a ballot again, for example to a proposer that has restarted.
	GuardedSameBallot Bug = "guarded-same-ballot"
	// GuardedOneGroup: a round needs a majority in the older live group only.
	GuardedOneGroup Bug = "guarded-one-group"
	// GuardedOldRounds: an owner votes in rounds by older guards.
	GuardedOldRounds Bug = "guarded-old-rounds"
	// GuardedLowBallot: the ballots of a newer guard need not be higher than those of older ones.
	GuardedLowBallot Bug = "guarded-low-ballot"
	// GuardedNoCopy: the next group decides alone before its new owners have copied.
	GuardedNoCopy Bug = "guarded-no-copy"
	// GuardedOneSource: a new owner copies from one old owner.
	GuardedOneSource Bug = "guarded-one-source"
	// GuardedCopyRefused: a new owner does not store a copy below its promise.
	GuardedCopyRefused Bug = "guarded-copy-refused"
	// GuardedStayUncopied: an owner that stays among fewer owners copies nothing.
	GuardedStayUncopied Bug = "guarded-stay-uncopied"
	// GuardedOldRecords: a new owner uses the records from an earlier time as owner.
	GuardedOldRecords Bug = "guarded-old-records"
	// GuardedWipedDisk: a node with an empty disk votes in place of its earlier one.
	GuardedWipedDisk Bug = "guarded-wiped-disk"
	// GuardedOldDisk: an old copy of a disk keeps its vote.
	GuardedOldDisk Bug = "guarded-old-disk"
	// GuardedYoungDisk: a disk votes although a peer remembers a vote that it lacks.
	GuardedYoungDisk Bug = "guarded-young-disk"
	// GuardedVoteEarly: a restarted owner votes when half of the members have answered.
	GuardedVoteEarly Bug = "guarded-vote-early"
	// GuardedWallTTL: a value with a TTL expires by the proposer's wall clock.
	GuardedWallTTL Bug = "guarded-wall-ttl"
	// GuardedOneAge: a value expires when one owner reports its age.
	GuardedOneAge Bug = "guarded-one-age"
	// GuardedExpiryOverwrites: a change of the expiry writes the value that it has read, although another write has come between.
	GuardedExpiryOverwrites Bug = "guarded-expiry-overwrites"
	// GuardedAgeAnew: the age of a value begins again when an owner accepts it again.
	GuardedAgeAnew Bug = "guarded-age-anew"
	// GuardedLateWrite: a write that was delayed in the network gets its time anew.
	GuardedLateWrite Bug = "guarded-late-write"
	// GuardedAnswerEarly: a client gets an error while another node may still begin its write.
	GuardedAnswerEarly Bug = "guarded-answer-early"
	// GuardedForgetPromise: a proposer forgets the higher promise of an owner if it has won with the others.
	GuardedForgetPromise Bug = "guarded-forget-promise"
	// GuardedErasePromise: an owner forgets its promise with the record.
	GuardedErasePromise Bug = "guarded-erase-promise"
	// GuardedEraseEarly: owners erase a record when a majority has the empty state.
	GuardedEraseEarly Bug = "guarded-erase-early"
	// GuardedRepeat: a repeated write of a guarded key is executed again.
	GuardedRepeat Bug = "guarded-repeat"
	// GuardedLossUnstored: the outcome of a failed condition is not stored.
	GuardedLossUnstored Bug = "guarded-loss-unstored"
	// GuardedReadUndecided: a read answers with the newest state although no majority has it.
	GuardedReadUndecided Bug = "guarded-read-undecided"
	// GuardedListUndecided: a list shows or omits a key by its newest state, although no majority has decided that.
	GuardedListUndecided Bug = "guarded-list-undecided"
	// GuardedListVolatile: an owner shows a list states that are not durable.
	GuardedListVolatile Bug = "guarded-list-volatile"
	// GuardedCopyDecides: the copy of an undecided state counts as a vote for it.
	GuardedCopyDecides Bug = "guarded-copy-decides"
	// GuardedEndUnstored: a read shows a value as expired without deciding that.
	GuardedEndUnstored Bug = "guarded-end-unstored"
	// RangeWithoutTombstones: owners leave deleted rows out of a range.
	RangeWithoutTombstones Bug = "range-without-tombstones"
	// LargeRowAsKey: handoff copies a large row by its bytes, which makes it an ordinary key.
	LargeRowAsKey Bug = "large-row-as-key"
	// RangeWithoutHints: the index of rows lacks the hints.
	RangeWithoutHints Bug = "range-without-hints"
	// CollectionsEarlierRow: of the last rows that two owners have of a collection, a list takes the earlier one.
	CollectionsEarlierRow Bug = "collections-earlier-row"
	// CollectionsWithoutTombstones: an owner leaves a collection out of a list if its last row is deleted.
	CollectionsWithoutTombstones Bug = "collections-without-tombstones"
	// CollectionsWithoutIndex: a node lists collections while it builds the index of its rows.
	CollectionsWithoutIndex Bug = "collections-without-index"
	// CollectionsEarly: a node asks for collections before all members know that question.
	CollectionsEarly Bug = "collections-early"
	// CarryWithoutIndex: the hints from a disk that was set aside are in no index of rows.
	CarryWithoutIndex Bug = "carry-without-index"
	// DiscardKeepsIndex: a node goes on with an index of rows of which it has discarded a part.
	DiscardKeepsIndex Bug = "discard-keeps-index"
	// WatchBelowFloor: a watcher continues although it has missed a delete whose tombstone is removed.
	WatchBelowFloor Bug = "watch-below-floor"
	// WatchAnyRun: a watcher continues at a number that its source has lost and used again.
	WatchAnyRun Bug = "watch-any-run"
	// WatchAfterLoss: a watcher continues although rows were copied, moved away or lost.
	WatchAfterLoss Bug = "watch-after-loss"
	// KeepOtherSources: a cursor does not note an event that its standbys may never get.
	KeepOtherSources Bug = "keep-other-sources"
	// StandbySkipsChange: a comparison moves a standby past a change that the watcher does not have.
	StandbySkipsChange Bug = "standby-skips-change"
	// StandbyTrustsSource: a comparison takes a row of the source for that of the watcher, which has not got it yet.
	StandbyTrustsSource Bug = "standby-trusts-source"
	// StandbyNotReady: a watcher continues at a standby whose differences its cursor does not name.
	StandbyNotReady Bug = "standby-not-ready"
	// StandbyGoesBack: a watcher continues at a standby that has lost changes on which a comparison has relied.
	StandbyGoesBack Bug = "standby-goes-back"
	// ListFromOneOwner: the first list of a strict watch has only what its source has.
	ListFromOneOwner Bug = "list-from-one-owner"
	// PrefixLogOverflows: the log of a prefix counts as complete after it has dropped a change.
	PrefixLogOverflows Bug = "prefix-log-overflows"
	// NoInterimCursor: a watcher gets rows before a cursor that names them.
	NoInterimCursor Bug = "no-interim-cursor"
	// OlderStatesAtOnce: a standby that takes over sends the rows that differ in the same step as the cursor that names them.
	OlderStatesAtOnce Bug = "older-states-at-once"
	// ResumeTrustsCursor: a watcher that keeps only current cursors counts as having got nothing after its latest one.
	ResumeTrustsCursor Bug = "resume-trusts-cursor"
	// UnknownStandby: such a watcher gets a standby that its latest cursor does not have.
	UnknownStandby Bug = "unknown-standby"
	// ChangeMeansNewer: a row that has changed at a standby is no difference, although its state may be older than the watcher's.
	ChangeMeansNewer Bug = "change-means-newer"
	// DeletesLookAlike: a comparison takes a deleted row and a missing one for the same.
	DeletesLookAlike Bug = "deletes-look-alike"
	// CompareWithoutEnds: an owner counts as equal to a source although it has dropped more data.
	CompareWithoutEnds Bug = "compare-without-ends"
	// MissingOutlivesIngest: a replica remembers a key as missing although it has ingested its record.
	MissingOutlivesIngest Bug = "missing-outlives-ingest"
	// DifferenceUnchecked: an owner stores the difference of a write without comparing the digest of the result.
	DifferenceUnchecked Bug = "difference-unchecked"
	// SummaryUnchecked: an owner merges the summary of a large key without comparing the sum of its versions.
	SummaryUnchecked Bug = "large-summary-unchecked"
	// ExcerptWithoutExpiry: the excerpt of a large key lacks its expiry versions.
	ExcerptWithoutExpiry Bug = "large-excerpt-without-expiry"
	// ExcerptsUnchecked: a get shows the merge of excerpts although it has lost the sample of a life.
	ExcerptsUnchecked Bug = "large-excerpts-unchecked"
	// SkipByOwnCopy: a write with IfExists is skipped if the coordinator's own replica lacks the key.
	SkipByOwnCopy Bug = "skip-by-own-copy"
	// TrustUnconfirmed: a write that has nothing to do is answered, although fewer than W nodes store what it has found.
	TrustUnconfirmed Bug = "trust-unconfirmed"
	// DifferenceWithoutDigest: the change of a large key is sent without the digest of the whole set.
	DifferenceWithoutDigest Bug = "difference-without-digest"
	// SkipRepeated: a repeated write with IfExists is skipped, although its first execution may have deleted the key.
	SkipRepeated Bug = "skip-repeated"
	// CombineAnySign: increments and decrements are combined, so that their sum hides an overflow.
	CombineAnySign Bug = "combine-any-sign"
	// CombineAnyContext: an increment is combined with others although this node lacks what its client has seen.
	CombineAnyContext Bug = "combine-any-context"
	// ExecuteWhileStopping: a stopping node begins the writes that peers forward to it.
	ExecuteWhileStopping Bug = "execute-while-stopping"
	// RefuseWhileFinishing: a stopping first owner sends a write on to the next owner while it still executes others.
	RefuseWhileFinishing Bug = "refuse-while-finishing"
	// StopAtOnce: a node only announces its stop, and does not wait for the forwards of its peers.
	StopAtOnce Bug = "stop-at-once"
	// StopUnfinished: a node announces its stop while it still executes forwarded writes.
	StopUnfinished Bug = "stop-unfinished"
	// StopWithoutLingering: a stopping node does not wait for the forwards that are under way.
	StopWithoutLingering Bug = "stop-without-lingering"
	// MissingWithoutStamp: each missing guarded key has the stamp 0.
	MissingWithoutStamp Bug = "missing-without-stamp"
	// ReadKeysNotHeld: a transaction checks the guarded keys that it has only read, and does not hold them.
	ReadKeysNotHeld Bug = "read-keys-not-held"
	// AbortKeepsStamp: the abort of a transaction leaves the stamp of its last key unchanged.
	AbortKeepsStamp Bug = "abort-keeps-stamp"
	// ReceiptDroppedEarly: a receipt is dropped although a hold may not have ended.
	ReceiptDroppedEarly Bug = "receipt-dropped-early"
	// HeldValueExpires: a guarded value expires while a transaction holds it.
	HeldValueExpires Bug = "held-value-expires"
	// CacheEvictsNewer: an eviction removes whatever version the key has.
	CacheEvictsNewer Bug = "cache-evicts-newer"
	// CacheEvictsHeld: an eviction removes a value that a transaction holds.
	CacheEvictsHeld Bug = "cache-evicts-held"
	// CacheEvictsLocally: an owner evicts a key by removing its own record.
	CacheEvictsLocally Bug = "cache-evicts-locally"
	// CacheKeepsStamp: an eviction leaves the stamp of its key unchanged.
	CacheKeepsStamp Bug = "cache-keeps-stamp"
	// CacheEvictsBehind: an owner that was down evicts before it has caught up.
	CacheEvictsBehind Bug = "cache-evicts-behind"
	// RerunAfterUnknown: a transaction runs again after its commit had an unknown outcome.
	RerunAfterUnknown Bug = "rerun-after-unknown"
	// SharedCommitRerun: after a shared commit with an unknown outcome, the transactions without the last key run again.
	SharedCommitRerun Bug = "shared-commit-rerun"
	// FirstKeysChecked: a large transaction that only reads replies after it has checked its first keys.
	FirstKeysChecked Bug = "first-keys-checked"
	// FailedInstallForgotten: a large transaction drops its receipt if it has ended its last holds.
	FailedInstallForgotten Bug = "failed-install-forgotten"
	// LargeBeforeFormat: a large transaction begins before the members have agreed on its format.
	LargeBeforeFormat Bug = "large-before-format"
	// AbortErased: the record of a missing key is erased while an aborted transaction can still send its commit.
	AbortErased Bug = "abort-erased"
	// CommitAnyTime: a transaction may begin its commit at any time after its reads.
	CommitAnyTime Bug = "commit-any-time"
	// ReceiptUndecided: the sweeper trusts a receipt that only its own node may have accepted.
	ReceiptUndecided Bug = "receipt-undecided"
	// GuardedWrongClock: a proposer with a wrong clock judges whether a value has expired.
	GuardedWrongClock Bug = "guarded-wrong-clock"
)
