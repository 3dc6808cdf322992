package replica

import (
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// cache keeps records in memory, so that a key in use is neither read from the engine
// nor decoded each time. It has all pending records, whose batch is not complete, and
// durable ones up to its limit. All writes to its keys pass through the overlay, which
// updates the cache. So it never differs from the engine. Pending and durable records
// share one table, because a write to a key in use needs both: the old record, and the
// new one while it is pending and when it is durable.
//
// Durable records are evicted by the CLOCK algorithm. A hand moves around the entries.
// It clears the mark of a record that was read since the last round, and evicts a
// record without a mark. A new record has no mark. So keys that are written once, by a
// bulk load for example, evict each other, and not those that are read often.
//
// A record shares the memory of its stored value, not that of the message that it came
// in. Otherwise a few records would keep messages with hundreds of others in memory.
//
// Evicted records move to packed. It may have an old record of a key that has an entry. So it is only read for keys
// without an entry, and each key that loses its entry is replaced or removed there. It also has the records of guarded keys.
type cache struct {
	limit, size int            // bytes of the durable records (costOf); if limit is 0, none are kept
	entryShare  int            // see maxEntryShare
	index       map[string]int // of the entry of each key
	entries     []cacheEntry   // the hand moves around them; entries without a key are free
	free        []int          // indexes of the free entries
	hand        int
	hits        uint64 // reads of durable records in the cache; reads of pending ones are not counted
	misses      uint64
	packed      packedCache
	packedLimit int  // bytes that packed has in any case
	lends       bool // packed has had a guarded key, so it also gets the bytes that the entries do not use
}

// cacheEntry is one record.
type cacheEntry struct {
	key        string // store key of the data or hint record
	value      []byte // the encoded record
	record     record // decoded from value, shares its memory; read it with decoded
	batch      uint64 // the batch that makes it durable, or 0 if it is
	deleted    bool   // the pending write removes the record
	referenced bool   // read since the hand passed
}

// decoded returns the record. After a change of a large key, the entry has only an excerpt until this is called.
func (e *cacheEntry) decoded() record {
	if e.record.isExcerpt {
		e.record = mustDecode(e.value)
	}
	return e.record
}

const (
	// entryOverhead is the memory of a record without its key and value: the entry, the
	// index, and the decoded record with one version and the clock entries of three
	// nodes.
	entryOverhead = 640
	// maxEntryShare limits a record to this fraction (1/8) of the cache. Otherwise a
	// few very large sets could fill it.
	maxEntryShare = 8
)

func newCache(limit, packedLimit, shards int) cache {
	// More shards have smaller caches, which should still accept the same records.
	entryShare := max(2, share.Of(maxEntryShare, shards))
	return cache{limit: limit, entryShare: entryShare, index: make(map[string]int), packed: newPackedCache(packedLimit), packedLimit: packedLimit}
}

// costOf returns the memory that a record takes in the cache, in bytes.
func costOf[K string | []byte](key K, value []byte) int { return len(key) + len(value) + entryOverhead }

// get returns the entry of a key, or nil. Do not change the entry, and do not use it
// after the next call.
func (c *cache) get(key []byte) *cacheEntry {
	e := c.findOrUnpack(key)
	switch {
	case e == nil:
		c.misses++
	case e.batch == 0:
		c.hits++
		e.referenced = true
	}
	return e
}

// findOrUnpack returns the same as get, but does not count as a read.
func (c *cache) findOrUnpack(key []byte) *cacheEntry {
	if e := c.find(key); e != nil {
		return e
	}
	value := c.packed.get(key)
	if value == nil {
		return nil
	}
	r, err := decodeRecord(value)
	if err != nil {
		return nil // the read of the engine reports it
	}
	return c.addDurable(key, value, r)
}

// dropPacked drops all packed records.
func (c *cache) dropPacked() { c.packed = newPackedCache(c.packed.limit) }

// find returns the entry that a key already has, or nil.
func (c *cache) find(key []byte) *cacheEntry {
	if i, ok := c.index[string(key)]; ok {
		return &c.entries[i]
	}
	return nil
}

// has reports whether a key's record is probably in memory.
func (c *cache) has(key []byte) bool { return c.find(key) != nil || c.packed.has(key) }

// batchOf returns the batch that makes the key's state durable, or 0 if it is.
func (c *cache) batchOf(key []byte) uint64 {
	if e := c.find(key); e != nil {
		return e.batch
	}
	return 0
}

// setPending stores a pending write, which replaces the key's entry. The returned index
// is valid until markDurable is called with it.
func (c *cache) setPending(key []byte, w cacheEntry) (index int) {
	i := c.indexFor(key)
	e := &c.entries[i]
	w.key, w.referenced = e.key, e.referenced
	*e = w
	return i
}

// markDurable is called when the pending write at index i is durable. It releases the
// entry if the record was removed or is too large for the cache.
func (c *cache) markDurable(i int) {
	e := &c.entries[i]
	invariant.Check(e.batch != 0, "a write becomes durable only once")
	cost := costOf(e.key, e.value)
	if e.deleted || cost > c.limit/c.entryShare {
		c.packed.remove(e.key)
		c.release(i)
		return
	}
	e.batch = 0
	c.size += cost
	c.evict(i)
}

// addDurable adds a durable record and returns its entry, or nil if it is too large. The record shares the memory of value.
func (c *cache) addDurable(key, value []byte, r record) *cacheEntry {
	cost := costOf(key, value)
	if cost > c.limit/c.entryShare {
		return nil
	}
	i := c.indexFor(key)
	e := &c.entries[i]
	invariant.Check(e.batch == 0 && e.value == nil, "a record from the disk never replaces a cached one")
	e.value, e.record = value, r
	c.size += cost
	c.evict(i)
	return e
}

// indexFor returns the index of the key's entry, or of a new one. The caller must
// replace the content of the entry, whose size is no longer counted.
func (c *cache) indexFor(key []byte) int {
	if i, ok := c.index[string(key)]; ok {
		if e := &c.entries[i]; e.batch == 0 {
			c.size -= costOf(e.key, e.value)
		}
		return i
	}
	i := c.allocate()
	c.entries[i].key = string(key)
	c.index[c.entries[i].key] = i
	return i
}

// keys returns the keys of all entries, in no particular order.
func (c *cache) keys() (keys [][]byte) {
	for i := range c.entries {
		if c.entries[i].key != "" {
			keys = append(keys, []byte(c.entries[i].key))
		}
	}
	return keys
}

// release frees an entry. Its size must not be counted any more.
func (c *cache) release(i int) {
	delete(c.index, c.entries[i].key)
	c.entries[i] = cacheEntry{}
	c.free = append(c.free, i)
	invariant.Check(len(c.index)+len(c.free) == len(c.entries), "each entry of the cache has a key or is free")
}

// allocate returns the index of a free entry.
func (c *cache) allocate() int {
	if n := len(c.free); n > 0 {
		i := c.free[n-1]
		c.free = c.free[:n-1]
		return i
	}
	c.entries = append(c.entries, cacheEntry{})
	return len(c.entries) - 1
}

// evict removes durable records until the size is within the limit. It keeps the record
// at index except, which fits by itself. Each step clears a mark or removes a record,
// so it ends within two rounds.
func (c *cache) evict(except int) {
	invariant.Check(c.size >= costOf(c.entries[except].key, c.entries[except].value), "the size of the cache includes its newest record")
	for c.size > c.limit {
		switch e := &c.entries[c.hand]; {
		case e.key == "" || e.batch != 0 || c.hand == except:
		case e.referenced:
			e.referenced = false
		default:
			c.size -= costOf(e.key, e.value)
			c.packed.put(e.key, e.value)
			c.release(c.hand)
		}
		c.hand = (c.hand + 1) % len(c.entries)
	}
	c.fitPacked()
}

// fitPacked gives packed its present limit.
func (c *cache) fitPacked() {
	c.packed.limit = c.packedLimit
	if c.lends {
		c.packed.limit += max(0, c.limit-c.size)
	}
	c.packed.evict()
}

// counters returns the hits and misses since the start, and the size.
func (c *cache) counters() telemetry.CacheCounters {
	return telemetry.CacheCounters{Hits: c.hits, Misses: c.misses, Bytes: uint64(c.size + c.packed.size())}
}

// CachedRecord implements guarded.Cache.
func (r *Replica) CachedRecord(key []byte) []byte {
	c := &r.store.cache
	value := c.packed.get(key)
	if value == nil {
		c.misses++
	} else {
		c.hits++
	}
	return value
}

// CachesRecord implements guarded.Cache.
func (r *Replica) CachesRecord(key []byte) bool { return r.store.cache.packed.has(key) }

// maxCopiedRecord is the size of the largest guarded record that each read copies. A read of one field must not pay for the whole hash.
const maxCopiedRecord = 32 << 10

// CacheRecord implements guarded.Cache.
func (r *Replica) CacheRecord(key string, value []byte) {
	c := &r.store.cache
	if value == nil {
		c.packed.remove(key)
		return
	}
	c.lends = true
	c.fitPacked()
	if len(value) > maxCopiedRecord {
		c.packed.share(key, value)
		return
	}
	c.packed.put(key, value)
}
