- name: old-messages
  mistake: Messages are accepted at any age.
  edits:
    - in: machine/node.Shard.Deliver
      skip: if e.Deadline <=

- name: ignore-stamp
  mistake: Requests with an older stamp are served.
  edits:
    - in: machine/node.Shard.deliverRequest
      after: usesOldLayout :=
      code: usesOldLayout = false

- name: barrier-trusts-markers
  mistake: A barrier waits for the markers of the other datacentre, and compares nothing with it.
  edits:
    - in: machine/barrier.Machine.beginStep
      skip: m.cross
    - in: machine/barrier.Machine.deliveryNeeds
      after: awaitsTarget :=
      code: awaitsTarget = true

- name: barrier-pairs-owners
  mistake: Only as many owners compare across the link as the other datacentre has.
  edits:
    - in: machine/barrier.Machine.cross
      after: targets :=
      code: if i >= len(targets) { return }

- name: barrier-skips-hints
  mistake: A barrier does not wait for hints.
  edits:
    - in: machine/barrier.Machine.beginStep
      condition: inSource && delivers
      code: 'false'

- name: barrier-skips-spread
  mistake: The owners in the target of a barrier do not compare with each other.
  edits:
    - in: machine/barrier.Machine.beginStep
      skip: m.spread

- name: barrier-skips-sync
  mistake: A barrier does not wait until the compared data is durable.
  edits:
    - in: machine/barrier.Machine.Serve
      condition: q.Progress.Step == core.StepSync
      code: 'false'

- name: drain-skips-dead
  mistake: The barrier of a drain skips dead nodes.
  edits:
    - in: machine/barrier.Machine.begin
      after: lacksMember :=
      code: lacksMember = false

- name: drain-serves
  mistake: A datacentre that drains accepts new requests.
  edits:
    - in: machine/node.Shard.refusesClients
      start: return false

- name: drain-skips-requests
  mistake: A drain does not wait for the requests that have begun.
  edits:
    - in: machine/barrier.Machine.remaining
      condition: m.local.HasClients()
      code: 'false'

- name: drain-outlives-restart
  mistake: A datacentre counts as drained, although a node has restarted since the barrier.
  edits:
    - in: machine/barrier.Machine.reviewLinks
      skip: l.Drained = 0

- name: discard-filled
  mistake: A partition stays filled although the node has discarded damaged records of it.
  edits:
    - in: machine/node.Discard.planControl
      skip: if len(d.Data) > 0

- name: discard-keeps-vote
  mistake: A disk keeps its vote although the node has discarded damaged records of guarded keys.
  search: {plans: damage, seeds: 10, checkers: [damaged disk], first: [1]}
  edits:
    - in: machine/node.Discard.planControl
      skip: if d.Vote

- name: remove-kept-early
  mistake: A node removes its kept records after the refill, whatever it has copied.
  edits:
    - in: machine/node.CompareKept
      after: replaced :=
      code: replaced = true

- name: forget-kept-tombstone
  mistake: A node that is not filled removes a kept tombstone that it could not copy again.
  edits:
    - in: machine/node.CompareKept
      after: filled :=
      code: filled = true

- name: digest-unchecked
  mistake: An owner answers that it has the same set as the coordinator of a read, whatever it has.
  search: {seeds: 40, checkers: [strict quorum, blocking reads], first: [0, 1]}
  edits:
    - in: machine/node.Shard.read
      condition: m.Known == core.DigestOf(set)
      code: 'true'

- name: discard-keeps-index
  mistake: A node goes on with an index of rows of which it has discarded a part.
  edits:
    - in: machine/node.Discard.planPartition
      skip: if data || d.Lost.Overlaps(kvstore.RowIndexRange(p))

- name: stop-at-once
  mistake: A node only announces its stop, and does not wait for the forwards of its peers.
  search: {plans: shutdowns, seeds: 40, checkers: [availability]}
  edits:
    - in: machine/node.Control.shutdownDue
      before: switch s.phase
      code: if s.phase == core.ShutdownFinishing || s.phase == core.ShutdownLingering { return s.since }

- name: stop-unfinished
  mistake: A node announces its stop while it still executes forwarded writes.
  edits:
    - in: machine/node.Control.shutdownDue
      skip: return s.since + finishTimeout

- name: stop-without-lingering
  mistake: A stopping node does not wait for the forwards that are under way.
  edits:
    - in: machine/node.Control.shutdownDue
      skip: if latest :=
