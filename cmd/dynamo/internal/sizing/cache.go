package sizing

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// cacheOvershoot is the most by which a cache and its tombstones exceed their limits. The writers have the longest delay then.
	cacheOvershoot = 1.2
	// indexOverhead is what an entry in the cache index or in the due index takes beside its key.
	indexOverhead = 24
	// cacheHeadroom is what the memory engine keeps free for the tombstone of a guarded key, beside the key.
	cacheHeadroom = 260
	// dataShare is the share of the memory that dynamo serve allows the data of the memory engine.
	dataShare = 0.5
)

// cacheKeys returns the number of keys in a node's cache at its limit.
func (l load) cacheKeys() float64 {
	return math.Ceil(float64(l.CacheLimit) / float64(l.KeyBytes+l.ValueBytes))
}

// storedByCache returns the same as load.stored, for a cache whose writers outrun eviction. records is the size of the keys' own records.
func (l load) storedByCache(keys, records float64) (entries, data float64) {
	tombstones := float64(l.CacheLimit) / core.TombstoneBytes
	// Each key has an entry in the cache index, and each tombstone has one in the due index.
	entries = 2 * (keys + tombstones)
	data = records + tombstones*float64(l.KeyBytes+recordOverhead) + (keys+tombstones)*float64(l.KeyBytes+indexOverhead)
	return cacheOvershoot * entries, cacheOvershoot * data
}

// memoryForCache returns the memory with which the memory engine is not low on space. Otherwise the node would lower the limit.
func (l load) memoryForCache(keys, entries, data float64) float64 {
	headroom := cacheOvershoot * keys * float64(l.KeyBytes+cacheHeadroom)
	return (entries*kvstore.PairBytes + data + headroom) / usableShare / dataShare
}
