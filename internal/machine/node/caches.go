package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// cacheInterval is the shortest time between two decisions about the caches. Each can send a view to all shards.
	cacheInterval = loadInterval / 2

	// Writers are slowed down when a backlog reaches slowAbove of the size that it belongs to, and by core.MaxCacheDelay at slowestAbove.
	slowAbove    = 0.03
	slowestAbove = 0.20

	// portionsPerShard says how finely the excess of a cache is divided among the shards.
	portionsPerShard = 4

	// stuckAfter is how long a cache must exceed its limit without losing a byte, before the status says that it cannot evict.
	stuckAfter = 10 * time.Second

	// From evictingShare of its allowed size on, new keys make a cache evict others.
	evictingShare = 0.9
	// The shards sweep often from 1/sweepShare of the budget for tombstones on.
	sweepShare = 4
	// With low space, that budget is at most 1/lowSpaceShare of the space between the low and the full threshold.
	lowSpaceShare = 4
)

// cacheLimiter adds up the caches of a node's shards, and decides how far each shard shrinks them. With a fixed share of the limit,
// a shard with a few large values would evict while the cache is nearly empty.
type cacheLimiter struct {
	reports []core.CacheReport      // the latest of each shard
	caches  []telemetry.CacheStatus // immutable
	trends  [kvstore.MaxDatabase + 1]cacheTrend
	targets []core.CacheTarget // immutable

	isStale   bool          // there are reports or measurements since decidedAt
	decidedAt time.Duration // Mono
	changed   bool          // the targets have changed since the latest view
}

// cacheTrend is what the limiter remembers of a cache between two decisions.
type cacheTrend struct {
	size       uint64        // as in cacheSum
	expected   uint64        // the size above which the writers outrun eviction
	tombstones uint64        // the bytes of tombstones above which the writers outrun their removal
	shrunkAt   time.Duration // Mono, when the cache last lost bytes or kept its limit
}

// cacheSum describes a cache at all shards.
type cacheSum struct {
	telemetry.CacheStatus
	// size is the part of Bytes that counts for the limit. It omits the partitions in which the node may have missed deletes.
	size            uint64
	keepsTombstones bool
}

