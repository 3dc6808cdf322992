- name: equal-dots
  mistake: The counter of a new dot does not grow, so two versions have the same dot.
  search: {seeds: 5, checkers: [equal dots, strict quorum]}
  edits:
    - in: machine/replica.mintVersion
      start: 'fresh, dot := version.Siblings{Clock: context}.Put(version.Clock{}, a, w); if merged, err := version.Merge(set, fresh); err == nil { fresh = merged }; return fresh, dot'

- name: skip-fsync-wait
  mistake: Acknowledgements are sent before the state is durable.
  search: {seeds: 40, checkers: [lost write], first: [3]}
  edits:
    - in: machine/replica.Replica.pendingBatch
      start: return 0

- name: context-covers-unseen
  mistake: The context of a put is the whole stored clock, so it covers siblings that the client has not read.
  search: {seeds: 10, checkers: [context, lost write], first: [0, 1]}
  edits:
    - in: machine/replica.Replica.applyWrite
      replace: seen = context
      code: seen = set.Clock

- name: tree-skips-apply
  mistake: Sets from peers do not change the hash tree.
  search: {seeds: 5, checkers: [trees]}
  edits:
    - in: machine/replica.Replica.merge
      replace: r.put(
      code: rec.hash = record{}.hash; rec.due = nil; r.store.put(dataKey, rec, out)

- name: tree-outlives-write
  mistake: A write to a partition neither removes its saved hash tree, nor goes to the journal.
  search: {seeds: 5, checkers: [trees]}
  edits:
    - in: machine/forest.Forest.Update
      skip: f.removeSaved
    - in: machine/forest.Forest.Update
      skip: f.logChange

- name: journal-overwritten
  mistake: The journal of hash trees overwrites changes that a checkpoint still needs.
  search: {seeds: 5, checkers: [trees]}
  edits:
    - in: machine/forest.Forest.beginRecord
      after: refreshed :=
      code: refreshed = true
    - in: machine/forest.Forest.beginRecord
      skip: f.refreshNext

- name: replay-whole-lap
  mistake: After a crash, a checkpoint also gets the changes of its lap that it has already.
  search: {seeds: 5, checkers: [trees]}
  edits:
    - in: machine/forest.Journals.Tree
      after: from :=
      code: from.change = 0

- name: journal-only-leaves
  mistake: The journal has the leaf of a change, and not its offset.
  search: {seeds: 5, checkers: [trees], first: [1]}
  edits:
    - in: machine/forest.Forest.logChange
      before: b :=
      code: c.Offset = merkle.SpanAt(c.Offset, 0).First

- name: stale-hint-ack
  mistake: An owner's acknowledgement of an older set removes a hint that has changed since.
  search: {seeds: 20, checkers: [hints]}
  edits:
    - in: machine/replica.Replica.storedHint
      condition: set.Stores(required)
      code: 'true'

- name: two-hint-records
  mistake: A hint loses its siblings with one of its owners, and keeps its actor.
  search: {seeds: 100, checkers: [equal dots], first: [49]}
  edits:
    - in: machine/replica.Replica.reduceHint
      after: after.owners =
      code: after.set = version.Siblings{}

- name: epoch-from-merge
  mistake: A record that a merge has created takes its actor from the clock.
  edits:
    - in: machine/replica.Replica.merge
      before: rec.set = merged
      code: if epoch := &rec.epoch; epoch.IsZero() { for _, d := range merged.Clock.Vector() { if d.Actor.Node == r.config.Self && d.Actor.Epoch.Start == r.config.Start { *epoch = d.Actor.Epoch } } }
    - in: machine/replica.Replica.Hint
      before: after.set = merged
      code: if epoch := &after.epoch; epoch.IsZero() { for _, d := range merged.Clock.Vector() { if d.Actor.Node == r.config.Self && d.Actor.Epoch.Start == r.config.Start { *epoch = d.Actor.Epoch } } }

- name: store-when-full
  mistake: A full node stores new data.
  search: {seeds: 5, checkers: [space]}
  edits:
    - in: machine/replica.space.has
      start: return true

- name: continue-epoch
  mistake: A new start continues the epochs on its disk.
  search: {seeds: 20, checkers: [equal dots], first: [3]}
  edits:
    - in: machine/replica.Replica.epochFor
      after: isOfThisStart :=
      code: isOfThisStart = isOfThisStart || !rec.epoch.IsZero()

- name: prune-keeps-actor
  mistake: A record that loses its own clock entry keeps its actor.
  edits:
    - in: machine/replica.Replica.putShortened
      skip: if lostOwnEntry

- name: noop-at-once
  mistake: An apply that changes nothing is acknowledged before the stored state is durable.
  search: {seeds: 10, checkers: [durable]}
  edits:
    - in: machine/replica.Replica.merge
      before: return batch, 0
      code: batch = 0

- name: context-not-joined
  mistake: A write removes the versions that its context covers, but does not add the context to the clock.
  search: {seeds: 20, checkers: [false sibling]}
  edits:
    - in: machine/replica.mintVersion
      start: 'after, dot := set.Put(context, a, w); return version.Siblings{Clock: set.Clock.With(dot), Versions: after.Versions}, dot'

- name: overwrite-own-dot
  mistake: The context that an overwrite returns covers only its own dot.
  edits:
    - in: machine/replica.Replica.applyWrite
      replace: seen = set.Clock
      code: seen = others.With(dot)

- name: read-undurable
  mistake: A read returns versions that are not durable.
  search: {seeds: 20, checkers: [durable], first: [3]}
  edits:
    - in: machine/replica.Replica.readRecord
      before: return rec
      code: batch = 0

- name: drop-new-writes
  mistake: A node that sets an old disk aside loses what it has written since its start.
  edits:
    - in: machine/replica.CarryOver
      start: return nil

- name: carry-own-versions
  mistake: A node that sets an old disk aside keeps its own versions of a key, with a clock that also covers what the other versions
    have replaced.
  edits:
    - in: machine/replica.CarryOver
      before: if types.IsMintedIn
      code: 'isOlder := func(v version.Version) bool { return v.Dot.Actor.Epoch.Start != start }; item.Set = version.Siblings{Clock: item.Set.Clock, Versions: slices.DeleteFunc(item.Set.Versions, isOlder)}'

- name: drop-without-mark
  mistake: A copy whose data was dropped looks like an empty value.
  search: {seeds: 10, checkers: [equal dots]}
  edits:
    - in: machine/replica.Replica.dropExpired
      before: invariant.Check(
      code: for i := range after.set.Versions { v := &after.set.Versions[i]; v.Dropped = false; v.Expires = 0 }

- name: keep-ended-siblings
  mistake: Siblings that have expired count against limits.
  edits:
    - in: machine/replica.checkLimits
      condition: unexpired > id.MaxSiblings
      code: 'true'

- name: remove-ended-hints
  mistake: A hint is removed when its value has expired.
  search: {seeds: 20, checkers: [hints], first: [3]}
  edits:
    - in: machine/replica.Replica.dropExpired
      before: r.putHint(
      code: after.owners = nil

- name: change-by-wrong-clock
  mistake: A node with a wrong clock changes counters, sets and maps that have an expiry.
  edits:
    - in: machine/replica.Replica.applyUpdate
      skip: if distrustsClock

- name: remove-ended-at-once
  mistake: A put removes each sibling that has expired as far as its node knows.
  edits:
    - in: machine/replica.Replica.applyWrite
      before: actor :=
      code: 'rec.set = rec.set.WithoutVersions(types.Removable([]version.Siblings{rec.set}, expiry.Bounds{ExpiredBy: w.Wall})); if !expiry.Exists(rec.set, w.Wall) { rec.set = version.Siblings{Clock: rec.set.Clock} }'

- name: repeat-replaced
  mistake: A repeated write is executed again if its version was replaced.
  edits:
    - in: machine/replica.Replica.findEarlier
      skip: minted.replaced =

- name: repeat-without-dot
  mistake: The context of a repeated write does not cover its version if that was replaced.
  search: {seeds: 20, checkers: [reply], first: [3]}
  edits:
    - in: machine/replica.repeatedContext
      skip: if minted.replaced

- name: forget-counts
  mistake: A delete or put of a counter does not keep which amounts it has replaced.
  search: {seeds: 80, checkers: [types], first: [5]}
  edits:
    - in: machine/replica.Replica.applyWrite
      skip: if known.HasCounts()

- name: compare-only-read
  mistake: A transaction sees what its quorum read has found, without the writes that have come since.
  search: {plans: transactions, seeds: 20, checkers: [not lost]}
  edits:
    - in: machine/replica.Replica.applyTransaction
      after: if found == nil
      code: found = types.SnapshotOf(w.Known, w.Wall)

- name: ignore-expected
  mistake: The writes of a script are executed although the key has changed since the script read it.
  search: {plans: transactions, seeds: 20, checkers: [condition]}
  edits:
    - in: machine/replica.Replica.applyTransaction
      skip: if changedSinceRead

- name: expire-between-steps
  mistake: A key can expire between two steps of a transaction.
  edits:
    - in: machine/replica.transaction.expiryOf
      before: return max(
      code: return s.Expires

- name: skip-unforeseen
  mistake: A transaction skips a step that fails, although its sender takes the step for executed.
  edits:
    - in: machine/replica.transaction.senderForesees
      before: return t.typ
      code: return true

- name: limit-used-entries
  mistake: The limit of a set's clock counts the entries that its members need.
  edits:
    - in: machine/replica.overfillsClock
      condition: w.Update == nil
      code: 'true'

- name: limit-removals
  mistake: The limit of a set's clock refuses the removal of a member.
  edits:
    - in: machine/replica.overfillsClock
      skip: if !adds(w)

- name: delete-half
  mistake: A delete of a set or map removes half of it.
  search: {seeds: 20, checkers: [types]}
  edits:
    - in: machine/replica.Replica.applyWrite
      after: nameLives(
      code: if w.Write.Tombstone && known.CountParts() > 1 { context = version.DotsOf(known.Versions[:len(known.Versions)/2]) }

- name: ingest-over-local
  mistake: An ingest replaces the records that the node has.
  search: {seeds: 20, checkers: [ingest], first: [2]}
  edits:
    - in: machine/replica.Replica.isNew
      skip: if found

- name: tree-before-ingest
  mistake: A hash tree is saved with the keys of an ingest that is not durable.
  edits:
    - in: machine/forest.Forest.BeginIngest
      replace: pt.ingesting =
      code: pt.ingesting = false

- name: range-without-tombstones
  mistake: Owners leave deleted rows out of a range.
  search: {plans: rows, seeds: 5, checkers: [strict quorum]}
  edits:
    - in: machine/replica.Replica.listRows
      after: batch = max
      code: if len(rec.set.Live()) == 0 { continue }

- name: range-without-hints
  mistake: The index of rows lacks the hints.
  edits:
    - in: machine/replica.Replica.updateOrder
      before: p :=
      code: if kvstore.IsHintKey(storeKey) { return }

- name: collections-without-tombstones
  mistake: An owner leaves a collection out of a list if its last row is deleted.
  search: {plans: rows, seeds: 10, checkers: [strict quorum]}
  edits:
    - in: machine/replica.Replica.listCollections
      before: item :=
      code: if len(rec.set.Live()) == 0 { continue }

- name: carry-without-index
  mistake: The hints from a disk that was set aside are in no index of rows.
  edits:
    - in: machine/replica.appendCarriedHint
      skip: if kvstore.IsRowRecord

- name: watch-below-floor
  mistake: A watcher continues although it has missed a delete whose tombstone is removed.
  edits:
    - in: machine/replica.arrivals.continues
      skip: if belowFloor

- name: watch-any-run
  mistake: A watcher continues at a number that its source has lost and used again.
  edits:
    - in: machine/replica.arrivals.continues
      before: i :=
      code: return true

- name: watch-after-loss
  mistake: A watcher continues although rows were copied, moved away or lost.
  edits:
    - in: machine/replica.Replica.resetWatchers
      before: r.useNumber
      code: return

- name: standby-goes-back
  mistake: A watcher continues at a standby that has lost changes on which a comparison has relied.
  edits:
    - in: machine/replica.arrivals.resumes
      before: reached :=
      code: return true

- name: prefix-log-overflows
  mistake: The log of a prefix counts as complete after it has dropped a change.
  edits:
    - in: machine/replica.prefixLogs.note
      skip: log.since =

- name: deletes-look-alike
  mistake: A comparison takes a deleted row and a missing one for the same.
  edits:
    - in: machine/replica.watchedDigest
      start: if len(set.Live()) == 0 { return 0 }

- name: compare-without-ends
  mistake: An owner counts as equal to a source although it has dropped more data.
  edits:
    - in: machine/replica.equalsSource
      skip: if mayHaveDropped

- name: missing-outlives-ingest
  mistake: A replica remembers a key as missing although it has ingested its record.
  edits:
    - in: machine/replica.Replica.ingest
      skip: r.store.missing.remove

- name: difference-unchecked
  mistake: An owner stores the difference of a write without comparing the digest of the result.
  edits:
    - in: machine/replica.Replica.Complete
      condition: core.DigestOf(whole) == digest
      code: 'true'

- name: deletes-skip-space
  mistake: A full node stores each tombstone, although it may be larger than the value.
  search: {plans: small-disks, seeds: 12, checkers: [space]}
  edits:
    - in: machine/replica.space.fitsDelete
      after: if left >=
      code: return true
    - in: machine/replica.Replica.FitsReserve
      start: return true
