package node

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// limitedNode has a cache with a limit of 1,000 bytes.
type limitedNode struct {
	cacheLimiter
	disk        telemetry.SpaceStatus
	ownerIsDown bool
}

func newLimitedNode(shards int) *limitedNode {
	return &limitedNode{cacheLimiter: newCacheLimiter(&Options{Shards: shards, CacheLimits: core.CacheLimits{2: 1000}})}
}

// set reports the cache of a shard whose victims are a minute old, and returns the status after the next decision.
func (n *limitedNode) set(shard int, size core.CacheSize, added uint64) telemetry.CacheStatus {
	usage := core.CacheUsage{CacheSize: size, Added: n.reports[shard].Caches[2].Added + added}
	return n.setAll(shard, core.ShardCache{CacheUsage: usage, Evictable: size.Bytes, Idle: time.Minute})
}

// setAll is set with all details.
func (n *limitedNode) setAll(shard int, c core.ShardCache) telemetry.CacheStatus {
	r := &core.CacheReport{KeepsTombstones: n.ownerIsDown}
	r.Caches[2] = c
	n.report(shard, r)
	return n.decide()
}

func (n *limitedNode) decide() telemetry.CacheStatus {
	n.tick(core.Now{Mono: n.next()}, n.disk)
	return n.caches[0]
}

func tinyUsage(bytes uint64) core.CacheUsage { return core.CacheUsage{CacheSize: tinyValues(bytes)} }

func tinyValues(bytes uint64) core.CacheSize { return core.CacheSize{Bytes: bytes, Keys: bytes} }

func TestLargeValuesInManyShardsFillTheLimit(t *testing.T) {
	n := newLimitedNode(64)
	for shard := range 10 {
		n.set(shard, core.CacheSize{Bytes: 100, Keys: 1}, 100)
	}
	if len(n.targets) > 0 || n.changed {
		t.Fatalf("a cache at its limit has the targets %v", n.targets)
	}
	n.set(10, core.CacheSize{Bytes: 100, Keys: 1}, 100)
	evicting := slices.DeleteFunc(n.targets[0].Bytes, func(target uint64) bool { return target == core.UnlimitedSpace })
	if len(evicting) != 1 {
		t.Errorf("%d shards evict for one value too many", len(evicting))
	}
}

func TestShardsOfEqualAgeShrinkByEqualShares(t *testing.T) {
	n := newLimitedNode(3)
	n.set(0, tinyValues(300), 0)
	n.set(1, tinyValues(900), 0)
	if got := n.targets[0].Bytes; got[0]+got[1] != 1000 || got[0] < 235 || got[0] > 265 {
		t.Errorf("the targets are %v; want about 250 and 750", got)
	}
}

func TestShardWithHotValueIsSpared(t *testing.T) {
	n := newLimitedNode(3)
	n.setAll(0, core.ShardCache{Bytes: 800, Keys: 1, Evictable: 800, Idle: time.Second})
	n.setAll(1, core.ShardCache{CacheUsage: tinyUsage(100), Evictable: 100}) // it has no sample yet
	n.set(2, tinyValues(150), 0)
	got := n.targets[0]
	if !slices.Equal(got.Bytes, []uint64{core.UnlimitedSpace, core.UnlimitedSpace, 100}) || got.MinIdle != 20*time.Second {
		t.Errorf("the target is %+v", got)
	}
}

func TestPartitionsThatAreBehindDoNotCount(t *testing.T) {
	n := newLimitedNode(1)
	c := core.ShardCache{CacheUsage: tinyUsage(1900), Behind: 900, Evictable: 1000, Obstacle: core.ObstacleNoMajority, Idle: time.Minute}
	if n.setAll(0, c); len(n.targets) > 0 {
		t.Errorf("the keys that may be deleted cause the targets %v", n.targets)
	}
	c.CacheUsage, c.Evictable = tinyUsage(2000), 1100
	if n.setAll(0, c); n.targets[0].Bytes[0] != 1900 {
		t.Errorf("the targets are %v; want 100 bytes less", n.targets)
	}
}

