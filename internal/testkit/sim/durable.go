package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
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
func (w *world) noteSynced(p *process) {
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
func (w *world) loadDisk(p *process) {
	p.unsynced = nil
	p.durable = make([]version.Siblings, len(w.history.keys))
	for _, row := range w.dataRows(p) {
		k := w.history.byKey[string(core.ClientKey(row.key))]
		if set, err := replica.StoredSet(row.value); err == nil && k != nil {
			p.durable[k.index] = set
		}
	}
	p.latest = slices.Clone(p.durable)
	w.recoverHints(p)
}

// countHolders returns the number of nodes that durably have a dot, or a version that has
// replaced it.
func (w *world) countHolders(k *keyHistory, d version.Dot) (nodes int) {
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
func (w *world) countHoldersOrLost(k *keyHistory, d version.Dot) (nodes int) {
	for _, p := range w.nodes {
		if p.takesPart() && (p.holds(k, d) || p.lostDisk.covered != nil && p.lostDisk.covered[k.index].Covers(d)) {
			nodes++
		}
	}
	return nodes
}

// checkUnownedRemoved checks that a node removes an unowned key only after all owners in the
// layout durably have it, or had it before they lost their disks. For a node that leaves, W
// owners are enough.
func (w *world) checkUnownedRemoved(p *process, l *ring.Layout, k *keyHistory, leaving bool) {
	gone := p.durable[k.index].Clock
	missing := l.OwnerCount() - l.WriteQuorum(w.plan.W)
	for _, owner := range l.Owners(l.At(k.position())) {
		q := w.nodes[peerIndex(owner)]
		has := q.durable[k.index].Clock
		if q.lostDisk.covered != nil {
			has = has.Join(q.lostDisk.covered[k.index])
		}
		if q.view != nil && !q.view.Layouts.Owns(q.id, l.At(k.position())) { // it is further in the change, and has passed the key on
			has = has.Join(q.hints.everDurable[k.index])
		}
		if has.Dominates(gone) {
			continue
		}
		if missing--; !leaving || missing < 0 {
			w.fail("unowned keys", "%v removes %s with %v, but %v durably has only %v", p.id, k.key, gone, q.id, q.durable[k.index].Clock)
		}
	}
}

// checkDurable checks an answer when it leaves the node. A get returns only durable versions. A
// write is acknowledged when W nodes durably have it.
func (w *world) checkDurable(p *process, o *operation, r *core.Result) {
	k := o.key
	if o.write == nil {
		for i := range r.Set.Versions {
			if d := r.Set.Versions[i].Dot; w.countHoldersOrLost(k, d) == 0 && !k.isForgotten(d) {
				w.fail("durable", "%v answers a get of %s with %v, which is not durable", p.id, k.key, d)
			}
		}
		return
	}
	if r.Outcome != core.Written {
		return
	}
	need := o.write.required
	if isReduced(r) {
		need = r.Acknowledged
	}
	for _, l := range p.view.Layouts.Live {
		need = min(need, l.OwnerCount())
	}
	var execution uint64 // the latest one that the answer covers
	for _, i := range o.write.mints {
		if r.Context.Covers(k.mints[i].dot) {
			execution = max(execution, k.mints[i].record)
		}
	}
	for _, i := range o.write.mints {
		if k.partial && k.mints[i].record != execution {
			continue // other changes have replaced the version, and nodes may get these without it
		}
		if d := k.mints[i].dot; r.Context.Covers(d) && w.countHoldersOrLost(k, d) < need {
			w.fail("durable", "%v acknowledges write %d to %s, but %v is durable at %d nodes; W is %d",
				p.id, o.write.number, k.key, d, w.countHoldersOrLost(k, d), need)
		}
	}
}
