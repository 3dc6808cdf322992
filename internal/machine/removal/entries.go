package removal

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// activeClocks removes the clock entries of ended actors from keys in use ("Clock entries" in the package documentation).
type activeClocks struct{ *Remover }

func (activeClocks) limit() int { return maxClocks }

func (activeClocks) dueSpans(_ core.Now, p ring.Partition) []span { return longClocks(p) }

func (activeClocks) digest(k *track, set version.Siblings) (uint64, bool) {
	return k.holders.comparedDigest(set), !set.Replaced(k.holders.hasEnded).IsEmpty()
}

// confirm requires that this node's replica and hint have no version of an ended actor that the leader lacks.
func (rm activeClocks) confirm(_ core.Now, k *track, c candidate, out *core.Out) bool {
	h := k.holders
	hint, _ := rm.local.ReadHint(c.Key, out)
	if digest := h.comparedDigest(hint); digest != 0 && digest != c.Digest {
		return false
	}
	if c.owner {
		return h.comparedDigest(c.set) == c.Digest && k.addDigest(c.Key, h.endedDigest(c.set))
	}
	return c.set.IsEmpty() && k.addDigest(c.Key, h.endedDigest(hint))
}

// invalidates allows a set with versions of exactly the confirmed ended actors, or of none.
func (activeClocks) invalidates(k *track, at ring.Position, set version.Siblings) bool {
	confirmed, tracked := k.digests[at]
	if !tracked && !k.empty {
		return false
	}
	digest := k.holders.endedDigest(set)
	return digest != 0 && digest != confirmed
}

// remove drops the clock entries that all holders have confirmed, and ignores them for a while. The versions of ended actors
// must be the confirmed ones. If such a version was replaced since, other nodes may not know this yet.
func (rm activeClocks) remove(now core.Now, k *track, key core.KeyDigest, set version.Siblings, out *core.Out) bool {
	gone := set.Replaced(k.holders.hasEnded)
	digest, confirmed := k.digests[key.Key.Position()]
	if !confirmed || k.holders.endedDigest(set) != digest || gone.IsEmpty() {
		return false
	}
	rm.tracker.dropped.add(now.Mono, key.Key, gone)
	rm.progress.ClockEntries += uint64(rm.local.Drop(key.Key, gone, out))
	return true
}

// hasEnded reports whether an actor mints no more versions in the partition, because it is not the running process of a holder.
// All holders agree on this, because they compare their digests.
func (h *holders) hasEnded(a version.Actor) bool {
	start, holds := h.starts[a.Node]
	return !holds || start != a.Epoch.Start
}

// endedDigest returns a digest of the ended actors that have a version in a set, or 0 if there are none.
func (h *holders) endedDigest(set version.Siblings) uint64 {
	var b []byte
	for _, a := range set.Minters(h.hasEnded) {
		b = append(append(b, a.String()...), '\n')
	}
	if b == nil {
		return 0
	}
	return xxhash.Sum64(b) | 1
}

// comparedDigest is endedDigest, and also covers which shares of counters the ended actors have.
func (h *holders) comparedDigest(set version.Siblings) uint64 {
	digest := h.endedDigest(set)
	for i := range set.Versions {
		v := &set.Versions[i]
		isEndedShare := v.Kind == version.Count && h.hasEnded(v.Dot.Actor)
		if isEndedShare {
			// Clock entries must stay until a node that has lost a share in a crash has it back. Otherwise that node would
			// absorb amounts that the share still carries, and they would count twice (scenario clock-entry-lost-share).
			digest += uint64(version.ValueLife(v.Dot)) // a hash of the dot
		}
	}
	return digest
}
