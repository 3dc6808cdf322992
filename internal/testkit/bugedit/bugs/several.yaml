- name: newest-type-wins
  mistake: A key that has two types shows only the one that was written last.
  edits:
    - in: model/types.content.prefers
      start: return isNewer(v, current)

- name: step-of-second-type
  mistake: A transaction executes a step for another type than its snapshot has.
  edits:
    - in: machine/replica.transaction.needsSecondType
      start: return false
