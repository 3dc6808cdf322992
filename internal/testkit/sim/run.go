package sim

import (
	"cmp"
	"fmt"
	"io"
	"math/bits"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// world runs the processes, disks and network of one run. One goroutine steps it.
type world struct {
	*facts
	queue   eventQueue
	rng     *rand.Rand
	net     network
	aborted bool // the run cannot continue after a violation

	watch func(Message) // gets each message that is sent; may be nil
	// hold lets a scenario delay a message between nodes, or lose it by returning core.Never; nil: none is held.
	hold func(e *core.Envelope) time.Duration
	// configure lets a scenario change the options of each starting process; may be nil.
	configure func(p *process, o *node.Options)

	startedNodes int    // the first ones of nodes
	cluster      uint64 // ID of the first node's cluster, which all others join
	movingNode   int    // index of the node that may change its address; there may be none

	faults  *injector
	crew    *crew
	load    *workload
	clients []*client
	guarded *guardedRun // nil: the plan has no guarded keys
	filler  *filler     // nil: the plan has no small disks
}

// Run runs a plan and checks it. The same plan always gives the same report. If trace is not
// nil, Run writes each event to it as text.
func Run(plan *Plan, trace io.Writer) *Report {
	w := newWorld(plan, trace)
	w.run()
	r := w.report
	r.TraceHash, r.Steps = w.trace.hash, w.trace.steps
	w.collectStats()
	if plan.FirstFormat != 0 {
		r.Stats.Upgrades.Clusters = 1
	}
	if plan.ExpiryShare > 0 {
		r.Stats.WithExpiries = 1
	}
	if err := w.trace.flush(); err != nil {
		r.Violations = append(r.Violations, Violation{Checker: "trace", At: w.now, What: "the trace cannot be written: " + err.Error()})
	}
	return r
}

func newWorld(plan *Plan, trace io.Writer) *world {
	w := &world{
		facts: newFacts(plan, trace), queue: eventQueue{seed: plan.Seed}, net: newNetwork(plan),
		rng: core.Stream(plan.Seed, "sim/world"), clients: newClients(plan),
	}
	w.faults = &injector{world: w, faultStarted: make([]bool, len(plan.Faults)), diskCopies: map[int]*diskCopy{}, damagedRanges: map[int]kvstore.Lost{}}
	w.crew = &crew{world: w}
	w.load = &workload{world: w, clientRng: core.Stream(plan.Seed, "sim/replies")}
	w.movingNode = w.rng.IntN(2*plan.Nodes) + 1 // often an index that no node has, and never the first node
	for i := range plan.Nodes {
		p := &process{index: i, id: nodeID(i), disk: NewDisk(), instance: w.rng.Uint64(), downBy: -1}
		p.addr, p.weight, p.format = address(p), plan.Weights[i], cmp.Or(plan.FirstFormat, core.FormatNewest)
		w.nodes = append(w.nodes, p)
	}
	return w
}

// address returns the address of a process.
func address(p *process) string { return fmt.Sprintf("%s:%d", p.id, 7171+p.port) }

// shardOf returns the index of the shard for a position.
func (w *world) shardOf(p *process, at ring.Position) int {
	return int(w.partitionOf(at)) % len(p.shards)
}

// partitionBits returns the number of leading bits of a position that name its partition.
func partitionBits(partitions int) int { return bits.Len(uint(partitions)) - 1 }

// run runs the whole simulation. It reports a panic of a machine as a violation.
func (w *world) run() {
	defer w.reportPanic()
	w.begin()
	silent := func(checker string) bool { return w.violationCounts[checker] == 0 }
	for end := w.plan.Warmup + w.plan.Length; w.now < end && !w.aborted; {
		w.runUntil(min(end, w.now+time.Minute))
		w.aborted = w.aborted || len(w.plan.StopAt) > 0 && !slices.ContainsFunc(w.plan.StopAt, silent)
	}
	if w.aborted {
		return
	}
	w.faults.heal()
	if w.filler != nil {
		w.filler.checkEnd()
		return
	}
	w.waitUntilSettled()
	w.waitUntilAgreed()
	if !w.aborted && !w.onlyGuarded() {
		w.checkOrdinaryKeys()
	}
	if !w.aborted && withGuarded && w.guarded != nil {
		w.guarded.checkEnd()
	}
}

// onlyGuarded reports whether clients use no ordinary keys.
func (w *world) onlyGuarded() bool { return w.guarded != nil && w.plan.Guarded.Alone }

// reportPanic reports a panic of a machine as a violation, and ends the run. It must be deferred.
func (w *world) reportPanic() {
	if v := recover(); v != nil {
		w.fail("panic", "%v\n%s", v, debug.Stack())
		w.aborted = true
	}
}

// begin starts the first nodes, and plans the faults and the bursts of the clients.
func (w *world) begin() {
	if withGuarded && w.plan.Guarded != nil {
		w.guarded = newGuardedRun(w)
		w.checkers = append(w.checkers, w.guarded)
	}
	if withRows && w.plan.Rows && !w.manual {
		w.load.startWatchers()
	}
	w.faults.updateNetwork()
	w.startNextNode()
	for !w.plan.NoWarmup && w.startedNodes < w.plan.Initial {
		w.startNextNode()
	}
	for i, f := range w.plan.Faults {
		w.queue.push(w.plan.Warmup+f.At, func() { w.faults.scheduleFault(i) })
		if f.Kind == Restore {
			w.queue.push(w.plan.Warmup+f.At-f.By, func() { w.faults.copyDisk(i) })
		}
	}
	if withPlans && !w.onlyGuarded() {
		w.load.planVisitors()
	}
	if withPlans && w.plan.SmallDisks != nil {
		w.filler = newFiller(w)
		w.queue.push(w.plan.Warmup, w.filler.cycle)
	}
	for _, b := range w.plan.Bursts {
		w.queue.push(w.plan.Warmup+b.At, func() { w.load.startBurst(b) })
	}
}

// runUntil handles all events until a point in time.
func (w *world) runUntil(end time.Duration) {
	for !w.queue.empty() && w.queue.heap[0].at <= end && !w.aborted {
		e := w.queue.pop()
		w.now = e.at
		e.do()
		w.aborted = w.aborted || w.isPastTrace()
	}
	w.now = max(w.now, end)
}

// inProcess plans an event of a process. It does not happen if the process ends before.
func (w *world) inProcess(p *process, at time.Duration, do func()) {
	gen := p.gen
	w.queue.push(at, func() {
		if p.up && p.gen == gen {
			do()
		}
	})
}

// arriveAt plans the arrival of a message or request at a node. During a pause of its process, it waits in the socket.
func (w *world) arriveAt(p *process, at time.Duration, do func()) {
	w.queue.push(at, func() {
		if p.up && w.now < p.pausedUntil {
			w.arriveAt(p, p.pausedUntil, do)
			return
		}
		do()
	})
}

// senderOf returns the index of the event loop that has sent a request.
func senderOf(e *core.Envelope, shards int) int {
	if e.Req.Machine() == core.MachineMembership || e.Req.Shard() >= shards {
		return controlLoop
	}
	return e.Req.Shard()
}

// clientsIdle reports whether no client waits for an answer.
func (w *workload) clientsIdle() bool {
	return !slices.ContainsFunc(w.clients, func(c *client) bool { return c.outstanding > 0 })
}

// allOwners returns the R or W that all owners of a key make up.
func (w *facts) allOwners() int { return min(w.plan.N, len(slices.Collect(w.members()))) }

// collectStats adds the counts of all parts to the report.
func (w *world) collectStats() {
	s := &w.report.Stats
	s.Runs, s.Virtual, s.Steps = 1, w.plan.Length, w.trace.steps
	s.Network = w.net.stats
	for _, p := range w.nodes {
		add(&s.Disk, &p.disk.stats)
		w.addShardStats(p)
		if p.joined {
			s.Joined++
		}
	}
	for _, k := range w.history.keys {
		s.Minted += uint64(len(k.mints))
	}
	for _, wr := range w.history.writes {
		if len(wr.mints) > 1 {
			s.MintedTwice++
		}
	}
}
