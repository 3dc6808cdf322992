package admission

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// minWindow is how many requests a connection may always run in a shard. A connection with more under way is busy.
	minWindow = 4

	// remembered is for how long a connection stays busy, and for how long an idle one keeps its line. It covers the pauses
	// between the batches of a pipeline.
	remembered = 2 * time.Second

	// minRound is the number of ended requests that a change of a window needs.
	minRound = 24
	// allowedSlowdown is the factor by which a larger window may make the requests of a connection slower. Beyond that they
	// mostly wait for each other, and so do those of other connections.
	allowedSlowdown = 1.25
	// cpuTime bounds the CPU time of minWindow requests. If they take longer, they wait for disks or the network.
	cpuTime = 4 * time.Millisecond

	// stalledAfter is the time without progress after which a window doubles.
	stalledAfter = 25 * time.Millisecond
	// heldShare is the part of its time for which a request waits for a window at most.
	heldShare = 4
)

// line has the requests of one connection in one shard.
type line[R Request] struct {
	of      core.Connection
	waiting []R // oldest first
	running int

	hasEnded  bool // one of its requests has ended
	busyUntil time.Duration
	movedAt   time.Duration // when the latest request has begun or ended

	window int           // limits running while quiet connections are present; at least minWindow
	base   time.Duration // the mean time of a request with minWindow; 0: not known
	ended  int           // requests of the present round
	took   time.Duration // the sum of their times
}

// began records a request that has begun, and returns its kind of traffic.
func (n *line[R]) began(now time.Duration) core.Traffic {
	n.running++
	n.movedAt = now
	if n.running+len(n.waiting) > minWindow {
		n.busyUntil = now + remembered
	}
	return n.traffic(now)
}

// traffic returns whether the connection is quiet or busy.
func (n *line[R]) traffic(now time.Duration) core.Traffic {
	// The first requests of a connection may begin a batch. A program with a new connection for each batch would slow itself down.
	if now < n.busyUntil || !n.hasEnded {
		return core.TrafficBusy
	}
	return core.TrafficQuiet
}

// isFull reports whether the window has no space. Requests without a connection are unrelated, so they have no window.
func (n *line[R]) isFull() bool { return n.running >= n.window && n.of != 0 }

// widensAt returns when a full window must let the first waiting request begin.
func (n *line[R]) widensAt() time.Duration {
	// The running requests wait for a disk or a distant or failed peer. Further ones would not compete with them for the CPU.
	stalled := n.movedAt + stalledAfter

	// The connection needs the throughput of larger batches. A window must never be the reason for a refusal.
	arrived, beginBy, _ := n.waiting[0].Times()
	urgent := arrived + (beginBy-arrived)/heldShare
	return min(stalled, urgent)
}

// adapt records the time of a request that has ended, and changes the window after each round.
func (n *line[R]) adapt(took time.Duration) {
	n.ended++
	n.took += took
	if n.ended < max(minRound, n.window) {
		return
	}
	mean := n.took / time.Duration(n.ended)
	n.ended = 0
	n.took = 0

	switch {
	case n.base == 0:
		n.base = mean
		return // the first round also waits while the server reads the batch
	case mean < n.base:
		n.base = (n.base + 3*mean) / 4
	case n.window == minWindow:
		// A larger window must not raise the base, or each would justify the next larger one. It rises slowly, because one
		// garbage collection can make a round ten times as long.
		n.base = min(mean, n.base+n.base/8)
	}

	// The wait for a disk may double, because a write that just misses a sync waits for two, however small the window is.
	allowed := allowedSlowdown*float64(n.base) + float64(max(0, n.base-cpuTime))
	wanted := int(math.Round(float64(n.window) * allowed / float64(max(1, mean))))
	n.window = max(minWindow, n.window/2, min(wanted, 2*n.window))
}
