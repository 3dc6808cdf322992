package guarded

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// tenure is what an owner knows of a partition. Only its first part is stored.
type tenure struct {
	keystate.Tenure

	ceilingBatch uint64      // makes the ceiling durable
	forgotten    core.Ballot // a promise to a short round whose key is not known any more, so it holds for all keys
	// lost is at least each promise for a write that may have failed, and of which the record of its key shows nothing. It is 0
	// when catch-up has found that no owner has such a write.
	lost core.Ballot
}

const (
	// recentBytes limits the durable writes that a shard keeps in memory. A round reads its record for each question, and the
	// next round of a lock or counter follows soon.
	recentBytes = 2 << 20
	// With many shards, each keeps a part of that, but at least minRecentBytes.
	minRecentBytes = 256 << 10
	// writeOverhead is the memory that a write needs there beside its key and value.
	writeOverhead = 128
)

// Cache keeps durable records in memory, in the space that the node has for records of all kinds. Package replica implements it.
type Cache interface {
	// CachedRecord returns the record at a store key, or nil. It must not be changed.
	CachedRecord(key []byte) []byte
	// CachesRecord reports whether CachedRecord probably has a record.
	CachesRecord(key []byte) bool
	// CacheRecord replaces the record at a store key, or removes it if value is nil. It may keep value.
	CacheRecord(key string, value []byte)
}

// records shows the store with the recent writes, also those that are not durable yet.
type records struct {
	base    kvstore.Store
	cache   Cache                      // it may have an old record of a key that is in recent
	batch   uint64                     // which will contain the next write
	synced  uint64                     // the latest batch that is known to be durable
	recent  map[string]recentWrite     // by store key
	order   []recentKey                // in the order of their batches
	bytes   int                        // of the writes in order
	limit   int                        // of bytes, for durable writes
	pinned  map[string]keystate.Record // durable records, also missing ones, that a running round will need again; by store key
	tenures map[ring.Partition]tenure
	damaged [][]byte // store keys of records that the disk has lost

	// changedBy is a Mono since which no record has changed that is not in recent.
	changedBy time.Duration
}

type recentWrite struct {
	value     []byte // nil: the record is removed
	batch     uint64
	durableAt time.Duration // Mono; only set when the batch is durable
}

type recentKey struct {
	key   string
	batch uint64
	bytes int
}

func newRecords(base kvstore.Store, cache Cache, shards int) records {
	limit := max(minRecentBytes, share.Of(recentBytes, shards))
	return records{
		base: base, cache: cache, batch: 1, limit: limit,
		recent: map[string]recentWrite{}, pinned: map[string]keystate.Record{}, tenures: map[ring.Partition]tenure{},
	}
}

// get returns the value of a store key or nil, and the batch that makes this durable or 0. ok is false if the record is
// damaged, or the store has failed.
func (s *records) get(key []byte, out *core.Out) (value []byte, batch uint64, ok bool) {
	if w, found := s.recent[string(key)]; found {
		if w.batch > s.synced {
			batch = w.batch
		}
		return w.value, batch, true
	}
	if value := s.cache.CachedRecord(key); value != nil {
		return value, 0, true
	}
	switch value, err := s.base.Get(key); {
	case err == nil:
		s.cache.CacheRecord(string(key), value)
		return value, 0, true
	case errors.Is(err, kvstore.ErrNotFound):
		return nil, 0, true
	case errors.Is(err, kvstore.ErrDamaged):
		s.noteDamaged(key)
	default:
		fail(err, out)
	}
	return nil, 0, false
}

// unchangedFor returns a time for which a durable record has stayed the same, or has been missing.
func (s *records) unchangedFor(now core.Now, key []byte) time.Duration {
	return now.Mono - max(s.changedBy, s.recent[string(key)].durableAt)
}

// isInMemory reports whether get probably needs no read of the store.
func (s *records) isInMemory(key []byte) bool {
	_, found := s.recent[string(key)]
	return found || s.cache.CachesRecord(key)
}