func TestStatusSaysWhyCacheCannotEvict(t *testing.T) {
	for reported, want := range map[core.CacheObstacle]core.CacheObstacle{
		core.NoObstacle: core.ObstacleFailing, core.ObstacleCatchingUp: core.ObstacleCatchingUp, core.ObstacleNoMajority: core.ObstacleNoMajority,
	} {
		n := newLimitedNode(1)
		c := core.ShardCache{CacheUsage: tinyUsage(2000), Obstacle: reported}
		early := n.setAll(0, c).Obstacle
		stuck := n.decide().Obstacle
		c.CacheUsage = tinyUsage(1900)
		if evicting := n.setAll(0, c).Obstacle; early != core.NoObstacle || stuck != want || evicting != core.NoObstacle {
			t.Errorf("with %q at the shard, the obstacles are %q, %q and %q", reported, early, stuck, evicting)
		}
	}
}

func TestWritersAreSlowedDownIfTombstonesPileUp(t *testing.T) {
	n := newLimitedNode(1)
	for _, step := range []struct {
		what              string
		bytes, tombstones uint64
		ownerIsDown       bool
		slowed            bool
	}{
		{"they are within their budget", 1000, 2, false, false},
		{"they exceed it", 1000, 3, false, true},
		{"a flush has left them", 0, 1000, false, false},
		{"the cache is filled again, while they are erased", 1000, 900, false, false},
		{"they grow again", 1000, 901, false, true},
		{"an owner is down", 1000, 5000, true, false},
		{"it has returned", 1000, 4000, false, false},
	} {
		n.ownerIsDown = step.ownerIsDown
		if c := n.set(0, core.CacheSize{Bytes: step.bytes, Keys: 1, Tombstones: step.tombstones}, 0); (c.Delay > 0) != step.slowed {
			t.Errorf("%s: the delay is %v", step.what, c.Delay)
		}
	}
}

func TestTombstonesDoNotFillTheNode(t *testing.T) {
	n := newLimitedNode(1)
	n.ownerIsDown = true
	for left, want := range map[uint64]bool{9000: false, 2900: true} {
		n.disk = telemetry.SpaceStatus{Measured: true, Left: left, Total: 20_000, Low: 3000, Full: 1000}
		c := n.set(0, core.CacheSize{Bytes: 500, Keys: 1, Tombstones: 20}, 0)
		if refuses := len(n.targets) > 0 && n.targets[0].RefusesKeys; refuses != want || (c.Obstacle == core.ObstacleTombstones) != want {
			t.Errorf("with %d bytes left, the targets are %+v and the obstacle is %q", left, n.targets, c.Obstacle)
		}
	}
}

func TestLowSpaceDelaysWritersByTheirBacklog(t *testing.T) {
	n := newLimitedNode(1)
	n.disk = telemetry.SpaceStatus{Measured: true, Left: 1500, Total: 20_000, Low: 3000, Full: 1000}
	for bytes, want := range map[uint64]time.Duration{10: 0, 500: core.MaxCacheDelay} {
		if c := n.set(0, tinyValues(bytes), bytes); c.Delay != want {
			t.Errorf("with %d bytes to evict, the delay is %v; want %v", bytes, c.Delay, want)
		}
	}
}

func TestWritersAreSlowedDownOnlyIfTheyOutrunEviction(t *testing.T) {
	n := newLimitedNode(1)
	for _, step := range []struct {
		what         string
		bytes, added uint64
		slowed       bool
	}{
		{"the node starts with a lowered limit", 5000, 0, false},
		{"the cache shrinks under writes", 4000, 400, false},
		{"writes keep it from shrinking", 4000, 400, true},
		{"it reaches its limit", 1000, 0, false},
		{"eviction keeps up", 1020, 500, false},
		{"eviction falls behind", 1100, 500, true},
	} {
		if c := n.set(0, tinyValues(step.bytes), step.added); (c.Delay > 0) != step.slowed {
			t.Errorf("%s: the delay is %v", step.what, c.Delay)
		}
	}
	if c := n.set(0, tinyValues(9000), 9000); c.Delay != core.MaxCacheDelay {
		t.Errorf("the longest delay is %v", c.Delay)
	}
}

func TestCachesAreEmptyBeforeTheDiskIsFull(t *testing.T) {
	n := newLimitedNode(1)
	for left, want := range map[uint64]uint64{9000: 1000, 3000: 1000, 2500: 500, 2000: 0, 500: 0} {
		n.disk = telemetry.SpaceStatus{Measured: true, Left: left, Total: 20_000, Low: 3000, Full: 1000}
		if c := n.set(0, tinyValues(1001), 0); c.Allowed != want || n.targets[0].Bytes[0] != want {
			t.Errorf("with %d bytes left, %d are allowed and the targets are %v; want %d", left, c.Allowed, n.targets, want)
		}
	}
}
