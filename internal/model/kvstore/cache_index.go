package kvstore

import (
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The cache index has a tally for each partition, and a small entry for each value in a cache. Package guarded keeps it. The store key
// of an entry has the partition, the database and the store key of the value's record.

// cacheEntryHeaderBytes is the length of an entry's store key without that of its record.
const cacheEntryHeaderBytes = 1 + 4 + 1

// CacheTallyKey returns the store key of the sizes of the caches in a partition.
func CacheTallyKey(p ring.Partition) []byte {
	return binary.BigEndian.AppendUint32([]byte{prefixCacheTally}, uint32(p))
}

// AllCacheTallies returns the range [from, to) of all tallies of the cache index.
func AllCacheTallies() (from, to []byte) {
	return []byte{prefixCacheTally}, []byte{prefixCacheTally + 1}
}

// CacheEntryKey returns the store key of a key's entry in the cache index.
func CacheEntryKey(p ring.Partition, key GuardedKey) []byte {
	return append(cacheEntryHeader(p, key.Database(), len(key.data)), key.data...)
}

// CacheEntryRange returns the range [from, to) of a partition's entries for the databases first to last, both included.
func CacheEntryRange(p ring.Partition, first, last Database) (from, to []byte) {
	return cacheEntryHeader(p, first, 0), cacheEntryHeader(p, last+1, 0)
}

func cacheEntryHeader(p ring.Partition, database Database, more int) []byte {
	b := append(make([]byte, 0, cacheEntryHeaderBytes+more), prefixCacheEntry)
	return append(binary.BigEndian.AppendUint32(b, uint32(p)), byte(database))
}

// ParseCacheIndexKey returns the partition of a tally or an entry, and the key of an entry. ok is false for other store keys.
func ParseCacheIndexKey(storeKey []byte) (p ring.Partition, key GuardedKey, ok bool) {
	switch {
	case len(storeKey) == 1+4 && storeKey[0] == prefixCacheTally:
	case len(storeKey) > cacheEntryHeaderBytes && storeKey[0] == prefixCacheEntry && IsGuardedKey(storeKey[cacheEntryHeaderBytes:]):
		key = GuardedKeyAt(storeKey[cacheEntryHeaderBytes:])
	default:
		return 0, key, false
	}
	return ring.Partition(binary.BigEndian.Uint32(storeKey[1:])), key, true
}

// IsCacheIndexKey reports whether a store key is that of a tally or an entry of the cache index.
func IsCacheIndexKey(storeKey []byte) bool {
	_, _, ok := ParseCacheIndexKey(storeKey)
	return ok
}
