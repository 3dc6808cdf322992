package nodestatus

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Cache describes a database with a size limit at one node.
type Cache struct {
	Database int `json:"database"` // 2 to 15, or 16 for guarded database 0
	// State is active, counting (the size is still too low) or catching_up (the node evicts only in the partitions that it has compared).
	State        string `json:"state"`
	Bytes        uint64 `json:"bytes"`         // of the keys and values that the node stores
	LimitBytes   uint64 `json:"limit_bytes"`   // from --cache-limit
	AllowedBytes uint64 `json:"allowed_bytes"` // the limit, or less while the disk is low on space
	Keys         uint64 `json:"keys"`          // that the node stores
	// Tombstones counts the small records that evicted, expired and deleted keys have left. They stay while an owner is down.
	Tombstones uint64 `json:"tombstones"`
	Evictions  uint64 `json:"evictions"` // keys that this node has evicted from all their owners since its start
	// DelayedWrites counts the writes of this node's clients that were slowed down since its start.
	DelayedWrites uint64 `json:"delayed_writes"`
	// WriteDelay is the time by which each write is slowed down at present, in milliseconds.
	WriteDelay float64 `json:"write_delay_ms"`
	// Obstacle says why the cache does not keep its limit: no_majority, catching_up or evictions_fail if it has evicted nothing for
	// 10 s, or tombstones if the node refuses new keys.
	Obstacle string `json:"obstacle,omitempty" public:"-"`
}

// String returns the line for dynamo status.
func (c *Cache) String() string {
	return fmt.Sprintf("cache in database %d: %s of %s, %s, %s by this node",
		c.number(), space.Size(c.Bytes), space.Size(c.LimitBytes), plural(c.Keys, "key"), plural(c.Evictions, "eviction"))
}

// number returns the number that the database has in --cache-limit.
func (c *Cache) number() kvstore.DatabaseNumber { return kvstore.Database(c.Database).Number() }

// cacheLimitSetting returns the limits that a member announces as its operator has set them. Members send the stored numbers, so
// that all releases can compare their texts, and core.CacheLimits.String puts the highest one last.
func cacheLimitSetting(announced string) string {
	others, limit, hasZero := strings.Cut(announced, fmt.Sprintf("%d=", kvstore.GuardedZero))
	if !hasZero {
		return announced
	}
	return strings.TrimSuffix("0="+limit+","+others, ",")
}

func cachesOf(st *telemetry.ClusterStatus) (caches []Cache) {
	for _, c := range st.Caches {
		caches = append(caches, Cache{
			Database: int(c.Database), State: c.State.String(), Bytes: c.Bytes, LimitBytes: c.Limit, AllowedBytes: c.Allowed, Keys: c.Keys,
			Tombstones: c.Tombstones, Evictions: c.Evictions, DelayedWrites: c.Delayed, WriteDelay: float64(c.Delay) / float64(time.Millisecond),
			Obstacle: c.Obstacle.String(),
		})
	}
	return caches
}

// addCaches adds the notes about databases with size limits.
func (n *noteList) addCaches(st *Status) {
	n.when(len(st.DifferentCacheLimits) > 0, "the nodes have different values of --cache-limit, and the lowest limit among a key's owners applies: %s",
		describeByValue(st.DifferentCacheLimits))
	hasDeadOwner := slices.ContainsFunc(st.Members, func(m Member) bool { return m.Status == "dead" && m.Partitions > 0 })
	for _, c := range st.Caches {
		n.when(c.State == core.CacheCounting.String(), "this node is still measuring the size of database %d", c.number())
		n.when(c.AllowedBytes < c.LimitBytes, "this node limits database %d to %s, because its disk is low on space", c.number(), space.Size(c.AllowedBytes))
		n.when(c.WriteDelay >= 1, "writes to database %d are slowed down by %.0f ms, because they outrun eviction", c.number(), c.WriteDelay)
		n.when(c.Obstacle != "", "database %d %s", c.number(), describeObstacle(c.Obstacle))
		n.when(hasDeadOwner && c.Tombstones > 0, "database %d has %s of evicted or deleted keys; their number grows until the dead nodes return or are removed",
			c.number(), plural(c.Tombstones, "tombstone"))
	}
}

// describeObstacle returns what an obstacle means for a database.
func describeObstacle(name string) string {
	const stuck = "exceeds its limit and cannot evict, because "
	return map[string]string{
		core.ObstacleFailing.String():    stuck + "the evictions fail; look for overloaded nodes and full disks",
		core.ObstacleCatchingUp.String(): stuck + "this node has not caught up with the other owners",
		core.ObstacleNoMajority.String(): stuck + "some partitions lack a majority of their owners",
		core.ObstacleTombstones.String(): "refuses new keys, because space is low and the tombstones of its evicted keys are not removed yet",
	}[name]
}
