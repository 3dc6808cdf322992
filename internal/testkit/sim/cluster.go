package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The size of a Cluster.
const (
	MinNodes = Replicas
	MaxNodes = maxNodes
	Replicas = 3  // N; R and W are 2
	Clients  = 8  // number of clients, each with contexts of its own
	MaxKeys  = 64 // the checkers look at all keys whenever a node starts
)

// Cluster is a simulated cluster whose caller chooses each request and fault, and moves the time. The same calls at
// the same times give the same run. All checkers of data run, but not those of availability, which need a plan.
//
// Nodes are named by their indexes. Times count from the moment at which the cluster has formed.
type Cluster struct {
	w         *world
	formed    time.Duration
	snapshots [maxNodes]*snapshot
}

// NewCluster forms a cluster of MinNodes to MaxNodes nodes. watch gets each message that is sent from then on.
func NewCluster(seed uint64, nodes int, watch func(Message)) *Cluster {
	return formCluster(manualPlan(seed, nodes), watch)
}

func formCluster(plan *Plan, watch func(Message)) *Cluster {
	w := newWorld(plan, nil)
	w.manual, w.movingNode, w.net.bandwidth = true, plan.Nodes, 0
	w.begin()
	for end := w.settleTimeout(); w.whyUnsettled() != "" && w.now < end; {
		w.runUntil(w.now + time.Second)
	}
	w.watch = watch
	return &Cluster{w: w, formed: w.now}
}

// manualPlan returns a plan without faults and bursts. Its network and disks are slow enough to be watched, and
// tombstones stay as briefly as is safe.
func manualPlan(seed uint64, nodes int) *Plan {
	return &Plan{
		Seed: seed, Rows: withRows && RowsInScenarios, Latency: 10 * time.Millisecond, Fsync: 4 * time.Millisecond,
		Initial: nodes, Nodes: nodes, Shards: 1, Partitions: defaultPartition, N: Replicas, R: 2, W: 2,
		HintBytes: unlimitedHints, RepairBytes: clientop.DefaultRepairBytes,
		Gossip: time.Second, LayoutDelay: time.Second, AntiEntropy: time.Minute,
		RequestTimeout: defaultRequest, PeerTimeout: defaultPeer,
		Breaker: breaker.Default(), Calls: coordinator.Config{Retry: backoff.Default()},
		Seeds: make([]joinStyle, nodes), Zones: make([]string, nodes), Weights: slices.Repeat([]uint32{1}, nodes),
		TTL: id.MinTombstoneTTL, RemovalInterval: 10 * time.Second,
		Clients: 1 + Clients, // the first one reads for Check
	}
}

// Now returns the virtual time.
func (c *Cluster) Now() time.Duration { return c.w.now - c.formed }

// Next returns the time of the next event, or core.Never.
func (c *Cluster) Next() time.Duration {
	if c.w.queue.empty() || c.w.aborted {
		return core.Never
	}
	return c.w.queue.heap[0].at - c.formed
}

// RunUntil handles all events up to and including a point in time.
func (c *Cluster) RunUntil(t time.Duration) {
	defer c.w.reportPanic()
	c.w.runUntil(c.formed + t)
}

// After calls f when some virtual time has passed.
func (c *Cluster) After(d time.Duration, f func()) { c.w.queue.push(c.w.now+d, f) }

// Check ends all faults, runs until the owners are equal, and compares what they store with what the clients were
// told. The cluster can be used again afterwards.
func (c *Cluster) Check() {
	w := c.w
	defer w.reportPanic()
	w.faults.heal()
	w.waitUntilSettled()
	w.waitUntilConverged()
	clear(w.finalReads)
	w.readAll()
	w.checkEnd()
	w.healing = false
}

// Violations returns what the checkers have found so far. The caller must not change it.
func (c *Cluster) Violations() []Violation { return c.w.report.Violations }

// LostWithDisks reports whether Check has missed a write because all disks that had it were lost.
func (c *Cluster) LostWithDisks() bool {
	s := &c.w.report.Stats.LostDisks
	return s.VersionsGone+s.VersionsAside > 0
}
