package replica

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file has what a replica does with the hidden content of counters, sets and maps (see package expiry).

// eviction is the state of EvictHidden.
type eviction struct {
	ranges    int            // of the due index that this pass has finished; each partition has two
	from      map[int][]byte // where each range goes on
	evictions telemetry.Evictions
}

// Evictions returns how often this shard has destroyed hidden content without a removal round.
func (r *Replica) Evictions() telemetry.Evictions { return r.eviction.evictions }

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

// RemoveVersions removes versions from a key, and keeps its clock. The caller must know from a removal round that they have expired
// on all holders.
func (r *Replica) RemoveVersions(key kvstore.Key, versions version.Clock, out *core.Out) {
	if rec, found, _, _ := r.load(key.Data(), out); found {
		after := rec
		after.set = rec.set.WithoutVersions(versions)
		r.put(key.Data(), rec, after, out)
	}
}

// IsNearlyFull reports whether the node is nearly full.
func (r *Replica) IsNearlyFull() bool { return r.space.NearlyFull }

// EvictHidden drops the data of members and fields that have expired until a time, up to the limit. A nearly full node does that
// instead of waiting for a removal round, which a dead member can block. done is true after the last partition.
func (r *Replica) EvictHidden(until int64, limit kvstore.Limit, out *core.Out) (bytes int, done bool) {
	e := &r.eviction
	kind, from, to := r.hiddenRange(until)
	if from == nil {
		e.ranges = 0
		return 0, true
	}
	if e.from == nil {
		e.from = make(map[int][]byte)
	}
	entries, next := r.DueEntries(from, to, limit, out)
	for _, entry := range entries {
		if bytes >= limit.Bytes {
			next = entry
			break
		}
		bytes += len(entry) + r.evictHidden(entry, until, out)
	}
	e.from[e.ranges] = next
	if next == nil && kind == kvstore.DueExpired { // these keys get no more hidden lives, so the next pass skips them
		e.from[e.ranges] = to
	}
	if next == nil {
		e.ranges++
	}
	return bytes, false
}

// hiddenRange returns the entries that EvictHidden reads next, or nil at the end of a pass.
func (r *Replica) hiddenRange(until int64) (kind kvstore.DueKind, from, to []byte) {
	e, kinds := &r.eviction, [...]kvstore.DueKind{kvstore.DueExpired, kvstore.DueHidden}
	if e.ranges >= len(kinds)*len(r.due.expiries) {
		return 0, nil, nil
	}
	kind = kinds[e.ranges%len(kinds)]
	from, to = kvstore.DueRange(ring.Partition(e.ranges/len(kinds)*r.config.Shards+r.config.Shard), kind, 0, until)
	if earlier := e.from[e.ranges]; earlier != nil && string(earlier) < string(to) {
		from = earlier
	}
	return kind, from, to
}

func (r *Replica) evictHidden(entry []byte, until int64, out *core.Out) (bytes int) {
	_, _, _, storeKey, _ := kvstore.ParseDueKey(entry)
	rec, current := r.loadDue(entry, out)
	after := rec
	after.set = expiry.DropHidden(rec.set, until)
	if current && !after.set.Equal(rec.set) {
		r.eviction.evictions.ForSpace++
		r.unwatched(func() { r.put(storeKey, rec, after, out) })
	}
	return rec.set.Size()
}
