- name: ignore-read-counts
  mistake: A put or delete of a counter does not keep the amounts that its client has read.
  search: {seeds: 80, checkers: [types]}
  edits:
    - in: model/types.withCounts
      start: return replaced

- name: reset-outgrown
  mistake: A put or delete is executed although its context lacks the amount of a share that has grown since.
  edits:
    - in: model/types.HasOutgrown
      start: return false

- name: reset-absorbed
  mistake: A put or delete is executed although a later share has absorbed an amount that its context has.
  edits:
    - in: model/types.HasAbsorbed
      start: return false

- name: write-ids-in-memory
  mistake: A node keeps the IDs of replaced writes only in memory.
  search: {seeds: 40, checkers: [write IDs]}
  edits:
    - in: machine/replica.Replica.logReplaced
      start: return

- name: keep-write-ids
  mistake: A node never removes the stored IDs of replaced writes.
  search: {seeds: 40, checkers: [write IDs]}
  edits:
    - in: machine/replica.replacedLog.turn
      skip: l.forgotten =

- name: begin-abandoned
  mistake: After a pause, a node begins the writes whose clients have closed their connections.
  search: {seeds: 80, checkers: [abandoned], first: [7]}
  edits:
    - in: model/clientop.Request.IsAbandoned
      start: return false
