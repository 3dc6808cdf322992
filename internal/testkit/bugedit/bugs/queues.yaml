# Listeners of blocked clients, and settlements of unknown outcomes.

- name: listen-never-told
  mistake: An owner does not answer its listeners when it accepts a value.
  edits:
    - in: machine/guarded.listeners.tell
      start: return

- name: listen-misses-earlier-write
  mistake: An owner does not compare a new listener's version with its own.
  edits:
    - in: machine/guarded.Machine.addListener
      after: value :=
      code: value = clientop.GuardedValue{}

- name: listen-keeps-old-owners
  mistake: A node keeps listening at the old owners of a key.
  edits:
    - in: machine/guarded.Machine.endListening
      start: return

- name: settle-with-new-serial
  mistake: A settlement does not name the write that it asks about.
  edits:
    - in: machine/guarded.request.takeOverSerial
      before: u.remove()
      code: r.m.serial++; r.serial = r.m.serial

- name: settle-after-outcome-dropped
  mistake: A node lets the owners drop the outcome of a write that it may still settle.
  edits:
    - in: machine/guarded.request.endSerial
      after: result.Unsettled =
      code: m.closeSerial(r.key, r.serial)
    - in: machine/guarded.request.takeOverSerial
      before: u.remove()
      code: r.m.open[string(r.key.Data())] = []uint64{r.serial}

- name: settle-after-cache-forgets
  mistake: A cache keeps the outcome of a write only until the write's deadline.
  edits:
    - in: machine/guarded.request.keptUntil
      start: return r.Deadline
