package telemetry

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Background is the state of a node's background work, for status and metrics.
type Background struct {
	Limited bool // false: background work has no limit
	// Yielding is set while clients are present, so that background work gets only a share of the time.
	Yielding bool
	// Slots is the current number of slots, and MaxSlots its upper limit. Held and Wanted are
	// the sums of the latest reports of the shards.
	Slots, MaxSlots, Held, Wanted int
	BytesPerSecond                int64         // limit of all current slots together; 0: none
	Target                        time.Duration // the highest P99 at which the number of slots does not shrink
	// P99 is that of the latest requests; 0: there are too few.
	P99    time.Duration
	Shrunk uint64 // times that the number of slots was reduced, since the start of the process
	Waits  uint64 // times that work had to wait for a slot, since the start of the process
}

// Throttled reports whether background work has fewer slots than the maximum, because requests
// are slow.
func (b *Background) Throttled() bool { return b.Limited && b.Slots < b.MaxSlots }

// SpaceStatus is what Control knows about the disk space, for status.
type SpaceStatus struct {
	Measured    bool // false: the disk space is unknown, and nothing is refused
	State       core.SpaceState
	Left, Total uint64
	Low, Full   uint64 // free bytes at or below which the state is core.SpaceLow or core.SpaceFull
}

// CacheStatus describes a cache at one node.
type CacheStatus struct {
	core.CacheUsage
	Database kvstore.Database
	State    core.CacheState
	Obstacle core.CacheObstacle
	Limit    uint64        // the configured one
	Allowed  uint64        // Limit, or less while the disk is low on space
	Delay    time.Duration // as in core.CacheTarget
}
