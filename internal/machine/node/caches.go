package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// cacheInterval is the shortest time between two decisions about the caches. Each can send a view to all shards.
	cacheInterval = loadInterval / 2

	// Writers are slowed down when a cache is slowAbove larger than it should be, and by core.MaxCacheDelay at slowestAbove.
	slowAbove    = 0.03
	slowestAbove = 0.20

	// portionsPerShard says how finely the excess of a cache is divided among the shards.
	portionsPerShard = 4
)

// cacheLimiter adds up the caches of a node's shards, and decides how far each shard shrinks them. With a fixed share of the limit,
// a shard with a few large values would evict while the cache is nearly empty.
type cacheLimiter struct {
	reports []core.CacheReport // the latest of each shard
	caches  []core.CacheStatus // immutable
	// expected has the size above which the writers of each database outrun eviction.
	expected [core.MaxDatabase + 1]uint64
	targets  []core.CacheTarget // immutable

	isStale   bool          // there are reports or measurements since decidedAt
	decidedAt time.Duration // Mono
	changed   bool          // the targets have changed since the latest view
}

func newCacheLimiter(o *Options) cacheLimiter {
	l := cacheLimiter{reports: slices.Repeat([]core.CacheReport{{State: core.CacheCounting}}, o.Shards)}
	for database := range o.CacheLimits.Databases().All() {
		limit := o.CacheLimits[database]
		l.caches = append(l.caches, core.CacheStatus{Database: database, Limit: limit, Allowed: limit, State: core.CacheCounting})
	}
	return l
}

// report takes the report of a shard, which may be nil.
func (l *cacheLimiter) report(shard int, r *core.CacheReport) {
	if r != nil {
		l.reports[shard] = *r
		l.isStale = true
	}
}

// next returns when tick is due.
func (l *cacheLimiter) next() time.Duration {
	if !l.isStale || len(l.caches) == 0 {
		return core.Never
	}
	return l.decidedAt + cacheInterval
}

// tick computes the status and the targets.
func (l *cacheLimiter) tick(now core.Now, disk core.SpaceStatus) {
	if now.Mono < l.next() {
		return
	}
	l.isStale = false
	l.decidedAt = now.Mono
	l.caches = slices.Clone(l.caches)
	var targets []core.CacheTarget
	for i, before := range l.caches {
		c := core.CacheStatus{Database: before.Database, Limit: before.Limit, Allowed: allowedSize(before.Limit, disk)}
		for shard := range l.reports {
			c.CacheUsage = c.Plus(l.reports[shard].Usage[c.Database])
			c.State = max(c.State, l.reports[shard].State)
		}
		l.updateExpected(&before, &c)
		c.Delay = writeDelay(c.Bytes, l.expected[c.Database])
		if c.Bytes > c.Allowed {
			targets = append(targets, core.CacheTarget{Database: c.Database, Bytes: l.divide(c.Database, c.Bytes-c.Allowed), Delay: c.Delay})
		}
		l.caches[i] = c
	}
	l.changed = l.changed || len(targets)+len(l.targets) > 0
	l.targets = targets
}

// allowedSize returns the limit that applies with so much free space. From the low threshold on it falls, and it is 0 halfway to the
// full threshold. The other half gives the engine time to reclaim the space.
func allowedSize(limit uint64, disk core.SpaceStatus) uint64 {
	if !disk.Measured || disk.Left >= disk.Low {
		return limit
	}
	emptyAt := (disk.Low + disk.Full) / 2
	if disk.Left <= emptyAt {
		return 0
	}
	return uint64(float64(min(limit, disk.Total)) * float64(disk.Left-emptyAt) / float64(disk.Low-emptyAt))
}

// updateExpected computes the size that a cache should have by now.
func (l *cacheLimiter) updateExpected(before, c *core.CacheStatus) {
	expected := &l.expected[c.Database]
	added := c.Added - before.Added
	switch {
	case c.Allowed < c.Limit && c.State <= core.CacheCounting: // other writes need the disk space soon
		*expected = c.Allowed
	case c.State > core.CacheCounting: // this node does not evict, so slower writers would not help it
		*expected = max(c.Allowed, c.Bytes)
	default:
		// After a limit was set or lowered, the cache may be far too large for hours. That is not the writers' fault, so
		// they are slowed down only if it shrinks by less than they add.
		found := c.Bytes - min(c.Bytes, before.Bytes+added) // by counting
		tolerated := *expected + found
		*expected = max(c.Allowed, min(c.Bytes, tolerated-min(tolerated, added)))
	}
}

// writeDelay returns by how much each write is slowed down. It grows with the square of the excess, so that a few clients are
// balanced by a short delay, and thousands by a long one.
func writeDelay(size, expected uint64) time.Duration {
	excess := float64(size)/float64(max(1, expected)) - 1
	urgency := min(max(0, excess-slowAbove)/(slowestAbove-slowAbove), 1)
	return time.Duration(urgency * urgency * float64(core.MaxCacheDelay))
}

// divide returns the target of each shard. It takes the excess from the shards with the most bytes per partition.
func (l *cacheLimiter) divide(database uint8, excess uint64) []uint64 {
	targets := slices.Repeat([]uint64{core.UnlimitedSpace}, len(l.reports))
	sizeOf := func(shard int) uint64 { return min(targets[shard], l.reports[shard].Usage[database].Bytes) }
	density := func(shard int) float64 { return float64(sizeOf(shard)) / float64(max(1, l.reports[shard].Partitions)) }
	portion := 1 + excess/uint64(portionsPerShard*len(l.reports))
	for excess > 0 {
		fullest := 0
		for shard := range l.reports {
			if density(shard) > density(fullest) {
				fullest = shard
			}
		}
		// A shard evicts whole values. If each shard got a part of one large value, each would evict a value.
		usage := &l.reports[fullest].Usage[database]
		taken := min(max(portion, usage.Bytes/max(1, usage.Keys)), excess, sizeOf(fullest))
		targets[fullest] = sizeOf(fullest) - taken
		excess -= taken
	}
	return targets
}
