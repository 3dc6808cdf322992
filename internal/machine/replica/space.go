package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// pairsPerKey is the number of pairs that a client's key may need: its record, its due entry, and its entry in the index of rows or
	// of a cache. pairBytes is the size of each beside the key and the versions.
	pairsPerKey = 3
	pairBytes   = kvstore.PairBytes + 32

	// A tombstone can be larger than the value that it replaces, because it may add an actor to the clock. The difference is usually
	// below tombstoneGrowth, and with long node IDs below maxTombstoneGrowth.
	tombstoneGrowth    = 64
	maxTombstoneGrowth = 128

	// rewriteBytes is how much a shard without a reserve may write again in the time of two measurements. That is enough to renew
	// locks and to delete, and little enough for the engine to remove the old records meanwhile.
	rewriteBytes = 256 << 10
)

// space limits the data that this shard stores.
type space struct {
	core.Space // the latest measurement; unlimited before the first one
	// used is the number of bytes stored since the latest measurement, and usedBefore
	// those between the previous two. The latest measurement may not include
	// usedBefore.
	used, usedBefore uint64
	refused          uint64 // writes, sets and hints
	refilling        bool   // set while the copies of a refill are being stored
}

// SetSpace sets the latest measurement of the node's space, or nil if it is not
// measured.
func (r *Replica) SetSpace(latest *core.Space) {
	switch {
	case latest == nil:
		r.space.Space = core.Space{Allowance: core.UnlimitedSpace}
	case latest.Measurement == r.space.Measurement:
	default:
		r.space.Space = *latest
		r.space.used, r.space.usedBefore = 0, r.space.used
	}
}

// HasSpace reports whether this shard accepts new data. If not, it still accepts deletes.
func (r *Replica) HasSpace() bool { return r.space.has(0) }

// IsFull reports whether the node is full.
func (r *Replica) IsFull() bool { return r.space.State == core.SpaceFull }

// Fits reports whether the record of a guarded key, of about so many bytes, leaves the node below the full threshold.
func (r *Replica) Fits(key kvstore.GuardedKey, bytes int) bool {
	return r.space.has(footprint(len(key.Data()), bytes))
}

// Reserve counts the space of such a record if it is allowed, and otherwise a refusal.
func (r *Replica) Reserve(key kvstore.GuardedKey, bytes int, allowed bool) {
	if !allowed {
		r.space.refused++
		return
	}
	r.space.used += footprint(len(key.Data()), bytes)
}

// FitsReserve reports whether a full node can let its store grow by so many bytes, which may be negative.
func (r *Replica) FitsReserve(bytes int) bool { return bytes <= 0 || r.space.fits(uint64(bytes)) }

// CanSpare is like FitsReserve, for a change that deletes nothing. It leaves a part of the reserve to the deletes.
func (r *Replica) CanSpare(bytes int) bool {
	return bytes <= 0 || r.space.fits(uint64(bytes)+r.space.ForDeletes)
}

// FitsErasure reports whether a full node can store a new record of so many bytes until it is erased.
func (r *Replica) FitsErasure(bytes int) bool {
	s := &r.space
	return s.fits(uint64(bytes)) || s.used+s.usedBefore+uint64(bytes) <= s.ForErasures
}

// CanRefill reports whether a full node can store so many bytes that its earlier disk has had.
func (r *Replica) CanRefill(bytes int) bool { return r.space.fitsRefill(uint64(bytes)) }

// MayRewrite reports whether a full node may replace a record by one of the same size. On a disk, the old record takes space until the
// engine compacts it. promised says that the node has just done so for a promise, and the change follows.
func (r *Replica) MayRewrite(bytes int, promised bool) bool {
	s, limit := &r.space, uint64(rewriteBytes)
	if promised { // a key cannot be read until a round has ended its promise
		limit += rewriteBytes + uint64(bytes)
	}
	// The record itself may exceed the limit. Otherwise a large value could never be deleted, because a delete needs a promise.
	return s.KeepsHeadroom || s.fits(uint64(bytes)) || s.used+s.usedBefore < limit
}

// KeepsHeadroom returns core.Space.KeepsHeadroom.
func (r *Replica) KeepsHeadroom() bool { return r.space.KeepsHeadroom }

// SpaceRefusals returns how often data was refused for lack of space since the start.
func (r *Replica) SpaceRefusals() uint64 { return r.space.refused }

