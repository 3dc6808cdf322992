package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// isRemoved reports whether the cluster has removed a dot.
func (k *keyHistory) isRemoved(d version.Dot) bool {
	i, ok := k.At(d)
	return ok && k.removed.Has(i)
}

// removedFor returns the removed mints that a new write counts as seen. The number of a removed increment may be part of a
// newer version, which a put or delete by context replaces only if its client has read that version.
func (k *keyHistory) removedFor(wr *write) (seen audit.Set) {
	k.removed.Each(func(i int) {
		if !wr.change.ByContext || !k.mints[i].write.counts() {
			seen.Add(i)
		}
	})
	return seen
}

// markRemoved marks the versions of a set, and all that they have replaced, as removed.
// They need not be found any more.
func (h *history) markRemoved(k *keyHistory, set version.Siblings) {
	_, covered := h.lookUp("what is removed", k, &set)
	k.removed.AddAll(covered)
	replaced, _ := k.CoveredBy(set.Clock)
	k.removed.AddAll(replaced)
}

// hasDot reports whether a set has a version with this dot.
func hasDot(set version.Siblings, d version.Dot) bool {
	return slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Dot == d })
}

// checkNotRemoved checks that no removed value is returned. One that has expired reads as deleted, and an owner that
// missed the removal may bring it back like a tombstone.
func (h *history) checkNotRemoved(who string, k *keyHistory, shown audit.Set) {
	shown.Each(func(i int) {
		m := &k.mints[i]
		expired := m.expires != 0 && m.expires <= h.now
		if k.removed.Has(i) && !m.tombstone && !expired {
			h.failWrite(m.write, "resurrection", "%s of %s has %v of write %d, which was replaced and removed", who, k.key, m.dot, m.write.number)
		}
	})
}

// ending is what happens to a key at the end of a run.
type ending uint8

const (
	endUnchanged   ending = iota // the owners may differ, so the key may not be removed
	endDeleted                   // all owners get the same tombstone
	endOverwritten               // all owners get the same value
	endRecreated                 // as endDeleted, and then the key is written again
	endingCount                  // number of endings
)

// endingOf chooses the ending of a key.
func (w *world) endingOf(k *keyHistory) ending {
	return ending(mix(w.plan.Seed+uint64(k.index)) % uint64(endingCount))
}

// checkRemovalRounds tests removal at the end of a run. It makes the owners of most keys equal,
// waits until all these keys are removed, and writes some of them again.
func (w *world) checkRemovalRounds() {
	equal := w.writeAll(false, func(e ending) (write, remove bool) { return e != endUnchanged, e != endOverwritten })
	const pause = time.Minute // of the searches, if a member did not answer just before
	w.runUntil(w.now + w.plan.removalTime() + pause)
	for _, o := range equal {
		if o.write.outcome == audit.Done && !w.mayStayDifferent(o.key) {
			w.emit(longEqual{o.key, o.write.tombstone})
		}
	}
	w.writeAll(true, func(e ending) (write, remove bool) { return e == endRecreated, false })
}

// mayStayDifferent reports whether the owners of a key may differ for good, although all have stored the same write.
func (w *facts) mayStayDifferent(k *keyHistory) bool {
	return w.plan.AntiEntropy == 0 && (w.keepsRemovedLife(k) || w.hasDifferentExpiries(k))
}

// hasDifferentExpiries reports whether the nodes that store a key have different expiry versions. A write keeps those of the owner
// that executes it. If that owner has missed a change of the TTL, the others refuse its version, which they have replaced.
func (w *facts) hasDifferentExpiries(k *keyHistory) bool {
	var expiries []version.Clock
	for p := range w.members() {
		if set := p.latest[k.index]; !set.IsEmpty() {
			versions := slices.DeleteFunc(slices.Clone(set.Versions), func(v version.Version) bool { return v.Kind != version.Expiry })
			expiries = append(expiries, version.DotsOf(versions))
		}
	}
	return len(slices.CompactFunc(expiries, version.Clock.Equal)) > 1
}

// keepsRemovedLife reports whether a node has missed the removal of hidden lives. A write keeps their expiries, so it does not make
// the owners equal.
func (w *facts) keepsRemovedLife(k *keyHistory) bool {
	for p := range w.members() {
		if slices.ContainsFunc(p.latest[k.index].Versions, k.isOfRemovedLife) {
			return true
		}
	}
	return false
}

// isOfRemovedLife reports whether some node has removed a version with its hidden life.
func (k *keyHistory) isOfRemovedLife(v version.Version) bool {
	at, minted := k.At(v.Dot)
	return minted && k.removedLives.Has(at)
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
		w.load.startOperation(o)
		all = append(all, o)
	}
	w.runUntil(w.now + w.plan.RequestTimeout + answerGrace)
	return all
}
