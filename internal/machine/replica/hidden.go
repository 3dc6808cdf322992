package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has what a replica does with the hidden content of counters, sets and maps (see package expiry).

const (
	// crowdedLives is the number of expired lives for which a write asks for a removal round.
	crowdedLives = 8
	// crowdedBytes is the size from which a key asks for that round with fewer lives.
	crowdedBytes = 1 << 20
)

// noteHidden asks for a removal round if a write has begun a life beside many expired ones.
func (r *Replica) noteHidden(key kvstore.Key, set version.Siblings, hidden int) {
	if hidden == 0 || r.config.Watch == nil {
		return
	}
	// Some lives may have to stay for long, while a member is down. A round for each further life would be a waste.
	hasGrown := hidden%crowdedLives == 0
	if hasGrown || hidden >= expiry.MaxHiddenLives || set.Size() > crowdedBytes {
		r.config.Watch.Crowded(key)
	}
}

// noteExpiredSiblings is noteHidden for a put or delete, which leaves the expired siblings that its context does not cover.
func (r *Replica) noteExpiredSiblings(set version.Siblings, w *core.LocalWrite) {
	if len(set.Versions) >= crowdedLives && !set.Hides() {
		r.noteHidden(w.Key, set, len(set.Versions)-expiry.CountUnexpired(set, w.Wall))
	}
}

// hidingTimes returns when content of a row becomes hidden. Each time has an entry of the kind DueDrop, so that watchers hear of it.
func hidingTimes(storeKey []byte, set version.Siblings) []int64 {
	if !set.Hides() || kvstore.IsHintKey(storeKey) || !kvstore.IsRowRecord(storeKey) {
		return nil
	}
	k := expiry.Of(set)
	return k.Expiries(nil, never-1)
}

// announceHidden gives a row a new arrival without a change of its set.
func (r *Replica) announceHidden(storeKey []byte, rec record, out *core.Out) {
	after := rec
	after.arrival = r.arrivalFor(storeKey, record{}, rec.set, out)
	value, after := after.encode()
	r.unwatched(func() { r.putEncoded(storeKey, rec, after, value, out) })
}

// unwatched makes a change that keeps all versions, and so must not disturb a removal round.
func (r *Replica) unwatched(change func()) {
	r.store.watch = nil
	change()
	r.store.watch = r.config.Watch
}

// RemoveVersions removes versions from the replica and the hint of a key, and keeps their clocks. The caller must know from a
// removal round that no node extends their lives.
func (r *Replica) RemoveVersions(key kvstore.Key, versions version.Clock, out *core.Out) {
	if rec, _, _, ok := r.load(key.Data(), out); ok {
		if after, changed := rec.withoutVersions(versions); changed {
			r.put(key.Data(), rec, after, out)
		}
	}
	if rec, _, ok := r.getHint(key, out); ok {
		if after, changed := rec.withoutVersions(versions); changed {
			r.putHint(key, rec, after, out)
		}
	}
}

// withoutVersions returns the record without some versions, if it has seen all of them and keeps another one.
func (r record) withoutVersions(versions version.Clock) (after record, changed bool) {
	if !r.set.Clock.Dominates(versions) {
		// This copy would lose the expiry version of a life, and could get a member later that then never expires. It
		// loses the whole life in its next merge instead.
		return r, false
	}
	after = r
	after.set = r.set.WithoutVersions(versions)
	left := len(after.set.Versions)
	return after, 0 < left && left < len(r.set.Versions)
}

// DiscardHint removes the hint and the markers of a key. The caller must know from a removal round that the key is deleted or has
// expired, and that the owners of the hint have never heard of it.
func (r *Replica) DiscardHint(key kvstore.Key, out *core.Out) {
	if before, _, _ := r.getHint(key, out); len(before.owners) > 0 {
		after := before
		after.owners = nil
		r.putHint(key, before, after, out)
		r.hints.markDirty(r.hints.partitionOf(key)) // an owner that returns before the end of the round lacks the key
	}
}

// Epochs returns a number that is at least the Seq of each epoch that this shard has used since the start, and below all later ones.
func (r *Replica) Epochs() uint64 { return r.epochs*uint64(r.config.Shards) + uint64(r.config.Shard) }

// IsNearlyFull reports whether the node is nearly full.
func (r *Replica) IsNearlyFull() bool { return r.space.NearlyFull }
