# Reads that share messages, keys that transactions verify, pauses, and previews.

- name: shared-read-undecided
  mistake: A shared read answers although its owners have accepted different ballots.
  edits:
    - in: machine/guarded.request.takeState
      start: s.Accepted = max(s.Accepted, r.shared.found.Accepted); r.shared.found.Accepted = s.Accepted

- name: shared-read-promise
  mistake: A shared read ignores the promise for a write that has failed.
  edits:
    - in: machine/guarded.Machine.answerKey
      after: isQuiet :=
      code: isQuiet = true

- name: shared-read-held
  mistake: A shared read shows the old value of a held key.
  edits:
    - in: machine/guarded.request.endTest
      before: isOpen :=
      code: s.Hold = nil

- name: shared-read-expired
  mistake: A shared read shows a value that has expired.
  edits:
    - in: machine/guarded.request.endTest
      after: isOpen :=
      code: isOpen = s.Hold != nil

- name: shared-read-other-shard
  mistake: A shard answers a shared read for the keys of other shards.
  edits:
    - in: machine/guarded.Machine.isInShard
      start: return true

- name: reads-never-checked
  mistake: A transaction that only reads replies without a check, although a key has changed since its first read began.
  edits:
    - in: machine/redis/schedule.attempt.hasReadOneMoment
      start: return true

- name: old-change-forgotten
  mistake: An owner takes a record for unchanged when it no longer remembers its write.
  edits:
    - in: machine/guarded.records.evict
      skip: s.changedBy =

- name: unchanged-at-one-owner
  mistake: A shared read takes a state for decided since its own node has had it.
  edits:
    - in: machine/guarded.request.takeState
      skip: r.shared.since =

- name: late-job-unchecked
  mistake: A transaction that joins an attempt after its reads gets their values without a check.
  edits:
    - in: machine/redis/schedule.Scheduler.Fill
      skip: a.unchangedSince =

- name: read-keys-not-verified
  mistake: A transaction neither holds nor verifies the keys that it has only read.
  edits:
    - in: machine/redis/schedule.attempt.targets
      start: a.verified = nil

- name: last-key-not-held
  mistake: A transaction that verifies keys does not hold its last key.
  edits:
    - in: machine/redis/schedule.attempt.chooseUsed
      skip: a.holdsLast =

- name: abort-keeps-hold
  mistake: An abort leaves the hold of the last key, so the commit can still succeed.
  edits:
    - in: machine/guarded/keystate.State.CleanUp
      skip: if s.isHeldBy

- name: wanted-value-is-missing
  mistake: A script commits although it has taken a value without its data for a missing one.
  edits:
    - in: machine/redis/schedule.isWanted
      start: return false

- name: pause-ignored
  mistake: Writes do not wait for a reader whose check has failed.
  edits:
    - in: machine/guarded.Machine.waitsForPause
      start: return false

- name: pause-never-ends
  mistake: A pause lasts until its reader ends it.
  edits:
    - in: machine/guarded.pause.wake
      start: p.until = now.Mono + time.Hour

- name: guess-is-read
  mistake: A script commits with the guess for an unread key.
  search: {plans: guarded, seeds: 60, checkers: [redis], first: [1]}
  edits:
    - in: machine/redis/exec.Values.UseOrAdd
      after: vs.All =
      code: if env.Guess != nil { return true }

- name: preview-overtakes
  mistake: The scripts of a pipeline go on behind one that must run again.
  search: {plans: disruptions, seeds: 60, checkers: [pipeline], first: [5]}
  edits:
    - in: machine/redis/schedule.Job.yieldIfFollowing
      start: return false
