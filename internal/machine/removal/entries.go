package removal

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// activeClocks removes the clock entries of ended actors from keys in use ("Clock entries" in the package documentation).
type activeClocks struct{ *Remover }

func (activeClocks) limit() int { return maxClocks }

func (activeClocks) dueSpans(_ core.Now, p ring.Partition) []span { return longClocks(p) }

func (activeClocks) digest(k *track, set version.Siblings) (uint64, bool) {
	return k.holders.endedDigest(set), !set.Replaced(k.holders.hasEnded).IsEmpty()
}

// confirm requires that this node's replica and hint have no version of an ended actor that the leader lacks.
func (rm activeClocks) confirm(_ core.Now, k *track, c candidate, out *core.Out) bool {
	h := k.holders
	hint, _ := rm.local.ReadHint(c.Key, out)
	ofHint := h.endedDigest(hint)
	if ofHint != 0 && ofHint != c.Digest {
		return false
	}
	if c.owner {
		return h.endedDigest(c.set) == c.Digest && k.addDigest(c.Key, c.Digest)
	}
	return c.set.IsEmpty() && k.addDigest(c.Key, ofHint)
}

// invalidates allows a set with the confirmed digest, or with none.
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

// endedDigest returns a digest of what must not differ between the holders, nor change during a round, or 0 if a set has nothing of the
// kind. That is which ended actors have a version, what is known of their writes, and what was removed of the other ended actors' counts.
func (h *holders) endedDigest(set version.Siblings) uint64 {
	var b []byte
	for _, a := range set.Minters(h.hasEnded) {
		b = append(b, a.String()...)

		// A node may have lost a share of this actor in a crash, which changes the entry wherever it arrives. Until the node has it
		// back, it must not absorb the amounts that this share carries too, or they would count twice.
		b = appendEntry(b, set.Clock, a)
	}
	b = types.AppendRemovedAmounts(b, set, set.Replaced(h.hasEnded))
	if b == nil {
		return 0
	}
	return xxhash.Sum64(b) | 1
}

// appendEntry appends which versions of an actor a clock covers.
func appendEntry(b []byte, clock version.Clock, a version.Actor) []byte {
	b = binary.BigEndian.AppendUint64(b, clock.Counter(a))
	for _, d := range clock.Dots() {
		if d.Actor == a {
			b = binary.BigEndian.AppendUint64(b, d.Counter)
		}
	}
	return b
}