func (s *records) noteDamaged(key []byte) {
	if !slices.ContainsFunc(s.damaged, func(k []byte) bool { return string(k) == string(key) }) {
		s.damaged = append(s.damaged, key)
	}
}

// fail stops the node if there is an error, and reports whether there is.
func fail(err error, out *core.Out) bool {
	if err != nil {
		out.Failed = errors.Join(out.Failed, fmt.Errorf("reading guarded keys: %w", err))
	}
	return err != nil
}

// put writes a value, or removes the key if it is nil. It returns the batch that makes this durable.
func (s *records) put(key, value []byte, out *core.Out) uint64 {
	out.Writes, out.Sync = append(out.Writes, kvstore.Write{Key: key, Value: value, Delete: value == nil}), true
	name, bytes := string(key), len(key)+len(value)+writeOverhead
	s.recent[name] = recentWrite{value: value, batch: s.batch}
	delete(s.pinned, name)
	s.order, s.bytes = append(s.order, recentKey{name, s.batch, bytes}), s.bytes+bytes
	return s.batch
}

// replace is put for the record of a key. It tells the engine how much space the old state leaves behind.
func (s *records) replace(key kvstore.GuardedKey, old, value []byte, out *core.Out) uint64 {
	batch := s.put(key.Data(), value, out)
	out.Writes[len(out.Writes)-1].Frees = len(old)
	return batch
}

// durable is called when batch n is durable, and with it all before it.
func (s *records) durable(now core.Now, n uint64) {
	invariant.Check(n < s.batch, "a batch ends before it becomes durable")
	for i := len(s.order) - 1; i >= 0 && s.order[i].batch > s.synced; i-- {
		if w := s.recent[s.order[i].key]; w.batch <= n {
			w.durableAt = now.Mono
			s.recent[s.order[i].key] = w
		}
	}
	s.synced = n
	s.evict(s.limit)
}

// pending returns the latest batch with a write, or 0 if that is durable.
func (s *records) pending() uint64 {
	if n := len(s.order); n > 0 && s.order[n-1].batch > s.synced {
		return s.order[n-1].batch
	}
	return 0
}

// evict moves the oldest durable writes to the cache, until the others have at most so many bytes.
func (s *records) evict(keep int) {
	for s.bytes > keep && s.order[0].batch <= s.synced {
		oldest := s.order[0]
		if w := s.recent[oldest.key]; w.batch == oldest.batch {
			s.cache.CacheRecord(oldest.key, w.value)
			s.changedBy = max(s.changedBy, w.durableAt)
			delete(s.recent, oldest.key)
		}
		s.order[0], s.order, s.bytes = recentKey{}, s.order[1:], s.bytes-oldest.bytes
	}
	invariant.Check(len(s.recent) <= len(s.order) && (s.bytes == 0) == (len(s.order) == 0), "each recent write is counted until it is evicted")
}

// record returns the record of a key, whatever its tenure is.
func (s *records) record(key kvstore.GuardedKey, out *core.Out) (r keystate.Record, batch uint64, ok bool) {
	if r, ok = s.pinned[string(key.Data())]; ok {
		return r, 0, true
	}
	value, batch, ok := s.get(key.Data(), out)
	if value == nil {
		return r, batch, ok
	}
	r, err := keystate.DecodeRecord(value)
	r.Indexed = r.Index()
	return r, batch, !fail(err, out)
}

func (s *records) tenure(p ring.Partition, out *core.Out) (t tenure, ok bool) {
	if t, ok = s.tenures[p]; ok {
		return t, true
	}
	value, _, ok := s.get(kvstore.TenureKey(p), out)
	if value != nil {
		var err error
		t.Tenure, err = keystate.DecodeTenure(value)
		ok = !fail(err, out)

		// An earlier process may have promised any ballot up to the ceiling in memory. If this one voted for a lower ballot, the
		// state of that short round could replace a value that was decided without it.
		t.forgotten = t.Ceiling

		// One of these rounds may have left a failed write at a single peer, which reads must not overlook.
		t.lost = t.Ceiling
	}
	if ok {
		s.tenures[p] = t
	}
	return t, ok
}

