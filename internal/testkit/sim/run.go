package sim

import (
	"fmt"
	"io"
	"iter"
	"math/bits"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// world is the state of one run. One goroutine steps it.
type world struct {
	plan   *Plan
	now    time.Duration
	queue  eventQueue
	rng    *rand.Rand
	nodes  []*process
	net    network
	trace  *tracer
	report *Report
	// violationCounts counts violations by checker. It is never iterated, like all maps here,
	// so that a run does not depend on their order.
	violationCounts map[string]int
	aborted         bool // the run cannot continue after a violation
	// manual is set if a Cluster steers the run, and no plan. watch then gets each message that is sent.
	manual bool
	watch  func(Message)
	// hold lets a scenario delay a message between nodes, or lose it by returning core.Never; nil: none is held.
	hold func(e *core.Envelope) time.Duration

	startedNodes  int           // the first ones of nodes
	cluster       uint64        // ID of the first node's cluster, which all others join
	sites         []siteState   // the undivided cluster first
	apart         bool          // since then the datacentres go on without each other
	siteLost      bool          // a datacentre was lost whole
	linkHealed    time.Duration // when the last cut of the link has ended
	divided       bool          // an operator has given each datacentre its own copies
	layoutsChange bool          // nodes join while clients work, or a fault has changed the layout
	movingNode    int           // index of the node that may change its address; there may be none

	faultState

	operators   []*operator
	nextLetJoin time.Duration // when letJoin may act again

	clients       []*client
	latestBurst   Burst
	clientRng     *rand.Rand // for replies to clients
	attempts      []*attempt
	oldestAttempt int // all attempts before this index are done
	history       *history
	guarded       *guardedRun // nil: the plan has no guarded keys
	watchers      []*watcher
	finalReads    map[int]audit.Set // versions that the last reads returned, by index of the key
}

// faultState says which faults of the plan have happened, and what the checks must allow for.
type faultState struct {
	waitingFaults   []int             // indexes of faults that wait for their triggers
	largeSkew       bool              // a wall clock has been ahead by more than maxHarmlessSkew
	faultStarted    []bool            // by index of the fault
	activeFaults    []int             // indexes of the faults that have begun and not ended
	lastDisturbance time.Duration     // when a fault last began or ended
	skewCount       int               // how often a wall clock has jumped
	clocksMislead   bool              // see noteClock
	healing         bool              // no new fault begins
	diskCopies      map[int]*diskCopy // copies that faults will restore, by index of the fault
	damagedRanges   map[int]core.Lost // by index of the fault
	lossEvents      int               // grows when a disk is lost
	// reverts grows when a node goes back to an old copy of its disk, has its old layout again after that, or changes its site.
	// Strict reads and writes that are under way then are outside the promise.
	reverts     int
	lastFilling time.Duration // when a shard last had partitions that were not filled
	lastKeeping time.Duration // when a running node last kept discarded records
	healedAt    time.Duration // when healing began
}

// Run runs a plan and checks it. The same plan always gives the same report. If trace is not
// nil, Run writes each event to it as text.
func Run(plan *Plan, trace io.Writer) *Report {
	w := newWorld(plan, trace)
	w.run()
	r := w.report
	r.TraceHash, r.Steps = w.trace.hash, w.trace.steps
	w.collectStats()
	if plan.ExpiryShare > 0 {
		r.Stats.WithEnds = 1
	}
	if err := w.trace.flush(); err != nil {
		w.fail("trace", "the trace cannot be written: %v", err)
	}
	return r
}

func newWorld(plan *Plan, trace io.Writer) *world {
	w := &world{
		plan: plan, report: &Report{Plan: plan}, trace: newTracer(plan, trace),
		queue: eventQueue{seed: plan.Seed}, net: newNetwork(plan),
		rng: core.Stream(plan.Seed, "sim/world"), clientRng: core.Stream(plan.Seed, "sim/replies"),
		clients: newClients(plan), finalReads: make(map[int]audit.Set), violationCounts: make(map[string]int),
		faultState:    faultState{faultStarted: make([]bool, len(plan.Faults)), diskCopies: make(map[int]*diskCopy), damagedRanges: make(map[int]core.Lost)},
		layoutsChange: plan.NoWarmup || plan.Nodes > plan.Initial || plan.Datacentres != nil,
		sites:         make([]siteState, 1),
	}
	w.history = newHistory(w, plan.countKeys())
	w.movingNode = w.rng.IntN(2*plan.Nodes) + 1 // often an index that no node has, and never the first node
	for i := range plan.Nodes {
		p := &process{index: i, id: nodeID(i), disk: NewDisk(), instance: w.rng.Uint64(), downBy: -1}
		p.addr, p.weight = address(p), plan.Weights[i]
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
	w.runUntil(w.plan.Warmup + w.plan.Length)
	if w.aborted {
		return
	}
	w.heal()
	w.waitUntilSettled()
	if !w.aborted && !w.onlyGuarded() {
		w.checkOrdinaryKeys()
	}
	if !w.aborted && withGuarded && w.guarded != nil {
		w.guarded.checkEnd()
	}
}

// onlyGuarded reports whether clients use no ordinary keys.
func (w *world) onlyGuarded() bool { return w.guarded != nil && w.plan.Guarded.Alone }

// checkOrdinaryKeys runs the checks of a cluster that has settled.
func (w *world) checkOrdinaryKeys() {
	w.waitUntilConverged()
	if w.aborted {
		return
	}
	w.checkHintsSuffice()
	w.checkWatchers()
	w.readAll()
	w.checkEnd() // before further writes could hide a problem
	if w.aborted {
		return
	}
	w.checkForgetting()
	w.waitUntilConverged() // owners must also be equal after forgetting
	w.checkWatchers()
	w.readAll()
	w.checkEnd()
}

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
	}
	if withRows && w.plan.Rows && !w.manual {
		w.startWatchers()
	}
	w.updateNetwork()
	w.startNextNode()
	for !w.plan.NoWarmup && w.startedNodes < w.plan.Initial {
		w.startNextNode()
	}
	for i, f := range w.plan.Faults {
		w.queue.push(w.plan.Warmup+f.At, func() { w.scheduleFault(i) })
		if f.Kind == Restore {
			w.queue.push(w.plan.Warmup+f.At-f.By, func() { w.copyDisk(i) })
		}
	}
	for _, b := range w.plan.Bursts {
		w.queue.push(w.plan.Warmup+b.At, func() { w.startBurst(b) })
	}
}

