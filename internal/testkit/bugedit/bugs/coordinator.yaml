- name: success-below-w
  mistake: A write succeeds with W-1 votes.
  search: {seeds: 20, checkers: [strict quorum], first: [1]}
  edits:
    - in: machine/quorum.Quorum.Count
      after: t :=
      code: if q.Kind == Write { t.Need-- }

- name: count-fallback-twice
  mistake: A fallback votes for two owners.
  search: {seeds: 40, checkers: [durable], first: [2]}
  edits:
    - in: machine/quorum.Quorum.countSpare
      after: lacking :=
      code: n := min(t.Fallbacks, lacking); t.Yes += n; t.Fallbacks += n; t.No = max(0, t.No-n)

- name: reduce-despite-owners
  mistake: A quorum is reduced although owners that the node may not use are running.
  edits:
    - in: machine/coordinator.request.avoidsOwner
      start: return false

- name: earlier-hint-counts
  mistake: The acknowledgement of a hint for one owner counts as a vote for another owner.
  edits:
    - in: machine/coordinator.request.askAsFallback
      skip: r.repeatQuestions

- name: answer-before-repair
  mistake: A blocking read returns when R owners have answered, even if they do not have what it returns.
  search: {seeds: 40, checkers: [blocking reads], first: [1]}
  edits:
    - in: machine/coordinator.request.concludeGet
      after: repairsFirst :=
      code: repairsFirst = false

- name: forward-twice
  mistake: A forwarded write is executed each time that it arrives.
  search: {seeds: 20, checkers: [minted twice], first: [3]}
  edits:
    - in: machine/coordinator.Coordinator.Forward
      after: isAnswered :=
      code: isAnswered = false
    - in: machine/coordinator.Coordinator.Forward
      after: isUnderWay :=
      code: isUnderWay = x.begun && m.Attempt <= x.refused

- name: store-anywhere
  mistake: A node stores keys of partitions that it does not hold.
  edits:
    - in: machine/coordinator.Coordinator.holds
      start: return true
    - in: machine/node.Shard.mayStore
      start: return true

- name: ignore-breaker
  mistake: Peers are called while their breakers are open.
  search: {seeds: 5, checkers: [breaker]}
  edits:
    - in: machine/peercall.Caller.Open
      start: return false

- name: overwrite-unread
  mistake: An overwrite replaces only what its coordinator has.
  edits:
    - in: machine/coordinator.request.mustRead
      start: if r.Op == clientop.OpPut && !r.Options.Previous { return false }

- name: overwrite-needs-r
  mistake: An overwrite fails without a read quorum, although it reaches W nodes.
  edits:
    - in: machine/coordinator.request.mayReduceRead
      start: return false

- name: trust-wrong-clock
  mistake: A node with a wrong clock accepts values with an expiry.
  edits:
    - in: machine/coordinator.Coordinator.clockCode
      condition: state == core.ClockWrong
      code: 'false'

- name: trust-uncompared-clock
  mistake: A node acts on expiries before it has compared its clock.
  edits:
    - in: machine/coordinator.Coordinator.clockCode
      after: awaitsComparison :=
      code: awaitsComparison = false
    - in: model/types.writer.spares
      start: return false

- name: read-by-wrong-clock
  mistake: A node with a wrong clock decides by it whether a value has expired.
  edits:
    - in: machine/coordinator.Coordinator.readClockCode
      skip: if unexpiredHere !=

- name: reduce-at-once
  mistake: A request with enough votes for a reduced quorum does not wait for other nodes.
  search: {seeds: 10, checkers: [reduced quorum], first: [5]}
  edits:
    - in: machine/quorum.Quorum.reduce
      condition: q.AwaitsVotes() || q.mayAsk(l)
      code: 'false'

- name: no-markers
  mistake: Owners that have missed a write get no markers.
  edits:
    - in: machine/coordinator.writing.end
      condition: len(missed) == 0
      code: 'true'

- name: ignore-seen
  mistake: A read answers with what its quorum has, whatever its client has seen.
  search: {seeds: 10, checkers: [session], first: [6]}
  edits:
    - in: machine/coordinator.request.lacksSeen
      start: return false

- name: seek-forgotten
  mistake: A read does not end without what its client has seen, even if no member has it.
  edits:
    - in: machine/coordinator.searching.afterQuestion
      condition: s.question >= last
      code: 'false'

