- name: refuse-newer-tombstone
  mistake: A full node stores a tombstone only if it replaces a value.
  edits:
    - in: machine/replica.space.fitsTombstone
      start: return false

- name: refill-without-reserve
  mistake: A refill stops when its node is full.
  edits:
    - in: machine/replica.space.fitsRefill
      start: return false

- name: write-during-full-refill
  mistake: A refilling node stores writes although all other nodes are full.
  edits:
    - in: machine/membership.Machine.RefillsAmongFullNodes
      start: return false
