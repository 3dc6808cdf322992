- name: watch-misses-removal
  mistake: EXEC only checks that a watched key is still missing.
  search: {plans: guarded, seeds: 20, checkers: [redis], first: [1]}
  edits:
    - in: machine/redis/exec.Watch.holds
      start: if w.IsMissing() && !v.Exists() { return true }

- name: watch-misses-expiry
  mistake: A key whose value expires or is evicted forgets the version of that value.
  edits:
    - in: machine/guarded/keystate.State.Remove
      start: s.Value.Version = 0

- name: watch-misses-batch
  mistake: Commands that create a key and delete it again write nothing.
  edits:
    - in: machine/redis/exec.Same
      start: v.Removed = stored.Removed

- name: watch-outlives-record
  mistake: A WATCH of a missing key holds for longer than the owners keep the record of a write.
  edits:
    - in: machine/redis/exec.Watch.Until
      start: return math.MaxInt64

- name: watch-commits-late
  mistake: A transaction may commit at a watched key of a cache after the record of a write can have been erased.
  edits:
    - in: machine/redis/schedule.attempt.request
      skip: if a.watchesMissing

- name: watch-takes-guess
  mistake: The WATCH of a missing key is renewed from the node's own record.
  edits:
    - in: machine/redis/schedule.KeyQueue.apply
      after: lacksRead :=
      code: lacksRead = false

- name: watch-renews-changed
  mistake: A WATCH is renewed even if its key was written.
  edits:
    - in: machine/redis/exec.Watch.Renew
      condition: w.holds(v, env.Mono)
      code: 'true'
