package core

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// FirstCacheDatabase is the lowest database that can have a size limit. A database with a limit is called a cache.
	FirstCacheDatabase = 2

	// MaxCacheDelay is the longest time by which a write is slowed down because writers outrun eviction.
	MaxCacheDelay = 500 * time.Millisecond

	// MinCacheTombstoneAge is for how long a deleted or evicted key of a cache keeps its stamp at least, after the latest write.
	MinCacheTombstoneAge = 8 * time.Second

	// TombstoneBytes is about the memory of a guarded key's tombstone with a short name, including its due entry.
	TombstoneBytes = 400

	// MaxCacheLimitsBytes is more than the length of any result of CacheLimits.String.
	MaxCacheLimitsBytes = 512
)

// CacheLimits has a node's size limit for each database, in bytes. 0 means that the database has no limit.
type CacheLimits [kvstore.MaxDatabase + 1]uint64

// Databases returns the databases that have a limit.
func (l *CacheLimits) Databases() (limited kvstore.Databases) {
	for database := kvstore.Database(FirstCacheDatabase); database <= kvstore.MaxDatabase; database++ {
		if l[database] != 0 {
			limited |= kvstore.OnlyDatabase(database)
		}
	}
	return limited
}

// String returns the exact limits in the syntax of the setting, such as "2=10GiB,3=500MiB". Equal limits give equal texts.
func (l *CacheLimits) String() string {
	var parts []string
	for database := range l.Databases().All() {
		size, units := l[database], []string{"B", "KiB", "MiB", "GiB", "TiB"}
		base := uint64(1024)
		if size%(1<<20) != 0 && size%1000 == 0 {
			base, units = 1000, []string{"B", "kB", "MB", "GB", "TB"}
		}
		for size%base == 0 && len(units) > 1 {
			size /= base
			units = units[1:]
		}
		parts = append(parts, fmt.Sprintf("%d=%d%s", database, size, units[0]))
	}
	return strings.Join(parts, ",")
}

// CacheSize is what a partition, a shard or a node stores of one cache.
type CacheSize struct {
	Bytes, Keys uint64 // of the keys that have a value; Bytes counts their names and their data
	Tombstones  uint64 // records of evicted, expired and deleted keys that are not erased yet
}

// Plus returns the sum of s and o.
func (s CacheSize) Plus(o CacheSize) CacheSize {
	return CacheSize{Bytes: s.Bytes + o.Bytes, Keys: s.Keys + o.Keys, Tombstones: s.Tombstones + o.Tombstones}
}

// Minus returns s without o. No count falls below 0.
func (s CacheSize) Minus(o CacheSize) CacheSize {
	return CacheSize{
		Bytes: s.Bytes - min(s.Bytes, o.Bytes), Keys: s.Keys - min(s.Keys, o.Keys), Tombstones: s.Tombstones - min(s.Tombstones, o.Tombstones),
	}
}

// CacheUsage is the size of a cache, with its counters since the start of the process.
type CacheUsage struct {
	CacheSize
	Added     uint64 // bytes by which writes have made it grow
	Evictions uint64 // that this node has led
	Delayed   uint64 // writes of this node's clients that were slowed down
}

// Plus returns the sum of u and o.
func (u CacheUsage) Plus(o CacheUsage) CacheUsage {
	return CacheUsage{
		CacheSize: u.CacheSize.Plus(o.CacheSize), Added: u.Added + o.Added, Evictions: u.Evictions + o.Evictions, Delayed: u.Delayed + o.Delayed,
	}
}

// CacheState says whether a shard enforces the limits. A node has the highest state of its shards.
type CacheState uint8

// The states.
const (
	CacheActive     CacheState = iota
	CacheCounting              // some partitions are not indexed yet, so the sizes are too low
	CacheCatchingUp            // the node may have missed writes, and evicts only in the partitions that it has compared
)

// String returns the name of the state, as in the status.
func (s CacheState) String() string {
	return [...]string{"active", "counting", "catching_up"}[s]
}

// CacheObstacle says why a node does not keep the limit of a cache. If there are several, the highest one counts.
type CacheObstacle uint8

// The obstacles.
const (
	NoObstacle         CacheObstacle = iota
	ObstacleFailing                  // the rounds fail, or transactions hold the keys
	ObstacleCatchingUp               // the keys are in partitions that the node has not compared since it was away
	ObstacleNoMajority               // the keys are in partitions without a majority of their owners
	ObstacleTombstones               // the tombstones need the space that is left, so the node refuses new keys
	CacheObstacles                   // the number of these values
)

// String returns the name of the obstacle, as in status and metrics.
func (o CacheObstacle) String() string {
	return [...]string{"", "evictions_fail", "catching_up", "no_majority", "tombstones"}[o]
}

// CacheReport is what a shard tells Control about its caches.
type CacheReport struct {
	State CacheState
	// KeepsTombstones says that the shard has tombstones that it cannot erase, because an owner is missing or the owners change.
	KeepsTombstones bool
	Caches          [kvstore.MaxDatabase + 1]ShardCache
}

// ShardCache describes one cache at one shard.
type ShardCache struct {
	CacheUsage
	// Behind is the part of Bytes that may have been deleted while the node was away.
	Behind uint64
	// Evictable is the part of Bytes that the shard can evict at present. Obstacle says why it cannot evict the rest.
	Evictable uint64
	Obstacle  CacheObstacle
	// Idle is for how long the shard's next victims have not been used, by its latest sample. It is 0 before the first sample.
	Idle time.Duration
}

// CacheTarget tells the shards what to do about a cache that exceeds its limit, or has many tombstones. It is immutable.
type CacheTarget struct {
	Database kvstore.Database
	Bytes    []uint64 // by shard; UnlimitedSpace if the shard need not evict
	// MinIdle spares the keys that were used more recently, because other shards have older ones.
	MinIdle time.Duration
	Delay   time.Duration // for each write, at most MaxCacheDelay; 0: eviction keeps up
	// SweepsOften says that the tombstones should be erased as soon as they are due.
	SweepsOften bool
	// RefusesKeys says that the shards store no further record, because each would end as a tombstone.
	RefusesKeys bool
}
