package replica

import (
	"bytes"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// packedCache keeps encoded records side by side in large segments. A small record needs a quarter of the memory that it
// needs in the cache of decoded ones, and the garbage collector has nothing to scan. When the cache is full, it drops its
// oldest segment. It is also compacted once half of its memory is unused, so that keys which expire do not fill it.
type packedCache struct {
	limit    int              // of size; if it is 0, nothing is kept
	index    map[uint64]place // by the hash of the key; of two keys with one hash, the later one stays
	segments [][]byte         // of slots, the oldest first; only the last one grows
	first    uint32           // the number of segments[0]
	reserved int              // the capacity of all segments
	used     int              // the size of the slots in the index
	credit   int              // bytes of segments that compact may read

	// shared has the values of the records that were put with share. Their slots have only the key.
	shared      map[uint64][]byte
	sharedBytes int
}

// place is where a slot begins.
type place struct{ segment, offset uint32 }

// slot has its own size, the size of the value and that of the key, then the key, the value, and unused bytes.
type slot []byte

const (
	slotHeader = 4 + 4 + 2
	// slotAlign rounds up the sizes of slots, so that most overwrites fit into the slot of the old record.
	slotAlign = 16
	// indexBytes is the memory of an entry of the index.
	indexBytes = 32
	// maxSegmentBytes is the size of a segment with small records. It limits the records that a step drops at once.
	maxSegmentBytes = 128 << 10
	// compactRatio is how many bytes of segments are compacted for each byte that is freed. It limits the work of a step.
	compactRatio = 4
)

func newPackedCache(limit int) packedCache {
	return packedCache{limit: limit, index: make(map[uint64]place), shared: make(map[uint64][]byte)}
}

// slotAt returns the slot at the start of b.
func slotAt(b []byte) slot { return b[:binary.LittleEndian.Uint32(b)] }

func (s slot) key() []byte { return s[slotHeader:][:binary.LittleEndian.Uint16(s[8:])] }

func (s slot) value() []byte { return s[slotHeader+len(s.key()):][:binary.LittleEndian.Uint32(s[4:])] }

func (s slot) fill(key string, value []byte) {
	binary.LittleEndian.PutUint32(s, uint32(len(s)))
	binary.LittleEndian.PutUint32(s[4:], uint32(len(value)))
	binary.LittleEndian.PutUint16(s[8:], uint16(len(key)))
	copy(s[slotHeader:], key)
	copy(s[slotHeader+len(key):], value)
}

// size returns the memory in bytes, including that of slots that are no longer used.
func (c *packedCache) size() int { return c.reserved + c.sharedBytes + indexBytes*len(c.index) }

// find returns the slot for a hash, or nil.
func (c *packedCache) find(hash uint64) slot {
	at, ok := c.index[hash]
	if !ok {
		return nil
	}
	return slotAt(c.segments[at.segment-c.first][at.offset:])
}

// has reports whether there is a record for the hash of a key.
func (c *packedCache) has(key []byte) bool { return c.find(xxhash.Sum64(key)) != nil }

// get returns a key's record, or nil. It is a copy, unless the record was put with share.
func (c *packedCache) get(key []byte) []byte {
	hash := xxhash.Sum64(key)
	s := c.find(hash)
	if s == nil || !bytes.Equal(s.key(), key) {
		return nil
	}
	if value, ok := c.shared[hash]; ok {
		return value
	}
	return bytes.Clone(s.value())
}

// share is put for an immutable record that is too large to be copied for each read.
func (c *packedCache) share(key string, value []byte) {
	hash := xxhash.Sum64String(key)
	if slotHeader+len(key)+cap(value) > c.limit/maxEntryShare {
		c.free(hash)
		return
	}
	c.put(key, nil)
	if c.find(hash) != nil {
		c.shared[hash] = value
		c.sharedBytes += cap(value)
		c.evict()
	}
}

// unshare removes the shared value for a hash, if there is one.
func (c *packedCache) unshare(hash uint64) {
	if value, ok := c.shared[hash]; ok {
		c.sharedBytes -= cap(value)
		delete(c.shared, hash)
	}
}

// put replaces the record of a key. If the new record is too large, the key has none afterwards.
func (c *packedCache) put(key string, value []byte) {
	hash, size := xxhash.Sum64String(key), slotHeader+len(key)+len(value)
	if size > c.limit/maxEntryShare {
		c.free(hash)
		return
	}
	c.unshare(hash)
	s := c.find(hash)
	if len(s) < size {
		c.free(hash)
		s, c.index[hash] = c.addSlot((size + slotAlign - 1) / slotAlign * slotAlign)
	}
	s.fill(key, value)
	c.evict()
}

// evict drops the oldest records until the size is within the limit.
func (c *packedCache) evict() {
	for c.size() > c.limit {
		c.freeOldest(func(hash uint64, _ slot) { c.unshare(hash) })
	}
}

func (c *packedCache) remove(key string) { c.free(xxhash.Sum64String(key)) }

// free removes the record for a hash, if there is one.
func (c *packedCache) free(hash uint64) {
	if s := c.find(hash); s != nil {
		c.unshare(hash)
		delete(c.index, hash)
		c.used -= len(s)
		c.compact(compactRatio * len(s))
		c.evict() // the moved records may have needed a new segment
	}
}

// compact moves the records of the oldest segments to the end, while more than half of the memory is unused.
func (c *packedCache) compact(credit int) {
	c.credit += credit
	for len(c.segments) > 1 && 2*c.used < c.reserved {
		if c.credit < cap(c.segments[0]) {
			return
		}
		c.credit -= cap(c.segments[0])
		c.freeOldest(c.moveToEnd)
	}
	c.credit = 0
}

// addSlot appends a slot to the last segment, or to a new one that has room for a whole number of such slots.
func (c *packedCache) addSlot(size int) (slot, place) {
	last := len(c.segments) - 1
	if last < 0 || len(c.segments[last])+size > cap(c.segments[last]) {
		capacity := size * max(1, min(maxSegmentBytes, c.limit/maxEntryShare)/size)
		c.segments = append(c.segments, make([]byte, 0, capacity))
		c.reserved += capacity
		last++
	}
	c.used += size
	offset := len(c.segments[last])
	c.segments[last] = c.segments[last][:offset+size]
	return c.segments[last][offset:], place{c.first + uint32(last), uint32(offset)}
}

// moveToEnd copies a slot that has left the index into a new one.
func (c *packedCache) moveToEnd(hash uint64, s slot) {
	moved, at := c.addSlot(len(s))
	copy(moved, s)
	c.index[hash] = at
}

// freeOldest frees the oldest segment, and calls dropped for each of its records.
func (c *packedCache) freeOldest(dropped func(hash uint64, s slot)) {
	segment := c.segments[0]
	for offset := 0; offset < len(segment); {
		s := slotAt(segment[offset:])
		hash := xxhash.Sum64(s.key())
		if at, ok := c.index[hash]; ok && at == (place{c.first, uint32(offset)}) {
			delete(c.index, hash)
			c.used -= len(s)
			dropped(hash, s)
		}
		offset += len(s)
	}
	c.segments[0] = nil
	c.segments, c.first, c.reserved = c.segments[1:], c.first+1, c.reserved-cap(segment)
	invariant.Check(0 <= c.used && c.used <= c.reserved, "the slots of the packed cache are in its segments")
	invariant.Check((c.reserved == 0) == (len(c.segments) == 0), "the packed cache counts the memory of its segments")
}
