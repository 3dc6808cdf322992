package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/forget"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// isForgotten reports whether the cluster has forgotten a dot.
func (k *keyHistory) isForgotten(d version.Dot) bool {
	i, ok := k.At(d)
	return ok && k.forgotten.Has(i)
}

// markForgotten marks the versions of a set, and all that they have replaced, as forgotten.
// They need not be found any more.
func (h *history) markForgotten(k *keyHistory, set version.Siblings) {
	_, covered := h.lookUp("what is forgotten", k, &set)
	k.forgotten.AddAll(covered)
	replaced, _ := k.CoveredBy(set.Clock)
	k.forgotten.AddAll(replaced)
}

// replicaChanged checks a change of a node's own replica.
func (h *history) replicaChanged(p *process, k *keyHistory, set version.Siblings) {
	old := p.latest[k.index]
	if !set.Clock.Dominates(old.Clock) {
		h.checkPruned(p, k, old, set)
	}
	hasNew := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return !k.isForgotten(v.Dot) })
	if k.reaped && old.IsEmpty() && !hasNew {
		h.w.report.Stats.TombstonesReturned++
		h.w.trace.printf(h.w.now, "  the tombstone of %s is back at %v", k.key, p.id)
	}
}

// checkReaped checks the removal of a key by one of its owners. The key must have only
// tombstones, all owners must durably have them or have forgotten them, and no node may have a
// version that they replaced.
func (h *history) checkReaped(p *process, v *core.View, k *keyHistory) {
	w, set := h.w, p.latest[k.index]
	w.report.Stats.Reaped++
	if !w.healing {
		w.report.Stats.ReapedUnderFaults++
	}
	w.trace.printf(w.now, "  %v reaps %s: %v", p.id, k.key, set.Clock)
	if !set.IsGone(int64(epoch + w.now)) {
		w.fail("forgetting", "%v removes %s, which it owns and which still has values: %v", p.id, k.key, set.Clock)
	}
	layouts := v.Layouts.Live
	for i := range v.Sites {
		layouts = slices.Concat(layouts, v.Sites[i].Layouts.Live)
	}
	for _, l := range layouts {
		for _, owner := range l.Owners(l.At(k.position())) {
			q := w.nodes[peerIndex(owner)]
			for i := range set.Versions {
				if d := set.Versions[i].Dot; !k.isForgotten(d) && !q.durable[k.index].Clock.Covers(d) && !w.hasJustLost(q, k, d) {
					w.fail("forgetting", "%v reaps %s, but the tombstone is not durable at %v: %v", p.id, k.key, q.id, d)
				}
			}
		}
	}
	w.checkReplacedGone(p, k, set)
	h.markForgotten(k, set)
	k.reaped, k.removed = true, true
}

// hasJustLost reports whether a node had a version on a disk that it may have lost after its last confirmation. No
// protocol can notice that in time. It does no harm, because the node has no replaced version either.
func (w *world) hasJustLost(p *process, k *keyHistory, d version.Dot) bool {
	lost := &p.lostDisk
	return counted(lost.covered != nil && w.now-lost.at < forget.LongestStep && lost.covered[k.index].Covers(d), &w.report.Stats.Excuses.JustLost)
}

// checkPruned checks the removal of clock entries. The versions and the entries of their actors
// must stay, and no node may have a version that only the removed entries cover. The key may be
// in use, so other nodes may have versions that the remaining entries cover.
func (h *history) checkPruned(p *process, k *keyHistory, old, set version.Siblings) {
	w := h.w
	actors := uint64(old.Unused() - set.Unused())
	w.report.Stats.Pruned += actors
	k.pruned = w.now
	if w.now-k.written < minTTL {
		w.report.Stats.PrunedInUse += actors
	}
	w.trace.printf(w.now, "  %v prunes %s: %v to %v", p.id, k.key, old.Clock, set.Clock)
	gone := old.Clock.Without(set.Clock)
	if !old.Without(gone).Equal(set) {
		w.fail("forgetting", "%v prunes %s from %v to %v", p.id, k.key, old.Clock, set.Clock)
	}
	w.checkReplacedGone(p, k, version.Siblings{Clock: gone})
	before, _ := k.CoveredBy(old.Clock)
	after, _ := k.CoveredBy(set.Clock)
	k.forgotten.AddAll(before.Minus(after))
}