- name: hints-last
  mistake: A read does not ask for replicas again after it has asked for hints.
  edits:
    - in: machine/coordinator.lastQuestion
      start: return 0

- name: search-once
  mistake: A read asks the members only once for what its client has seen.
  edits:
    - in: machine/coordinator.lastQuestion
      start: return 1

- name: change-unseen
  mistake: A change of a counter, set or map does not wait for what its client has seen.
  edits:
    - in: machine/coordinator.request.lacksSeen
      after: writeNeedsContent :=
      code: writeNeedsContent = false

- name: relay-at-once
  mistake: A write from another datacentre is acknowledged when its receiver has it.
  edits:
    - in: machine/coordinator.spreading.settle
      before: if s.r.calls.isOpen()
      code: return s.answer(now, out)

- name: vote-by-older-layout
  mistake: A vote from another datacentre counts, although its layout has changed.
  edits:
    - in: machine/coordinator.request.isStaleVote
      start: return false

- name: repeat-unasked
  mistake: The coordinator of a repeated write does not ask the other owners for it.
  edits:
    - in: machine/coordinator.request.route
      condition: r.repeat() != clientop.NoRepeat
      code: 'false'

- name: refuse-foreign-result
  mistake: The result of a forwarded write counts as refused if it has an unknown layout of another datacentre.
  edits:
    - in: machine/coordinator.request.isStaleVote
      skip: if r.calls.policy.executes

- name: count-again
  mistake: Another owner gets an increment that the first one may have executed.
  search: {seeds: 20, checkers: [minted twice], first: [3]}
  edits:
    - in: machine/coordinator.forwarding.counts
      start: return false

- name: any-owner-decides
  mistake: Each owner tests the conditions of its own clients.
  search: {plans: transactions, seeds: 20, checkers: [one winner]}
  edits:
    - in: machine/coordinator.request.earlierOwners
      start: return nil

- name: pass-busy-owner
  mistake: The next owner tests a condition if the first one is overloaded.
  edits:
    - in: machine/coordinator.forwarding.settle
      condition: r.refusals.overloaded
      code: 'false'

- name: search-beside-kept
  mistake: A read takes what its client has seen for removed, although a member may keep it.
  edits:
    - in: machine/coordinator.searching.afterQuestion
      skip: if s.kept

- name: count-unfilled
  mistake: The answer of an owner that is not filled counts for a read like any other.
  search: {plans: swaps, seeds: 40, checkers: [strict quorum], first: [17]}
  edits:
    - in: machine/quorum.Quorum.readSurplus
      start: return 0

- name: read-empty-site
  mistake: A sloppy read that no filled owner has answered does not ask another datacentre.
  edits:
    - in: machine/coordinator.otherDatacentre.awaits
      after: mayAsk :=
      code: mayAsk = false

- name: write-without-voters
  mistake: A new disk coordinates strict writes although no voter can confirm its layout.
  edits:
    - in: machine/coordinator.request.lacksConfirmedOwners
      start: return false

- name: write-with-few-members
  mistake: A new disk without voters acknowledges sloppy writes although it knows fewer than W members.
  edits:
    - in: model/core.View.MayWriteSloppilyUnfilled
      start: return true

- name: pull-beside-old-vote
  mistake: A new disk copies while a request may still count the vote of the old one.
  edits:
    - in: machine/coordinator.Coordinator.MayCountOldVote
      before: return slices.ContainsFunc
      code: return false

- name: mint-slice-again
  mistake: The keys of a slice that has failed get new versions.
  search: {plans: restores, seeds: 40, checkers: [minted twice], first: [3]}
  edits:
    - in: machine/coordinator.writing.localWrite
      skip: if minted :=

- name: keep-other-sources
  mistake: A cursor does not note an event that its standbys may never get.
  edits:
    - in: machine/coordinator.newNextCursor
      skip: s.Differs = union

- name: standby-skips-change
  mistake: A comparison moves a standby past a change that the watcher does not have.
  edits:
    - in: machine/coordinator.standbyCheck.passChanges
      skip: through = min

- name: standby-trusts-source
  mistake: A comparison takes a row of the source for that of the watcher, which has not got it yet.
  edits:
    - in: machine/coordinator.standbyCheck.conclude
      after: delivered :=
      code: delivered = true