// runUntil handles all events until a point in time.
func (w *world) runUntil(end time.Duration) {
	for !w.queue.empty() && w.queue.heap[0].at <= end && !w.aborted {
		e := w.queue.pop()
		w.now = e.at
		e.do()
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

// settleTimeout returns how long a healed cluster may take to settle: until the oldest message
// has arrived, hints are delivered, breakers are closed, and nodes have found each other again.
// Each node that still joins adds the layout delays of all nodes, and the gossip rounds for
// three phases.
func (w *world) settleTimeout() time.Duration {
	p := w.plan
	joins := time.Duration(p.Nodes)
	for _, o := range w.operators {
		if o.kind != Swap {
			joins += 3
		}
	}
	return 3*w.fillTimeout() + maxTransit + hintTimeout + w.breakerTimeout() + 20*p.Gossip + joins*(2*joinTimeout+time.Duration(p.Nodes+1)*p.LayoutDelay+10*p.Gossip)
}

// lateWriteTimeout returns how long after healing a write may still be executed: the oldest
// message may be a forwarded write, whose coordinator then writes to the replicas.
func (w *world) lateWriteTimeout() time.Duration { return maxTransit + 2*longestRequest }

// waitUntilSettled runs until the cluster has settled or settleTimeout has passed, and then
// until no message can change a key any more.
func (w *world) waitUntilSettled() {
	settled := false
	for end := w.now + w.settleTimeout(); w.now < end && !settled && !w.aborted; {
		w.runUntil(w.now + time.Second)
		w.letJoin()
		settled = w.whyUnsettled() == "" && w.clientsIdle()
	}
	w.report.Stats.SettleTime = w.now - w.healedAt
	if !w.onlyGuarded() {
		w.waitUntilConverged()
	}
	w.runUntil(w.healedAt + w.lateWriteTimeout())
}

// clientsIdle reports whether no client waits for an answer.
func (w *world) clientsIdle() bool {
	return !slices.ContainsFunc(w.clients, func(c *client) bool { return c.outstanding > 0 })
}

// readAll reads every key from all of its owners.
func (w *world) readAll() {
	c := w.clients[0]
	replicas := w.allOwners()
	for _, k := range w.history.keys {
		o := &operation{client: c, key: k, op: core.OpGet, timeout: w.plan.RequestTimeout, final: true, r: replicas}
		o.options.R, o.options.Typed = replicas, k.isTyped() || k.mixed != nil
		w.startOperation(o)
	}
	w.runUntil(w.now + w.plan.RequestTimeout + time.Second)
}

// members returns the nodes that belong to the cluster, also those that are down.
func (w *world) members() iter.Seq[*process] { return w.membersIn(1<<maxNodes - 1) }

// membersIn returns those of them that are in a set of bits.
func (w *world) membersIn(nodes uint32) iter.Seq[*process] {
	return func(yield func(*process) bool) {
		for _, p := range w.nodes {
			if p.created && p.isIn(nodes) && !yield(p) {
				return
			}
		}
	}
}

// allOwners returns the R or W that all owners of a key make up.
func (w *world) allOwners() int { return min(w.plan.N, len(slices.Collect(w.members()))) }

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