// checkReplacedGone checks that no node has a version that a set has replaced. Without the set,
// nothing would show that the version is old. Nodes whose disk is not confirmed do not count,
// because they do not serve their data yet.
func (w *world) checkReplacedGone(p *process, k *keyHistory, set version.Siblings) {
	check := func(q *process, other version.Siblings) {
		for i := range other.Versions {
			d := other.Versions[i].Dot
			if set.Clock.Covers(d) && !hasDot(set, d) {
				w.fail("forgetting", "%v forgets %s, but %v still has %v, which was replaced", p.id, k.key, q.id, d)
			}
		}
	}
	for _, q := range w.nodes {
		if !q.created || q.waitsForDiskCheck() {
			continue
		}
		check(q, q.durable[k.index])
		check(q, q.hints.durable[k.index])
		if q.up {
			check(q, q.latest[k.index])
			check(q, q.hints.current[k.index].set)
		}
	}
}

// hasDot reports whether a set has a version with this dot.
func hasDot(set version.Siblings, d version.Dot) bool {
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Dot == d })
}

// checkNotForgotten checks that no forgotten value is returned. One that has ended reads as deleted, and an owner that
// missed the removal may bring it back like a tombstone.
func (h *history) checkNotForgotten(who string, k *keyHistory, shown audit.Set) {
	shown.Each(func(i int) {
		m := &k.mints[i]
		ended := m.ends != 0 && m.ends <= h.w.now
		if k.forgotten.Has(i) && !m.tombstone && !ended {
			h.w.failWrite(m.write, "resurrection", "%s of %s has %v of write %d, which was replaced and forgotten", who, k.key, m.dot, m.write.number)
		}
	})
}

// ending is what happens to a key at the end of a run.
type ending uint8

const (
	endUnchanged   ending = iota // the owners may differ, so the key may not be forgotten
	endDeleted                   // all owners get the same tombstone
	endOverwritten               // all owners get the same value
	endRecreated                 // as endDeleted, and then the key is written again
	endingCount                  // number of endings
)

// endingOf chooses the ending of a key.
func (w *world) endingOf(k *keyHistory) ending {
	return ending(mix(w.plan.Seed+uint64(k.index)) % uint64(endingCount))
}

// checkForgetting tests forgetting at the end of a run. It makes the owners of most keys equal,
// waits until all these keys are forgotten, and writes some of them again.
func (w *world) checkForgetting() {
	equal := w.writeAll(false, func(e ending) (write, remove bool) { return e != endUnchanged, e != endOverwritten })
	const pause = time.Minute // of the searches, if a member did not answer just before
	w.runUntil(w.now + w.plan.forgetTime() + pause)
	for _, o := range equal {
		if o.write.outcome == audit.Done {
			w.checkForgotten(o.key, o.write.tombstone)
		}
	}
	w.writeAll(true, func(e ending) (write, remove bool) { return e == endRecreated, false })
}

// writeAll writes to the keys that f chooses by their endings. The writes have no context if
// blind is set. Otherwise they have the context of the last read from all owners, so that all
// owners get the same set.
func (w *world) writeAll(blind bool, f func(e ending) (write, remove bool)) []*operation {
	c := w.clients[0]
	var all []*operation
	for _, k := range w.history.keys {
		write, remove := f(w.endingOf(k))
		if !write || c.contexts[k.index] == nil {
			continue
		}
		context := c.contexts[k.index]
		if blind {
			context = nil
		}
		o := c.put(w, k, context, remove)
		if o == nil {
			continue // the key has had enough values
		}
		o.final, o.timeout = true, w.plan.RequestTimeout
		o.options.W = w.allOwners()
		o.options.R = o.options.W // some overwrite the key instead, after a read of their own
		o.write.required = o.options.W
		w.startOperation(o)
		all = append(all, o)
	}
	w.runUntil(w.now + w.plan.RequestTimeout + answerGrace)
	return all
}

// checkForgotten checks a key whose owners have long been equal. A deleted key must be gone,
// and any other key must not have many unused clock entries. Entries may go in several steps,
// each of which takes another forgetTime.
func (w *world) checkForgotten(k *keyHistory, deleted bool) {
	for p := range w.members() {
		switch set := p.latest[k.index]; {
		case deleted && !set.IsEmpty():
			w.fail("forgetting", "%v still has %s, although all owners have long had the same tombstone: %v", p.id, k.key, set.Clock)
		case !deleted && set.Unused() > 0 && set.Clock.Len() > id.PruneClockEntries && w.now-k.pruned > w.plan.forgetTime():
			w.fail("forgetting", "%v still has unused clock entries of %s, although all owners have long had the same value: %v", p.id, k.key, set.Clock)
		}
	}
}