func (s *records) putTenure(p ring.Partition, t tenure, out *core.Out) {
	old := s.tenures[p]
	invariant.Require(t.Since != old.Since || t.Floor >= old.Floor && t.Ceiling >= old.Ceiling, "the promise for a partition never falls within a tenure")
	s.tenures[p] = t
	s.put(kvstore.TenureKey(p), t.Encode(), out)
}

// scan calls f with the records at the positions first to last that follow a key, up to the limit. It may miss writes that
// are not durable. through is the last key that it has read, or zero if no more follow.
func (s *records) scan(first, last ring.Position, after kvstore.GuardedKey, limit kvstore.Limit, out *core.Out, f func(kvstore.GuardedKey, keystate.Record)) (through kvstore.GuardedKey) {
	return s.scanRange(rangeAfter(first, last, after), limit, out, f)
}

// rangeAfter returns the range of the records at the positions first to last that follow a key. From may be behind To.
func rangeAfter(first, last ring.Position, after kvstore.GuardedKey) kvstore.KeyRange {
	from, to := kvstore.GuardedRange(first, last)
	return kvstore.KeyRange{From: kvstore.StartAfter(from, after.Data()), To: to}
}

// scanRanges is scan for ascending ranges of store keys, which share the limit.
func (s *records) scanRanges(ranges []kvstore.KeyRange, limit kvstore.Limit, out *core.Out, f func(kvstore.GuardedKey, keystate.Record)) (through kvstore.GuardedKey) {
	var last kvstore.GuardedKey
	for i := 0; i < len(ranges) && through.IsZero(); i++ {
		if limit.Keys <= 0 || limit.Bytes <= 0 {
			return last
		}
		through = s.scanRange(ranges[i], limit, out, func(key kvstore.GuardedKey, r keystate.Record) {
			last = key
			limit.Keys--
			limit.Bytes -= len(key.Data()) + len(r.State)
			f(key, r)
		})
	}
	return through
}

func (s *records) scanRange(keys kvstore.KeyRange, limit kvstore.Limit, out *core.Out, f func(kvstore.GuardedKey, keystate.Record)) (through kvstore.GuardedKey) {
	from, to := keys.From, keys.To
	for from != nil && through.IsZero() && out.Failed == nil { // a scan may find only damaged records
		var err error
		from, err = s.base.Scan(from, to, limit, func(key, value []byte) bool {
			through = kvstore.GuardedKeyAt(key)
			if !limit.Only.Matches(key) {
				return true
			}
			r, err := keystate.DecodeRecord(value)
			if fail(err, out) {
				return false
			}
			f(through, r)
			return true
		})
		fail(err, out)
	}
	if from == nil {
		return kvstore.GuardedKey{}
	}
	return through
}

// scanLatest calls f with the records in [from, next), including the writes that are not durable. next is nil if it has reached to.
func (s *records) scanLatest(from, to []byte, limit kvstore.Limit, out *core.Out, f func(kvstore.GuardedKey, keystate.Record)) (next []byte) {
	values := map[string][]byte{}
	next, err := s.base.Scan(from, to, limit, func(key, value []byte) bool {
		values[string(key)] = value
		return true
	})
	if fail(err, out) {
		return nil
	}
	if next != nil {
		to = next
	}
	for i := len(s.order) - 1; i >= 0 && s.order[i].batch > s.synced; i-- {
		if key := s.order[i].key; key >= string(from) && key < string(to) {
			values[key] = s.recent[key].value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if values[key] == nil {
			continue // its removal is pending
		}
		r, err := keystate.DecodeRecord(values[key])
		if fail(err, out) {
			return nil
		}
		f(kvstore.GuardedKeyAt([]byte(key)), r)
	}
	return next
}
