- name: move-replaced-plan
  mistake: Reads move to a layout although the voters have allowed a later plan.
  edits:
    - in: model/decision.State.IsOpen
      skip: if isCancelled

- name: ready-without-guarded
  mistake: The readiness probe passes before a new disk has its guarded keys.
  edits:
    - in: model/nodestatus.lacksGuardedKeys
      start: return false

- name: decide-alone
  mistake: A decision needs no majority.
  edits:
    - in: model/decision.Proposal.ByMajority
      start: return true

- name: tie-allows-short-ttl
  mistake: While half of the clocks differ from the others, a node accepts a TTL below the difference.
  edits:
    - in: model/core.Tie.AllowsTTL
      start: return !t.IsZero()

- name: tie-decides-expiry
  mistake: While half of the clocks differ from the others, a node serves a key that has expired for only one half.
  edits:
    - in: model/core.Tie.AgreesOn
      start: return !t.IsZero()

- name: change-drops-ttl
  mistake: A change of a counter, set or map ignores its TTL.
  search: {seeds: 60, checkers: [stays gone], first: [1]}
  edits:
    - in: model/types.Update.Apply
      skip: r.Set = expire

- name: end-writes-again
  mistake: A change of the expiry writes the whole content again.
  search: {seeds: 60, checkers: [not lost], first: [4]}
  edits:
    - in: model/types.expire
      start: >-
        w := writer{set: set, stamp: s, content: read(set, s.Wall, None, nil)};
        typ, fields := w.content.shown(set.Clock);
        for _, f := range fields { w.replace(w.content.field(f.Name), &part{typ: typ, field: f.Name, hasText: true, text: f.Value}) };
        return w.result(int64(min(1, len(fields))))

- name: one-life
  mistake: A change of a missing key begins no new life.
  edits:
    - in: model/types.writer.chooseLife
      start: return 0

- name: replace-ends
  mistake: A put or delete replaces the expiries that it has seen.
  edits:
    - in: model/expiry.KeepExpiries
      start: return set

- name: replace-hidden
  mistake: A change of an expired counter, set or map replaces its content.
  edits:
    - in: model/expiry.View.IsHidden
      start: return false

- name: drop-hidden
  mistake: A node drops expired members, fields and shares as it does values.
  edits:
    - in: model/expiry.Key.KeepsData
      start: return false

- name: removal-skips-hidden
  mistake: A removal writes nothing if the key has expired.
  edits:
    - in: model/types.writer.change
      after: isHidden :=
      code: isHidden = false
    - in: model/expiry.HasContent
      start: return false

- name: void-other-lives
  mistake: A share cancels the earlier shares of its actor in other lives.
  edits:
    - in: model/types.tally.isVoid
      condition: t.isIn(s.life, a)
      code: 'true'

- name: share-changes-life
  mistake: A node has one share for all lives.
  edits:
    - in: model/types.writer.replacesShare
      condition: life == w.life
      code: 'true'

- name: continue-older-share
  mistake: An actor continues a share although it has begun a later one.
  edits:
    - in: model/types.field.isLatest
      start: return true

- name: lives-expire-alone
  mistake: Overlapping lives keep their own expiries.
  edits:
    - in: model/expiry.collect
      skip: if k.Hides

- name: join-only-first
  mistake: Lives expire together only if they overlap the first one.
  edits:
    - in: model/expiry.firstGroup
      after: hadExpired :=
      code: hadExpired = hadExpired || isPast(all[0].Expires, l.Born)

- name: no-links
  mistake: An emptied life no longer extends the others.
  edits:
    - in: model/expiry.View.Links
      start: return nil, nil

- name: join-persisted
  mistake: A life whose TTL was removed takes that of another life.
  edits:
    - in: model/expiry.Life.end
      start: return l.Own

- name: join-emptied
  mistake: A life that begins after a delete takes the TTL of the deleted one.
  edits:
    - in: model/expiry.View.WasEmptied
      start: return false

