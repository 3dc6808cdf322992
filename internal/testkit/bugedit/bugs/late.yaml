- name: nothing-is-late
  mistake: An addition after a deadline expires with its life.
  edits:
    - in: model/expiry.Life.isLate
      start: return false

- name: remove-late
  mistake: A round removes late additions together with their life.
  edits:
    - in: model/expiry.Key.isRemovable
      start: return isPast(k.Find(v.LifeOf()).Expires, until)

- name: renew-whole-life
  mistake: A TTL for late additions also holds for the expired content of their life.
  edits:
    - in: model/expiry.View.needsLateTTL
      start: return false

- name: seen-is-late
  mistake: Content that a TTL has seen is late if its timestamp is after the deadline.
  edits:
    - in: model/expiry.View.Expire
      skip: if isPast(write.Expires, l.written)

- name: late-counts-stay
  mistake: A late count whose node knew no TTL never expires.
  edits:
    - in: model/expiry.limitLateCounts
      start: return

- name: continue-late-life
  mistake: A change continues a life that is visible only through its late additions.
  edits:
    - in: model/expiry.View.IsOver
      start: return false

- name: remove-lender
  mistake: A round removes a life although a late count lasts for the length of its TTL.
  edits:
    - in: model/expiry.limitLateCounts
      skip: lender.lentUntil =

- name: join-counters
  mistake: A life of a counter lasts as long as the older lives that it overlaps.
  edits:
    - in: model/expiry.joinOldCounters
      after: mayBeOld :=
      code: mayBeOld = !l.hasPut

- name: old-counters-alone
  mistake: The lives of a counter that release 0.9 has begun expire by their own TTLs.
  edits:
    - in: model/expiry.collect
      skip: joinOldCounters

- name: deadline-beats-never
  mistake: A TTL wins over a concurrent removal of the TTL.
  edits:
    - in: model/expiry.Life.addTTL
      after: own = Later
      code: own = max(l.Own, v.Expires)

- name: forget-read-ttls
  mistake: A put or delete removes a TTL that its client has read and its node has missed.
  edits:
    - in: model/types.MissedTTLs
      start: return nil
