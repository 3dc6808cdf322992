package admission

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// minWindow is how many requests a connection may always run in each of two shards. A connection with more under way is busy.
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
	of      clientop.Connection
	waiting []R // oldest first
	running int
	shards  int // in which the connection had running requests at the latest look; at least share.BaseShards

	hasEnded  bool // one of its requests has ended
	busyUntil time.Duration
	movedAt   time.Duration // when the latest request has begun or ended

	window int           // limits the weight of running while quiet connections are present; at least minWindow
	base   time.Duration // the mean time of a request with minWindow; 0: not known
	ended  int           // requests of the present round
	took   time.Duration // the sum of their times
}

// weight returns how much some requests of the line count against its window. A connection that uses many shards runs fewer requests
// in each, because they all compete for the same log, peers and cores.
func (n *line[R]) weight(requests int) int { return requests * n.shards / share.BaseShards }

// allowed returns how many requests the window lets run. One always may, because no other shard would wake this one.
func (n *line[R]) allowed() int { return max(1, share.Of(n.window, n.shards)) }

// stretch adapts a time that was chosen for minWindow to a connection that runs more, because it has a request in each of many shards.
func (n *line[R]) stretch(d time.Duration) time.Duration {
	return d * time.Duration(max(minWindow, n.weight(1))) / minWindow
}

// fillsWindow reports whether the window, and nothing else, has decided how many requests run.
func (n *line[R]) fillsWindow() bool {
	return n.running <= n.allowed() && n.running+len(n.waiting) > n.allowed()
}

// began records a request that has begun, and returns its kind of traffic.
func (n *line[R]) began(now time.Duration) core.Traffic {
	n.running++
	n.movedAt = now
	if n.weight(n.running+len(n.waiting)) > minWindow {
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
func (n *line[R]) isFull() bool { return n.running >= n.allowed() && n.of != 0 }

// widensAt returns when a full window must let the first waiting request begin.
func (n *line[R]) widensAt() time.Duration {
	// The running requests wait for a disk or a distant or failed peer. Further ones would not compete with them for the CPU.
	stalled := n.movedAt + n.stretch(stalledAfter)

	// The connection needs the throughput of larger batches. A window must never be the reason for a refusal.
	arrived, beginBy, _ := n.waiting[0].Times()
	urgent := arrived + (beginBy-arrived)/heldShare
	return min(stalled, urgent)
}

// adapt records the time of a request that has ended, and changes the window after each round.
func (n *line[R]) adapt(took time.Duration) {
	n.ended++
	n.took += took
	if n.ended < max(minRound, n.allowed()) {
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
	longest := allowedSlowdown*float64(n.base) + float64(max(0, n.base-n.stretch(cpuTime)))
	wanted := int(math.Round(float64(n.window) * longest / float64(max(1, mean))))
	n.window = max(minWindow, n.window/2, min(wanted, 2*n.window))
}
