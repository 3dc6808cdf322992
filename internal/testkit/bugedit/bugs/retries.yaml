- name: retry-cuts-nothing
  mistake: The versions of a retry do not cancel the earlier attempts.
  edits:
    - in: model/version.Siblings.AsRetry
      start: return s

- name: adopt-any-attempt
  mistake: A retry is acknowledged with the version of any earlier attempt.
  edits:
    - in: machine/replica.mayAdopt
      start: return true

- name: execute-cancelled
  mistake: A replica executes an attempt although its key has a cut for it.
  edits:
    - in: machine/replica.isCancelled
      start: return false

- name: retry-restores-member
  mistake: A replica accepts the retry of an addition that a client has removed there.
  edits:
    - in: machine/replica.Replica.withoutRestored
      start: return set

- name: retry-replaces-additions
  mistake: The retry of an addition replaces the other additions of its member.
  edits:
    - in: model/types.writer.replace
      start: w.stamp.IsRetry = false

- name: cut-seen-amounts
  mistake: A put that can be cancelled has the amounts that it has seen in the same version as its value.
  edits:
    - in: model/types.SeparateSeen
      start: return set, added

- name: forwards-share-number
  mistake: A forwarding node gives all its attempts the same number.
  edits:
    - in: machine/coordinator.request.nextAttempt
      start: return r.Options.Attempt

- name: accept-superseded
  mistake: A forwarding node passes on the success of an attempt although a later one may have been executed.
  edits:
    - in: machine/coordinator.forwarding.isSuperseded
      start: return false

- name: retry-same-owner
  mistake: All attempts of a client are forwarded to the same owner.
  edits:
    - in: machine/coordinator.forwarding.skipEarlierOwners
      start: return

- name: forget-failed-writes
  mistake: An overwrite does not cancel the failed writes of its client.
  edits:
    - in: model/retry.Receipt.ForOverwrite
      start: return r.written

- name: forget-acknowledged-writes
  mistake: An overwrite does not cover the acknowledged writes of its client.
  edits:
    - in: model/retry.Receipt.ForOverwrite
      start: return r.failed

- name: remove-needed-cuts
  mistake: Each holder confirms the removal of cuts, whatever it stores.
  edits:
    - in: machine/removal.oldCuts.confirm
      start: return true

- name: sample-counts-as-replaced
  mistake: A member of a large set counts as replaced when it is no longer a sample of the excerpt.
  edits:
    - in: machine/replica.Replica.putChange
      after: replaced :=
      code: replaced = before.set
