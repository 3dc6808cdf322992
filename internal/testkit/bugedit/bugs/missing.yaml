- name: fallbacks-say-missing
  mistake: A get answers that a key is missing, although only fallbacks have answered.
  search: {seeds: 40, checkers: [missing], first: [3]}
  edits:
    - in: machine/coordinator.request.guessesMissing
      start: return false

- name: ignore-hint-holders
  mistake: A read does not ask the members that have hints for its owners.
  edits:
    - in: machine/coordinator.request.findHolders
      start: return false

- name: skip-holding-owner
  mistake: A read does not wait for an owner that has markers for other owners.
  edits:
    - in: machine/coordinator.request.awaitsOwningHolder
      start: return false

- name: hints-unannounced
  mistake: A member does not tell the others for which owners it has hints.
  search: {seeds: 40, checkers: [pending hints], first: [3]}
  edits:
    - in: machine/handoff.router.undelivered
      start: return u

- name: show-failed-delete
  mistake: A get shows a key as deleted, although one node has its tombstone.
  search: {seeds: 40, checkers: [failed delete], first: [2]}
  edits:
    - in: machine/coordinator.request.mustCompleteDelete
      start: return false

- name: list-failed-delete
  mistake: A list omits a deleted key, although one node has its tombstone.
  edits:
    - in: machine/coordinator.listing.findCompletions
      start: return nil
