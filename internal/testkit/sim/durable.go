package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// unsynced is a record that was written and is not yet durable.
type unsynced struct {
	batch uint64 // the record is durable when the disk has synced this batch
	key   int    // index of the key
	hint  bool   // it is a hint record
	set   version.Siblings
}

// noteSynced updates the durable replicas and hints after an fsync.
func (w *facts) noteSynced(p *process) {
	n := 0
	for n < len(p.unsynced) && p.unsynced[n].batch <= p.disk.Synced() {
		u := &p.unsynced[n]
		k, was := w.history.keys[u.key], p.durableClock(u.key)
		if u.hint {
			p.hints.durable[u.key] = u.set
		} else {
			p.durable[u.key] = u.set
			p.hints.everDurable[u.key] = p.hints.everDurable[u.key].Join(u.set.Clock)
		}
		if !p.outsider {
			w.history.noteDurable(k, u.set.Clock)
		}
		if u.set.Clock.IsEmpty() {
			w.history.noteRemoved(k, was)
		}
		n++
	}
	p.unsynced = p.unsynced[n:]
}

// loadDisk reads the replicas and hints on a disk after a crash.
func (w *facts) loadDisk(p *process) {
	p.unsynced = nil
	p.durable = make([]version.Siblings, len(w.history.keys))
	for _, row := range w.dataRows(p) {
		k := w.history.byKey[string(kvstore.ClientKey(row.key))]
		if set, err := replica.StoredSet(row.value); err == nil && k != nil {
			p.durable[k.index] = set
		}
	}
	p.latest = slices.Clone(p.durable)
	w.recoverHints(p)
}

// countHolders returns the number of nodes that durably have a dot, or a version that has
// replaced it.
func (w *facts) countHolders(k *keyHistory, d version.Dot) (nodes int) {
	for _, p := range w.nodes {
		if p.takesPart() && p.holds(k, d) {
			nodes++
		}
	}
	return nodes
}

// takesPart reports whether a process is a member, or one that was removed and has returned with its old disk. Members
// that have not heard of the removal may still use it.
func (p *process) takesPart() bool { return p.created || p.up }

// holds reports whether the process durably has a dot, in its replica, in a hint or in a kept record.
func (p *process) holds(k *keyHistory, d version.Dot) bool {
	return p.durable[k.index].Clock.Covers(d) || p.hints.durable[k.index].Clock.Covers(d) || p.lostDisk.kept.clocks[k.index].Covers(d)
}

// durableClock returns the durable clock of a key, of the replica and the hint together.
func (p *process) durableClock(key int) version.Clock {
	return p.durable[key].Clock.Join(p.hints.durable[key].Clock)
}

// countHoldersOrLost also counts the nodes that would have the dot if they had not lost their
// disks. They may have acknowledged it before.
func (w *facts) countHoldersOrLost(k *keyHistory, d version.Dot) (nodes int) {
	for _, p := range w.nodes {
		if p.takesPart() && (p.holds(k, d) || p.lostDisk.covered != nil && p.lostDisk.covered[k.index].Covers(d)) {
			nodes++
		}
	}
	return nodes
}
