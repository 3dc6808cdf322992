package removal

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// oldCuts removes the cuts that a key has had for a whole round ("Cuts" in the package documentation).
type oldCuts struct{ *Remover }

// confirmedCuts has the cuts of a key when this node confirmed it.
type confirmedCuts struct {
	key  kvstore.Key
	cuts version.Clock
}

func (oldCuts) limit() int { return maxClocks }

func (oldCuts) dueSpans(_ core.Now, p ring.Partition) []span {
	return []span{spanOf(p, kvstore.DueClock, kvstore.DueEntriesAndCuts, kvstore.DueCuts)}
}

func (oldCuts) digest(_ *track, set version.Siblings) (uint64, bool) {
	return digestOfCuts(set), len(set.Clock.Cuts()) > 0
}

func digestOfCuts(set version.Siblings) uint64 {
	return xxhash.Sum64(set.Clock.OnlyCuts().AppendBinary(nil))
}

// confirm requires that an owner has the leader's cuts, and that another holder has nothing of the key.
func (oldCuts) confirm(_ core.Now, k *track, c candidate, _ *core.Out) bool {
	at := c.Key.Position()
	switch {
	case c.hinted:
		// The hint may have a cancelled version, which would come back with its delivery.
		return false
	case !c.owner:
		k.confirmed.add(at)
		return c.set.IsEmpty()
	case digestOfCuts(c.set) != c.Digest:
		return false
	}
	if k.cuts == nil {
		k.cuts = make(map[ring.Position][]confirmedCuts)
	}
	if k.findCuts(c.Key) == nil {
		k.cuts[at] = append(k.cuts[at], confirmedCuts{key: c.Key.Clone(), cuts: c.set.Clock.OnlyCuts()})
	}
	return true
}

// invalidates allows an owner all changes that store no cancelled version. Other holders do not know the cuts.
func (oldCuts) invalidates(k *track, at ring.Position, set version.Siblings) bool {
	if k.empty || k.confirmed.mayHave(at) {
		return true
	}
	return slices.ContainsFunc(k.cuts[at], func(c confirmedCuts) bool { return set.HasCancelled(c.cuts) })
}

// remove drops the confirmed cuts, and ignores them for a while. Later cuts stay.
func (rm oldCuts) remove(now core.Now, k *track, key core.KeyDigest, _ version.Siblings, out *core.Out) bool {
	c := k.findCuts(key.Key)
	if c == nil {
		return false
	}
	rm.tracker.dropped.add(now.Mono, key.Key, c.cuts)
	rm.local.Drop(key.Key, c.cuts, out)
	rm.progress.ClockEntries += uint64(len(c.cuts.Cuts()))
	return true
}

// findCuts returns the confirmed cuts of a key, or nil. The rows of a collection share their position.
func (k *track) findCuts(key kvstore.Key) *confirmedCuts {
	all := k.cuts[key.Position()]
	if i := slices.IndexFunc(all, func(c confirmedCuts) bool { return c.key.Equal(key) }); i >= 0 {
		return &all[i]
	}
	return nil
}
