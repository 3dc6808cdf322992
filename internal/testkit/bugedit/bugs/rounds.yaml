- name: evict-lives
  mistake: A write destroys the hidden lives of its key without a removal round.
  edits:
    - in: model/types.Update.changeFields
      before: 'r.Hidden ='
      code: 'r.Set = r.Set.WithoutVersions(Removable([]version.Siblings{r.Set}, expiry.Bounds{ExpiredBy: s.Wall}))'

- name: remove-lives-uncompared
  mistake: A round for hidden lives does not look at hints.
  edits:
    - in: machine/removal.Remover.readCopy
      after: 'hint, hintBatch :='
      code: 'hint = version.Siblings{}'

- name: poll-once
  mistake: A round for hidden lives asks the owners only once.
  edits:
    - in: machine/removal.Remover.advanceLives
      skip: 'if r.phase == polling'

- name: poll-ignores-clocks
  mistake: A round for hidden lives goes by the clock of its leader alone.
  edits:
    - in: machine/removal.livesBatch.add
      skip: 'if m.Wall'

- name: trust-merged-lives
  mistake: A round removes a life that has expired in the merge of all copies, although one of them still shows it.
  edits:
    - in: model/expiry.Removable
      after: 'lasts :='
      code: 'lasts = lasts && set.Equal(merged)'

- name: remove-one-of-equals
  mistake: A round removes a life although another life with the same expiry stays.
  edits:
    - in: model/expiry.Removable
      after: 'isUnknown :='
      code: 'if isUnknown { copies = copies[:1]; continue }'

- name: trim-unseen-life
  mistake: A node removes those versions of a life that it has, although it has missed others.
  edits:
    - in: machine/replica.record.withoutVersions
      skip: 'if !r.set.Clock.Dominates'

- name: remove-delete-records
  mistake: A hidden share is removed together with the deletes that it records.
  edits:
    - in: model/types.Removable
      skip: 'if b.BornAfter'

- name: poll-after-restart
  mistake: A node that has just started does not allow for the messages of its previous process.
  edits:
    - in: machine/removal.Remover.quietFor
      skip: 'if hasJustStarted'

- name: no-crowded-rounds
  mistake: A key with many hidden lives waits for the next search.
  edits:
    - in: machine/removal.Tracker.Crowded
      start: 'return'

- name: wait-for-silent
  mistake: A member that is down blocks the removal of keys that it has never heard of.
  edits:
    - in: machine/removal.Remover.hasSilent
      start: 'return false'

- name: ignore-sends
  mistake: A message to a member that is down does not count as contact.
  edits:
    - in: machine/removal.Remover.NoteSends
      start: 'return'

- name: ignore-receipts
  mistake: A message from a member that is down does not count as contact.
  edits:
    - in: machine/removal.Remover.NoteReceived
      start: 'return'

- name: trust-births
  mistake: A round compares births with the latest contact as if all clocks were equal.
  edits:
    - in: machine/removal.Remover.advanceLives
      after: 'contact :='
      code: 'contact -= core.MaxClockError'

- name: trust-silent-clock
  mistake: A round assumes that the clock of a silent member is not behind.
  edits:
    - in: machine/removal.Remover.trim
      skip: 'if len(r.silent)'

- name: ignore-fence
  mistake: A round without a silent member removes keys that are older than its death.
  edits:
    - in: machine/removal.fence.isOlderThan
      start: 'return true'

- name: keep-broken-fence
  mistake: A fence stays although a silent member has got a message since.
  edits:
    - in: machine/removal.round.wasQuietSince
      start: 'return true'

- name: discard-any-hint
  mistake: A round discards a hint with versions that its leader lacks.
  edits:
    - in: machine/removal.Remover.blockingHint
      skip: 'if hint, _ :='

- name: discard-newer-marker
  mistake: A round discards a marker although the replica has got a write since the owners confirmed the key.
  edits:
    - in: machine/removal.Remover.blockingHint
      skip: 'if !key.Clock.Dominates(stored)'

- name: discard-unconfirmed
  mistake: A round discards hints before all owners have confirmed the key.
  edits:
    - in: machine/removal.Remover.blockingHint
      skip: 'if !discard'