- name: standby-not-ready
  mistake: A watcher continues at a standby whose differences its cursor does not name.
  edits:
    - in: machine/coordinator.readySource
      skip: if !s.IsReady()

- name: list-from-one-owner
  mistake: The first list of a strict watch has only what its source has.
  edits:
    - in: machine/coordinator.following.isStrict
      start: return false

- name: no-interim-cursor
  mistake: A watcher gets rows before a cursor that names them.
  edits:
    - in: machine/coordinator.newNextCursor
      skip: c.interim =

- name: resume-trusts-cursor
  mistake: A watcher that keeps only current cursors counts as having got nothing after its latest one.
  edits:
    - in: machine/coordinator.following.begin
      skip: if r.Watch.Resumes

- name: unknown-standby
  mistake: A watcher without progress gets a standby that its latest cursor does not have.
  edits:
    - in: machine/coordinator.nextCursor.beginComparing
      condition: c.watch.OnlyCurrent
      code: 'false'

- name: change-means-newer
  mistake: A row that has changed at a standby is no difference, although its state may be older than the watcher's.
  edits:
    - in: machine/coordinator.standbyCheck.conclude
      after: sendsNoOlder :=
      code: sendsNoOlder = their.Number > s.Number

- name: large-excerpts-unchecked
  mistake: A get shows the merge of excerpts although it has lost the sample of a life.
  edits:
    - in: machine/coordinator.request.mustReadWhole
      condition: r.found.hasDifferentExcerpts()
      code: 'false'
    - in: machine/coordinator.request.mustCompleteDelete
      start: if r.found.partial.excerpts { return false }

- name: skip-by-own-copy
  mistake: A write with IfExists is skipped if the coordinator's own replica lacks the key.
  edits:
    - in: machine/coordinator.request.skipIfMissing
      after: found :=
      code: found = r.found.own

- name: trust-unconfirmed
  mistake: A write that has nothing to do is answered, although fewer than W nodes store what it has found.
  search: {seeds: 40, checkers: [durable], first: [4]}
  edits:
    - in: machine/coordinator.request.isConfirmed
      start: return true

- name: list-counts-fallbacks
  mistake: Fallbacks and owners that are not filled make up the quorum of a list.
  search: {seeds: 40, checkers: [complete list], first: [1]}
  edits:
    - in: machine/coordinator.listing.completeQuorum
      start: l.r.rule.Sloppy = true

- name: list-reads-only-r
  mistake: A list reads R owners, even if W others may have stored a write.
  edits:
    - in: machine/coordinator.listing.enoughOwners
      start: return 1

- name: difference-without-digest
  mistake: The change of a large key is sent without the digest of the whole set.
  search: {seeds: 60, checkers: [durable], first: [29]}
  edits:
    - in: machine/coordinator.request.replicationOf
      after: difference :=
      code: 'if isLarge && !r.standsIn { return replication{set: difference} }'

- name: skip-repeated
  mistake: A repeated write with IfExists is skipped, although its first execution may have deleted the key.
  edits:
    - in: machine/coordinator.request.skipIfMissing
      skip: if r.repeat()

- name: combine-any-sign
  mistake: Increments and decrements are combined, so that their sum hides an overflow.
  edits:
    - in: machine/coordinator.Coordinator.countCombinable
      skip: if overflows
    - in: machine/coordinator.isAlike
      after: sameSign :=
      code: sameSign = true

- name: combine-any-context
  mistake: An increment is combined with others although this node lacks what its client has seen.
  edits:
    - in: machine/coordinator.Coordinator.countCombinable
      skip: if !stored.Clock.Dominates

- name: execute-while-stopping
  mistake: A stopping node begins the writes that peers forward to it.
  edits:
    - in: machine/coordinator.Coordinator.isStopping
      start: return false

- name: refuse-while-finishing
  mistake: A stopping first owner sends a write on to the next owner while it still executes others.
  edits:
    - in: machine/coordinator.Coordinator.postpone
      start: return false

- name: omitted-set-votes
  mistake: A read takes an answer with only the size of a set for an empty one.
  search: {seeds: 40, checkers: [strict quorum], first: [17]}
  edits:
    - in: machine/coordinator.request.mergeAnswer
      skip: if ok && reply.Omitted > 0