- name: fresh-life-alone
  mistake: A life that begins after a delete does not take the TTL of a concurrent new life.
  edits:
    - in: model/expiry.collect
      skip: joinFreshLives

- name: born-after-expiry
  mistake: A life that a wrong clock has begun in the future counts as younger than the lives after its expiry.
  edits:
    - in: model/expiry.Life.began
      start: return l.Born

- name: ignore-births
  mistake: A node shows a life that had expired when the next one began.
  edits:
    - in: model/expiry.Key.latestBirth
      start: return 0

- name: reuse-sites
  mistake: A datacentre that is added again has the same ID as before its removal.
  edits:
    - in: model/decision.Datacentre.ID
      start: return dc.Name

- name: serve-strangers
  mistake: After the removal of a datacentre, shards serve nodes that are no members.
  edits:
    - in: model/core.View.IsStranger
      start: return false

- name: begin-late
  mistake: A write begins after the time that its sender has named.
  search: {seeds: 20, checkers: [late], first: [3]}
  edits:
    - in: model/clientop.Request.IsLate
      start: if q.BeginBy != 0 { return false }

- name: ignore-standstill
  mistake: A node that stood still executes the writes that were waiting.
  edits:
    - in: model/clientop.Request.mayHaveWaited
      start: return false

- name: continue-share
  mistake: After a restart a node goes on counting from what its disk has.
  search: {seeds: 120, checkers: [types], first: [61]}
  edits:
    - in: model/types.writer.add
      before: return share{
      code: 'if len(own) == 1 { return share{amount: amount{actor: actor, sum: own[0].sum + delta}} }'

- name: absorb-each
  mistake: A share absorbs each amount whose clock entry is removed, although a later share may still carry it.
  edits:
    - in: model/types.tally.absorb
      before: return c.generation
      code: return !t.isOpen(&c, s, clock)

- name: absorb-unordered
  mistake: A share absorbs amounts of unknown order one by one.
  edits:
    - in: model/types.tally.absorb
      before: return c.generation
      code: if c.generation+1 == lowest { return !t.isOpen(&c, s, clock) }

- name: count-absorbed-twice
  mistake: An amount counts in a share that has absorbed it, and again in one that carries it.
  edits:
    - in: model/types.latest
      skip: if hasAbsorbedSince

- name: drop-hidden-type
  mistake: A change of a key that has two types removes the hidden one.
  edits:
    - in: model/types.content.read
      before: continue
      code: c.rest = append(c.rest, v)

- name: carry-old-amounts
  mistake: A node keeps a counter from an old disk, although its share carries what an earlier start has counted.
  edits:
    - in: model/types.IsMintedIn
      skip: if slices.ContainsFunc

- name: trim-others
  mistake: A node removes what remains of other nodes' shares in the removed fields of a map.
  edits:
    - in: model/types.trimRemnant
      condition: a.actor == actor
      code: 'true'

- name: trim-volatile
  mistake: A node removes what remains of its shares before their removal is on its disk.
  edits:
    - in: model/types.trim
      skip: if !durable.Covers

- name: collections-earlier-row
  mistake: Of the last rows that two owners have of a collection, a list takes the earlier one.
  edits:
    - in: model/clientop.laterRow
      after: aIsLater :=
      code: aIsLater = !aIsLater

- name: collections-without-index
  mistake: A node lists collections while it builds the index of its rows.
  edits:
    - in: model/clientop.ListOptions.UsesRowIndex
      condition: o.Collections
      code: 'false'

- name: large-summary-unchecked
  mistake: An owner merges the summary of a large key without comparing the sum of its versions.
  edits:
    - in: model/version.History.Merge
      after: explainsAll :=
      code: explainsAll = true

- name: large-excerpt-without-expiry
  mistake: The excerpt of a large key lacks its expiry versions.
  edits:
    - in: model/types.Index.Excerpt
      after: found :=
      code: found = slices.DeleteFunc(found, func(v *version.Version) bool { return v.Kind == version.Expiry })
