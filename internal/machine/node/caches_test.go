package node

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// limitedNode has a cache with a limit of 1,000 bytes.
type limitedNode struct {
	cacheLimiter
	disk core.SpaceStatus
}

func newLimitedNode(shards int) *limitedNode {
	return &limitedNode{cacheLimiter: newCacheLimiter(&Options{Shards: shards, CacheLimits: core.CacheLimits{2: 1000}})}
}

// set reports the cache of a shard, and returns the status after the next decision.
func (n *limitedNode) set(shard, partitions int, size core.CacheSize, added uint64) core.CacheStatus {
	r := &core.CacheReport{Partitions: partitions}
	r.Usage[2] = core.CacheUsage{CacheSize: size, Added: n.reports[shard].Usage[2].Added + added}
	n.report(shard, r)
	n.tick(core.Now{Mono: n.next()}, n.disk)
	return n.caches[0]
}

func tinyValues(bytes uint64) core.CacheSize { return core.CacheSize{Bytes: bytes, Keys: bytes} }

func TestLargeValuesInManyShardsFillTheLimit(t *testing.T) {
	n := newLimitedNode(64)
	for shard := range 10 {
		n.set(shard, 16, core.CacheSize{Bytes: 100, Keys: 1}, 100)
	}
	if len(n.targets) > 0 || n.changed {
		t.Fatalf("a cache at its limit has the targets %v", n.targets)
	}
	n.set(10, 16, core.CacheSize{Bytes: 100, Keys: 1}, 100)
	evicting := slices.DeleteFunc(n.targets[0].Bytes, func(target uint64) bool { return target == core.UnlimitedSpace })
	if len(evicting) != 1 {
		t.Errorf("%d shards evict for one value too many", len(evicting))
	}
}

func TestShardsShrinkInProportionToTheirPartitions(t *testing.T) {
	n := newLimitedNode(3)
	n.set(0, 1, tinyValues(350), 0)
	n.set(1, 3, tinyValues(800), 0)
	if got := n.targets[0].Bytes; got[0]+got[1] != 1000 || got[0] < 235 || got[0] > 265 {
		t.Errorf("the targets are %v; want about 250 and 750", got)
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
		if c := n.set(0, 1, tinyValues(step.bytes), step.added); (c.Delay > 0) != step.slowed {
			t.Errorf("%s: the delay is %v", step.what, c.Delay)
		}
	}
	if c := n.set(0, 1, tinyValues(9000), 9000); c.Delay != core.MaxCacheDelay {
		t.Errorf("the longest delay is %v", c.Delay)
	}
}

func TestCachesAreEmptyBeforeTheDiskIsFull(t *testing.T) {
	n := newLimitedNode(1)
	for left, want := range map[uint64]uint64{9000: 1000, 3000: 1000, 2500: 500, 2000: 0, 500: 0} {
		n.disk = core.SpaceStatus{Measured: true, Left: left, Total: 20_000, Low: 3000, Full: 1000}
		if c := n.set(0, 1, tinyValues(1001), 0); c.Allowed != want || n.targets[0].Bytes[0] != want {
			t.Errorf("with %d bytes left, %d are allowed and the targets are %v; want %d", left, c.Allowed, n.targets, want)
		}
	}
}
