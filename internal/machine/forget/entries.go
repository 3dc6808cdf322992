package forget

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has the rules for the clock entries of keys in use ("Clock entries" in the package documentation).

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

// fits reports whether a set has versions of exactly the ended actors in a digest, or of none.
func (h *holders) fits(set version.Siblings, digest uint64) bool {
	own := h.endedDigest(set)
	return own == 0 || own == digest
}

// comparedDigest is endedDigest, and also covers which shares of counters the ended actors have. A node that has lost a share in a
// crash must get it back before it absorbs the amounts that this share carries (scenario prune-lost-share).
func (h *holders) comparedDigest(set version.Siblings) uint64 {
	digest := h.endedDigest(set)
	for i := range set.Versions {
		if v := &set.Versions[i]; v.Kind == version.Count && h.hasEnded(v.Dot.Actor) && !bug.On(bug.PruneBesideLostShare) {
			digest += uint64(version.ValueLife(v.Dot)) // a hash of the dot
		}
	}
	return digest
}

// confirmEntries reports whether this node's replica and hint have no version of an ended actor that the leader lacks. If so,
// it tracks the key.
func (k *track) confirmEntries(key core.KeyDigest, owner bool, set, hint version.Siblings) bool {
	h, at := k.holders, key.Key.Position()
	same, tracked := set.IsEmpty(), h.endedDigest(hint)
	if owner {
		same, tracked = h.comparedDigest(set) == key.Digest, h.endedDigest(set)
	}
	hinted := h.comparedDigest(hint)
	otherHint := hinted != 0 && hinted != key.Digest
	earlier, taken := k.digests[at] // perhaps by another key at this position
	conflict := taken && earlier != tracked
	if !same || otherHint || conflict {
		return false
	}
	k.digests[at] = tracked
	return true
}

// forgetEntries drops the clock entries that all holders have confirmed, and ignores them for a while. The versions of ended actors
// must be the confirmed ones. If such a version was replaced since, other nodes may not know this yet.
func (f *Forget) forgetEntries(now core.Now, k *track, key core.Key, out *core.Out) bool {
	set, _ := f.local.Read(key, out)
	gone := set.Replaced(k.holders.hasEnded)
	digest, confirmed := k.digests[key.Position()]
	if !confirmed || k.holders.endedDigest(set) != digest || gone.IsEmpty() {
		return false
	}
	f.tracker.dropped.add(now.Mono, key, gone)
	f.progress.Pruned += uint64(f.local.Drop(key, gone, out))
	return true
}
