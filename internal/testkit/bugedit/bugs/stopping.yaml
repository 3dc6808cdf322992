- name: stop-by-gossip
  mistake: A member that does not answer the roll call counts as alive until the failure detector notices.
  edits:
    - in: machine/membership.rollCall.withSilentAsDead
      start: return st.Members

- name: late-first-hint
  mistake: A shard reports its first hint up to a second late.
  edits:
    - in: machine/handoff.Handoff.hasFirstHint
      start: return false
    - in: machine/handoff.Handoff.hintReportDue
      skip: if h.local.HintTargets()

- name: stop-beside-silent-fallback
  mistake: An owner may stop although a fallback with undelivered hints does not answer.
  edits:
    - in: machine/membership/operator.applier.hasNoSilentFallback
      start: return true

- name: hide-lost-hints
  mistake: The other members do not compare their partitions after damage has cost a fallback its hints.
  edits:
    - in: model/core.Member.DiskState
      start: return m.Instance
