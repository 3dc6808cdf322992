package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// recordOverhead is the approximate size of a record without its key and versions: the
// clock, and the engine's own data.
const recordOverhead = 256

// space limits the data that this shard stores.
type space struct {
	core.Space // the latest measurement; unlimited before the first one
	// used is the number of bytes stored since the latest measurement, and usedBefore
	// those between the previous two. The latest measurement may not include
	// usedBefore.
	used, usedBefore uint64
	refused          uint64 // writes, sets and hints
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

// HasSpace reports whether this shard accepts data that needs more space. If not, it
// still accepts changes that free space.
func (r *Replica) HasSpace() bool { return r.space.has(0) }

// Reserve reports whether a record of a guarded key may be written, and counts its bytes. Without space it asks needed.
func (r *Replica) Reserve(key core.GuardedKey, bytes int, needed func() bool) bool {
	need := uint64(len(key.Data()) + bytes + recordOverhead)
	if !r.space.has(need) && !needed() {
		r.space.refused++
		return false
	}
	r.space.used += need
	return true
}

// FitsReserve reports whether so many bytes fit into the space that a full node has left for reads of guarded keys.
func (r *Replica) FitsReserve(bytes int) bool {
	return r.space.used+r.space.usedBefore+uint64(bytes) <= r.space.Reserve
}

// SpaceRefusals returns how often data was refused for lack of space since the start.
func (r *Replica) SpaceRefusals() uint64 { return r.space.refused }

// has reports whether the given number of bytes may be stored.
func (s *space) has(bytes uint64) bool {
	switch {
	case s.Allowance == core.UnlimitedSpace:
		return true
	case s.State == core.SpaceFull:
		// The engine needs the disk space that is left. If new data used it up, the node would stop.
		return false
	}
	return s.used+s.usedBefore+bytes <= s.Allowance
}

// reserve reports whether a key's set may change from before to after, and counts the
// bytes that this needs. A change to fewer values with no more bytes is always allowed.
// It frees space when the engine reclaims the old data, and there cannot be many such
// changes, because each removes a value.
func (s *space) reserve(key core.Key, before, after version.Siblings) bool {
	if s.Allowance == core.UnlimitedSpace {
		return true
	}
	size := after.Size()
	need := uint64(key.Len() + size + recordOverhead)
	frees := len(after.Live()) < len(before.Live()) && size <= before.Size()
	if !frees && !s.has(need) {
		s.refused++
		return false
	}
	s.used += need
	return true
}

// take counts the bytes of a record, if there is space for them.
func (s *space) take(key core.Key, size int) bool {
	need := uint64(key.Len() + size + recordOverhead)
	if !s.has(need) {
		return false
	}
	s.used += need
	return true
}