// footprint returns the most that a write of a record adds to the store, with its index entries.
func footprint(keyBytes, size int) uint64 { return uint64(size + pairsPerKey*(keyBytes+pairBytes)) }

// has reports whether so many bytes of new data may be stored.
func (s *space) has(bytes uint64) bool {
	// Deletes and the engine need the space that a full node has left. If new data used it up, the node would stop.
	return s.State != core.SpaceFull && s.fits(bytes)
}

// fits reports whether so many bytes are within the allowance.
func (s *space) fits(bytes uint64) bool {
	return s.Allowance == core.UnlimitedSpace || s.used+s.usedBefore+bytes <= s.Allowance
}

// fitsRefill reports whether a refill may store so many bytes. The earlier disk may have been full, and a node that has just become
// full has used a part of its reserve. So without the reserve, the same data would not fit again.
func (s *space) fitsRefill(bytes uint64) bool {
	if s.KeepsHeadroom { // deletes need no reserve
		return s.fits(bytes)
	}
	return s.fits(bytes + s.ForDeletes)
}

// reserve reports whether a key's set may change from before to after, and counts the bytes that this needs.
func (s *space) reserve(key kvstore.Key, before, after version.Siblings) bool {
	if s.Allowance == core.UnlimitedSpace && s.State != core.SpaceFull {
		return true
	}
	need := footprint(key.Len(), after.Size())
	fits := s.has(need) || s.refilling && s.fitsRefill(need) || s.fitsDelete(key, before, after) || s.fitsTombstone(key, before, after)
	if !fits {
		s.refused++
		return false
	}
	s.used += need
	return true
}

// fitsDelete reports whether a change removes values, and a full node has space for what it adds instead. There cannot be many such
// changes, because each removes a value.
func (s *space) fitsDelete(key kvstore.Key, before, after version.Siblings) bool {
	growth, left := after.Size()-before.Size(), len(after.Live())
	if left >= len(before.Live()) || growth > maxTombstoneGrowth {
		return false
	}
	if left == 0 {
		growth += kvstore.DueEntryBytes(key.Data())
	}
	// The tombstone of a small value needs more space than the value. Without this limit, deleting many of them would stop the node.
	return s.KeepsHeadroom || growth <= 0 || s.fits(uint64(growth))
}

// fitsTombstone reports whether a change adds only tombstones, and the reserve has space for them. Such a change repeats a delete, is
// concurrent with one, or deletes what this node has missed. The owners can remove a tombstone only when all have the same, so a full
// node that refused the change would never get its space back.
func (s *space) fitsTombstone(key kvstore.Key, before, after version.Siblings) bool {
	growth, left := after.Size()-before.Size(), after.Live()
	isNew := func(v version.Version) bool { return !before.Clock.Covers(v.Dot) }
	switch {
	case after.IsEmpty(), after.Equal(before): // it notes an owner of a hint
		return false
	case len(left) > 0 && (growth > maxTombstoneGrowth || slices.ContainsFunc(left, isNew)):
		return false
	case len(left) > 0, before.IsEmpty():
		// Clients can cause any number of these changes, and free nothing by them. They must not block the deletes that do.
		return s.fits(footprint(key.Len(), after.Size()) + s.ForDeletes)
	case len(before.Live()) > 0:
		growth += kvstore.DueEntryBytes(key.Data())
	}
	return growth <= 0 && s.KeepsHeadroom || s.fits(uint64(max(0, growth)))
}

// headroom returns the kvstore.Write.Headroom of a replica.
func (s *space) headroom(dataKey []byte, set version.Siblings) int {
	if !s.KeepsHeadroom {
		return 0
	}
	live := set.Live()
	if len(live) == 0 {
		return 0
	}
	growth := tombstoneGrowth
	if live[0].Expires == 0 { // otherwise the tombstone takes over its due entry
		growth += kvstore.DueEntryBytes(dataKey)
	}
	for i := 0; i < len(live) && growth > 0; i++ {
		growth -= len(live[i].Data)
	}
	return max(0, growth)
}

// take counts the bytes of a record, if there is space for them.
func (s *space) take(key kvstore.Key, size int) bool {
	need := footprint(key.Len(), size)
	if !s.has(need) {
		return false
	}
	s.used += need
	return true
}
