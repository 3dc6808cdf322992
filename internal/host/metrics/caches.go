package metrics

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

func cacheFamilies(r *Reading) []family {
	labels := []string{"database"}
	each := func(value func(*telemetry.CacheStatus) uint64) func(emitValue) {
		return func(emit emitValue) {
			for i := range r.Status.Caches {
				c := &r.Status.Caches[i]
				emit(float64(value(c)), strconv.Itoa(int(c.Database)))
			}
		}
	}
	return []family{
		gauges("cache_size_bytes", "Size of the keys and values that this node stores in a database with a limit.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Bytes })),
		gauges("cache_limit_bytes", "Configured size limit of a database.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Limit })),
		gauges("cache_allowed_bytes", "Size above which this node evicts. It is below the limit while the disk is low on space.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Allowed })),
		gauges("cache_keys", "Keys that this node stores in a database with a limit.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Keys })),
		gauges("cache_tombstones", "Small records that evicted, expired and deleted keys have left. They stay while an owner is down.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Tombstones })),
		gauges("cache_obstacle", "1 for the reason why a database does not keep its limit, otherwise 0.", []string{"database", "reason"},
			func(emit emitValue) {
				for i := range r.Status.Caches {
					c := &r.Status.Caches[i]
					for o := core.NoObstacle + 1; o < core.CacheObstacles; o++ {
						emit(boolValue(c.Obstacle == o), strconv.Itoa(int(c.Database)), o.String())
					}
				}
			}),
		counters("cache_evictions_total", "Keys that this node has evicted from all their owners.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Evictions })),
		counters("cache_delayed_writes_total", "Writes of this node's clients that were slowed down, because they outran eviction.",
			labels, each(func(c *telemetry.CacheStatus) uint64 { return c.Delayed })),
	}
}