func newCacheLimiter(o *Options) cacheLimiter {
	l := cacheLimiter{reports: slices.Repeat([]core.CacheReport{{State: core.CacheCounting}}, o.Shards)}
	for database := range o.CacheLimits.Databases().All() {
		limit := o.CacheLimits[database]
		l.caches = append(l.caches, telemetry.CacheStatus{Database: database, Limit: limit, Allowed: limit, State: core.CacheCounting})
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
	if l.isStale && len(l.caches) > 0 {
		return l.decidedAt + cacheInterval
	}
	at := core.Never
	for i := range l.caches {
		if c := &l.caches[i]; c.Bytes > c.Allowed && c.Obstacle == core.NoObstacle {
			at = min(at, l.trends[c.Database].shrunkAt+stuckAfter)
		}
	}
	return at
}

// tick computes the status and the targets.
func (l *cacheLimiter) tick(now core.Now, disk telemetry.SpaceStatus) {
	if now.Mono < l.next() {
		return
	}
	l.isStale = false
	l.decidedAt = now.Mono
	l.caches = slices.Clone(l.caches)
	var targets []core.CacheTarget
	for i := range l.caches {
		before := &l.caches[i]
		c, trend := l.sum(before, disk), &l.trends[before.Database]
		target := trend.limitTombstones(&c, disk)
		target.Delay = max(target.Delay, trend.delayForExcess(&c, c.Added-before.Added, disk))
		if c.size > c.Allowed {
			target.Bytes, target.MinIdle = l.divide(c.Database, c.size-c.Allowed)
		}
		if target.Bytes != nil || target.Delay > 0 || target.SweepsOften || target.RefusesKeys {
			targets = append(targets, target)
		}
		c.Delay = target.Delay
		c.Obstacle = trend.obstacle(now, before, &c, target.RefusesKeys)
		l.caches[i] = c.CacheStatus
	}
	l.changed = l.changed || len(targets)+len(l.targets) > 0
	l.targets = targets
}

// sum adds up the reports about a cache. Its Obstacle is the highest one of the shards.
func (l *cacheLimiter) sum(of *telemetry.CacheStatus, disk telemetry.SpaceStatus) cacheSum {
	c := cacheSum{Database: of.Database, Limit: of.Limit, Allowed: allowedSize(of.Limit, disk)}
	for shard := range l.reports {
		r := &l.reports[shard]
		part := &r.Caches[c.Database]
		c.CacheUsage = c.Plus(part.CacheUsage)
		c.size += part.Bytes - part.Behind
		c.State = max(c.State, r.State)
		c.Obstacle = max(c.Obstacle, part.Obstacle)
		c.keepsTombstones = c.keepsTombstones || r.KeepsTombstones
	}
	return c
}

// allowedSize returns the limit that applies with so much free space. From the low threshold on it falls, and it is 0 halfway to the
// full threshold. The other half gives the engine time to reclaim the space.
func allowedSize(limit uint64, disk telemetry.SpaceStatus) uint64 {
	if !disk.Measured || disk.Left >= disk.Low {
		return limit
	}
	emptyAt := (disk.Low + disk.Full) / 2
	if disk.Left <= emptyAt {
		return 0
	}
	return uint64(float64(min(limit, disk.Total)) * float64(disk.Left-emptyAt) / float64(disk.Low-emptyAt))
}

func (c *cacheSum) lacksSpace() bool { return c.Allowed < c.Limit }

// delayForExcess returns by how much writers are slowed down because they outrun eviction. They have added some bytes since the
// latest decision.
func (t *cacheTrend) delayForExcess(c *cacheSum, added uint64, disk telemetry.SpaceStatus) time.Duration {
	// After a limit was set or lowered, the cache may be far too large for hours. That is not the writers' fault, so
	// they are slowed down only if it shrinks by less than they add.
	found := c.size - min(c.size, t.size+added) // by counting and comparing
	tolerated := t.expected + found
	t.expected = max(c.Allowed, min(c.size, tolerated-min(tolerated, added)))
	t.size = c.size
	scale := t.expected
	if c.lacksSpace() { // other writes need the disk space soon
		t.expected = c.Allowed
		// The allowed size may be 0. Compared with that, a single byte that awaits its eviction would cause the longest delay.
		scale = max(c.Allowed, min(c.Limit, disk.Low-disk.Full))
	}
	return writeDelay(c.size-min(c.size, t.expected), scale)
}

// limitTombstones returns a target that keeps the tombstones of a cache within their budget, which is as large as the limit.
func (t *cacheTrend) limitTombstones(c *cacheSum, disk telemetry.SpaceStatus) core.CacheTarget {
	bytes, budget := c.Tombstones*core.TombstoneBytes, c.Limit
	if c.lacksSpace() {
		budget = min(budget, (disk.Low-disk.Full)/lowSpaceShare)
	}
	if isEvicting := float64(c.size) >= evictingShare*float64(c.Allowed); !isEvicting || c.keepsTombstones {
		// Slower writers would not help after a flush, or while an owner is down. Afterwards the backlog only must not grow.
		t.tombstones = bytes
	}
	t.tombstones = max(budget, min(t.tombstones, bytes))
	return core.CacheTarget{
		Database:    c.Database,
		Delay:       writeDelay(bytes-min(bytes, t.tombstones), budget),
		SweepsOften: bytes > budget/sweepShare && !c.keepsTombstones,
		// Neither evictions nor delays can keep the tombstones from filling the node, which would then refuse all other writes too.
		RefusesKeys: c.lacksSpace() && bytes > budget && (c.keepsTombstones || c.Allowed == 0),
	}
}

// obstacle returns what the status shows as the reason why a cache does not keep its limit.
func (t *cacheTrend) obstacle(now core.Now, before *telemetry.CacheStatus, c *cacheSum, refusesKeys bool) core.CacheObstacle {
	hasLostBytes := c.Bytes < before.Bytes+c.Added-before.Added
	if hasLostBytes || c.Bytes <= c.Allowed || before.Bytes <= before.Allowed {
		t.shrunkAt = now.Mono
	}
	switch {
	case refusesKeys:
		return core.ObstacleTombstones
	case now.Mono < t.shrunkAt+stuckAfter:
		return core.NoObstacle
	}
	return max(c.Obstacle, core.ObstacleFailing)
}

// writeDelay returns by how much each write is slowed down because of a backlog in bytes. It grows with the square of the backlog, so
// that a few clients are balanced by a short delay, and thousands by a long one.
func writeDelay(backlog, scale uint64) time.Duration {
	share := float64(backlog) / float64(max(1, scale))
	urgency := min(max(0, share-slowAbove)/(slowestAbove-slowAbove), 1)
	return time.Duration(urgency * urgency * float64(core.MaxCacheDelay))
}

// divide returns core.CacheTarget.Bytes and MinIdle. It takes the excess from the shards whose keys have not been used for the longest
// time, so that all evict to the same age.
func (l *cacheLimiter) divide(database kvstore.Database, excess uint64) (targets []uint64, minIdle time.Duration) {
	taken := make([]uint64, len(l.reports))
	// idle estimates the age of a shard's victims after it has evicted its part, as if the ages of its keys were spread evenly.
	idle := func(shard int) float64 {
		c := &l.reports[shard].Caches[database]
		return float64(c.Idle) * float64(c.Evictable-taken[shard]) / float64(max(1, c.Evictable))
	}
	findOldest := func() (oldest int) {
		for shard := range l.reports {
			if idle(shard) > idle(oldest) {
				oldest = shard
			}
		}
		return oldest
	}
	portion := 1 + excess/uint64(portionsPerShard*len(l.reports))
	oldest := findOldest()
	for ; excess > 0 && idle(oldest) > 0; oldest = findOldest() {
		// A shard evicts whole values. If each shard got a part of one large value, each would evict a value.
		c := &l.reports[oldest].Caches[database]
		part := min(max(portion, c.Bytes/max(1, c.Keys)), excess, c.Evictable-taken[oldest])
		taken[oldest] += part
		excess -= part
	}
	targets = slices.Repeat([]uint64{core.UnlimitedSpace}, len(l.reports))
	for shard, bytes := range taken {
		if bytes > 0 {
			targets[shard] = l.reports[shard].Caches[database].Bytes - bytes
		}
	}
	return targets, time.Duration(idle(oldest) / 2) // the half allows for the error of samples
}
