- name: grow-without-copy
  mistake: A new owner reports its partitions as copied without copying them.
  search: {seeds: 40, checkers: [strict quorum], first: [3]}
  edits:
    - in: machine/handoff.puller.wantedPull
      after: nextOwner :=
      code: nextOwner = false

- name: locate-unchecked
  mistake: Anti-entropy takes several differing keys of a cell for one.
  edits:
    - in: machine/antientropy.walk.compareCell
      before: w.spans = append(w.spans, cell)
      code: 'cell = merkle.Span{First: offset, Last: offset}'

- name: repair-one-way
  mistake: Anti-entropy sends what the peer lacks, but does not take what the peer has.
  search: {seeds: 150, checkers: [convergence], first: [1]}
  edits:
    - in: machine/antientropy.AntiEntropy.fetched
      skip: if peerHasMore

- name: hint-without-ack
  mistake: A hint is removed when it is sent.
  search: {seeds: 80, checkers: [hints, lost write, convergence], first: [3, 7]}
  edits:
    - in: machine/handoff.sweeper.sendHint
      after: s.Send(
      code: s.local.RemoveHint(hint.key, hint.owner, hint.set, out)

- name: hints-expire
  mistake: Hints expire like markers.
  search: {seeds: 20, checkers: [hints, lost write], first: [2, 3]}
  edits:
    - in: machine/handoff.sweeper.hasExpired
      start: return true
    - in: machine/replica.Replica.ExpireMarkers
      skip: if !o.Expired
    - in: machine/replica.Replica.ExpireMarkers
      after: o.Since = 0
      code: o.Data = false

- name: pass-to-fewer
  mistake: A node that leaves removes a hint when one other node has taken it.
  edits:
    - in: machine/handoff.router.successorCount
      start: return 1

- name: reap-early
  mistake: A key is removed as soon as the holders have confirmed it.
  search: {seeds: 40, checkers: [resurrection], first: [6]}
  edits:
    - in: machine/removal.Remover.wait
      before: rm.suspend(
      code: r.beginScan(removing); return

- name: reap-without-others
  mistake: The rounds ask only the owners.
  edits:
    - in: machine/removal.Remover.participantsOf
      after: owner :=
      code: if !owner { continue }

- name: reap-without-silent
  mistake: A member that does not answer counts as confirming.
  edits:
    - in: machine/removal.Remover.retry
      before: rm.block(
      code: t.Acked = true; continue
    - in: machine/removal.Remover.beginRound
      condition: rm.sender.IsDown(a.node)
      code: 'false'

- name: reap-volatile
  mistake: Members confirm state that is not durable.
  edits:
    - in: machine/removal.Remover.confirm
      before: return answer
      code: batch = 0

- name: second-round-at-once
  mistake: A round collects the filters without waiting.
  edits:
    - in: machine/removal.Remover.wait
      skip: rm.suspend(

- name: repeat-clears-track
  mistake: A repeated announcement of a round clears the filter of changed keys.
  edits:
    - in: machine/removal.Remover.track
      start: if !m.Collect && k != nil { k.changed.bits = nil }

- name: accept-any-track
  mistake: A round accepts the filter of a track that has begun after the comparison.
  edits:
    - in: machine/removal.round.acceptTrack
      skip: if m.Serial != a.serial

- name: reap-uncompared
  mistake: A round also removes the keys that only its last scan finds.
  edits:
    - in: machine/removal.round.includes
      condition: '!found'
      code: '!found && r.phase != removing'

- name: release-at-once
  mistake: Rounds do not ask a member that was a holder in an earlier layout.
  edits:
    - in: machine/removal.Remover.isReleased
      before: return p.released
      code: return true

- name: release-early
  mistake: A former holder is released at the beginning of a round.
  edits:
    - in: machine/removal.Remover.advance
      before: r.beginScan(comparing)
      code: rm.release(r, out)

- name: releases-in-minority
  mistake: Rounds leave released members out, although a majority may have made them holders again.
  edits:
    - in: machine/removal.Remover.watchMajority
      condition: rm.view.KnowsHolders()
      code: 'true'

- name: release-unaware
  mistake: A member of another datacentre takes part in a round although the leader has another layout of that datacentre.
  edits:
    - in: machine/removal.Remover.holdersOf
      skip: if rm.view.LimitsFallbacks()

- name: prune-beside-lost-share
  mistake: Clock entries are removed although the owners have different shares of ended actors.
  edits:
    - in: machine/removal.appendEntry
      start: return b

- name: prune-beside-removal
  mistake: Clock entries are removed although an owner has not heard that their counts were removed.
  edits:
    - in: model/types.AppendRemovedAmounts
      start: return b

- name: no-removal-credit
  mistake: Writes do not pay for the removal of keys.
  edits:
    - in: machine/removal.budget.hasCredit
      start: return false

- name: changes-untracked
  mistake: A confirmation stays valid when its key changes.
  edits:
    - in: machine/removal.Tracker.Changed
      after: t.earn(
      code: return

- name: pull-from-one
  mistake: A new owner copies from one old owner, whatever W is.
  edits:
    - in: machine/handoff.pull.hasEnoughFilled
      before: return filled
      code: if filled > 0 { return true }

- name: replace-refill
  mistake: A node that takes a partition from an unfilled owner does not wait for the hints of dead members.
  edits:
    - in: machine/handoff.pull.replacesRefill
      start: return false

- name: hint-to-former-owner
  mistake: A hint waits for its owner although that node has lost the partition.
  edits:
    - in: machine/handoff.router.receivers
      after: all :=
      code: all = []id.Node{owner}

- name: reap-unverified
  mistake: A node takes part in removal rounds while its peers get no new stamps of its disk.
  edits:
    - in: machine/removal.Remover.mayRegainVersions
      condition: '!rm.view.MayRemoveTombstones()'
      code: 'false'

- name: stay-without-copy
  mistake: When N changes, the owners that stay do not copy what they have missed.
  edits:
    - in: machine/handoff.puller.mustCatchUp
      start: return false

- name: drop-at-end
  mistake: Data is dropped as soon as the node's own clock says so.
  edits:
    - in: machine/removal.keptFor
      start: return 0

- name: expire-by-former-clock
  mistake: Members go on removing keys by the latest time that their clocks have ever shown.
  edits:
    - in: machine/removal.Remover.expiredBy
      skip: if rm.expired >

- name: trust-median-clock
  mistake: A node destroys expired data by a clock that most others do not share, because it is the median.
  edits:
    - in: model/core.Clock.MayDestroyAt
      start: return c.At(now) == ClockRight

- name: forget-by-one-clock
  mistake: Members confirm that a key has expired whatever their clocks say.
  search: {seeds: 40, checkers: [forgetting], first: [1]}
  edits:
    - in: machine/removal.Remover.expiredBy
      start: return 1<<63 - 1

- name: count-partial-exchange
  mistake: A comparison counts for a barrier, although a full owner has skipped keys.
  edits:
    - in: machine/antientropy.AntiEntropy.notSent
      start: return

- name: fill-beside-kept
  mistake: A partition becomes filled from too few filled owners although an owner keeps further records of it.
  edits:
    - in: machine/handoff.pull.mustHold
      start: return false

- name: reap-beside-kept
  mistake: A node confirms tombstones of a partition of which it keeps discarded records.
  edits:
    - in: machine/removal.Remover.mayRegainVersions
      after: keeps :=
      code: keeps = false

- name: unfilled-source
  mistake: An owner that is not filled counts as one of the N-W+1 sources of a pull.
  edits:
    - in: machine/handoff.pull.countFilled
      skip: if s.unfilled

- name: skip-unfilled
  mistake: A pull without enough filled sources leaves out the other owners.
  edits:
    - in: machine/handoff.pull.needs
      replace: return true
      code: return !p.isFilling(s.node)

- name: skip-other-site
  mistake: A pull without enough filled sources leaves out the other datacentres.
  edits:
    - in: machine/handoff.pull.addOtherDatacentres
      start: return

- name: skip-next-owners
  mistake: A new disk without enough filled sources leaves out the owners in the next layout.
  edits:
    - in: machine/handoff.pull.addNextOwners
      start: return

- name: fill-unadmitted
  mistake: A refill without enough filled sources ends before the voters have admitted the disk.
  search: {plans: absentees, seeds: 40, checkers: [strict quorum], first: [1]}
  edits:
    - in: machine/handoff.pull.awaitsAdmission
      start: return false

- name: skip-hints
  mistake: A pull leaves out the hints of the members.
  edits:
    - in: machine/handoff.pull.needsHints
      start: return false

- name: skip-dead-hints
  mistake: A new disk does not wait for the hints of members that are dead.
  edits:
    - in: machine/handoff.pull.needsHints
      after: oldVotesCount :=
      code: oldVotesCount = false
    - in: machine/handoff.pull.needsHints
      after: lost :=
      code: lost = false

- name: copy-without-absent
  mistake: A new owner finishes its copy although an old owner does not know of the layout change.
  edits:
    - in: machine/handoff.pull.awaitsAdoption
      start: return false

- name: cursor-ahead
  mistake: The cursor of a pull is stored for a chunk that is not.
  edits:
    - in: machine/handoff.puller.askFirstSource
      after: out.SendAfter(
      code: 'if !m.Hints { ahead := *p; ahead.sources = append([]source{{node: from.node, kind: from.kind, done: true}}, p.sources[1:]...); ahead.saveCursors(out) }'

- name: cursor-before-ingest
  mistake: A pull goes on before its ingest is durable.
  edits:
    - in: machine/handoff.pull.storeNext
      after: if isWanted
      code: if len(out.Ingest) > 0 && len(p.slice.copies) == 0 { p.moveCursor(out) }

- name: old-slice
  mistake: A slice is stored although its first chunk is older than a message may be.
  edits:
    - in: machine/handoff.restored.checkAfterWait
      skip: return core.RefusedExpired
    - in: machine/handoff.pull.storeSome
      skip: if now.Mono >= s.expires

- name: slice-ack-early
  mistake: An owner acknowledges the slice of a restore before its ingest is durable.
  search: {plans: restores, seeds: 40, checkers: [durable], first: [4]}
  edits:
    - in: machine/handoff.restored.storeNext
      after: if refused
      code: if !s.hasMore() { s.endTurn(now, out) }

- name: slice-old-layout
  mistake: An owner stores the slice of a restore although its layouts have changed since the slice arrived.
  edits:
    - in: machine/handoff.restored.checkAfterWait
      skip: return core.RefusedStale

- name: reap-unfilled
  mistake: An owner that is not filled confirms the removal of a tombstone.
  edits:
    - in: machine/removal.Remover.mayRegainVersions
      after: refills :=
      code: refills = false

- name: shrink-without-copy
  mistake: Owners that stay copy nothing although fewer of them may miss a write.
  edits:
    - in: machine/handoff.puller.mustCatchUp
      after: fewerSources :=
      code: fewerSources = false

- name: large-row-as-key
  mistake: Handoff copies a large row by its bytes, which makes it an ordinary key.
  edits:
    - in: machine/handoff.largeQueue.add
      after: k.key =
      code: k.key = kvstore.NewKey(k.key.Bytes())
