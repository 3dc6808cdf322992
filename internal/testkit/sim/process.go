package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// controlLoop is the index of Control's event loop.
const controlLoop = -1

// process is a node: its disk, and the processes that run on it one after the other.
type process struct {
	index    int
	id       id.Node
	addr     string
	port     int
	weight   uint32
	disk     *Disk
	instance uint64
	format   core.Format // the newest one that its release reads
	agreed   core.Format // in its latest view of the cluster
	created  bool        // it was started at least once

	up           bool
	gen          uint32        // grows with each start and end, so that events of an earlier process are ignored
	born         time.Duration // time of the start, at which Mono is 0
	skew         time.Duration // error of the wall clock
	view         *core.View    // the newest view of this process
	earlierViews []earlierView // that running requests may have used
	servesSince  time.Duration // time of its first view
	peerOpinions
	ctl    *loop
	shards []*loop

	standstill
	stopping       bool // its orderly stop has begun, so it refuses clients
	stoppedInOrder bool // that stop has ended the latest process

	smallDisk  smallDisk
	unmeasured int           // bytes that it has written since measureAfterWrites measured its disk
	slowDisk   time.Duration // maximum additional time of an fsync
	syncing    bool
	unsynced   []unsynced         // oldest first
	durable    []version.Siblings // durable replicas, by index of the key
	latest     []version.Siblings // latest replicas that this process has written, by index of the key
	hints      hintState
	starts     int
	start      uint64 // random number of the latest process
	joined     bool   // it belongs to the cluster
	home       int    // index of the node's datacentre
	joinedAt   time.Duration
	// outsider is set while the process runs on a disk that was removed from the cluster, and
	// nextInstance is the instance of its next disk.
	outsider     bool
	knewRemoved  []decision.Removal // the removals that it knew when it ended
	nextInstance uint64
	stamp        core.Stamp // the newest one that the node has used since its disk was last lost
	lostDisk     lostDiskState
	votes        votingNames
	downBy       int // index of the fault that has ended the process
	downSince    time.Duration
	changedBy    []int // indexes of the active faults that have changed skew or slowDisk

	records uint64 // replicas that it has written or removed
}

// standstill has the times of the latest stall or pause of a process.
type standstill struct {
	stalledUntil time.Duration // the event loops stand still until then
	pausedUntil  time.Duration // what arrives waits in the sockets until then
	resumed      time.Duration // see core.Now; it is set when the standstill begins
	paused       time.Duration // the same
	lastStallEnd time.Duration // requests may have missed their deadlines before then
}

// peerOpinions has what a process thinks of its peers, beside its view.
type peerOpinions struct {
	// falseStatuses has statuses of peers that a fault shows to the shards, by index; 0: none.
	falseStatuses    [maxNodes]core.Status
	breakerOpenSince [maxNodes]time.Duration // since when the breaker for a peer is not closed, by index; 0: it is closed
}

// isIn reports whether the node is in a set of bits.
func (p *process) isIn(nodes uint32) bool { return nodes&(1<<p.index) != 0 }

func (p *process) loop(index int) *loop {
	if index == controlLoop {
		return p.ctl
	}
	return p.shards[index]
}

// earlierView is a view that a newer one has replaced.
type earlierView struct {
	view  *core.View
	until time.Duration
}

// viewsSince returns the views that a process has had during a request.
func (p *process) viewsSince(began time.Duration) []*core.View {
	views := []*core.View{p.view}
	for _, e := range p.earlierViews {
		if e.until >= began {
			views = append(views, e.view)
		}
	}
	return views
}

// noteView handles a new view of a process. The first node's cluster is the one that all others
// join.
func (w *world) noteView(p *process, v *core.View) {
	if withGuarded && w.guarded != nil && v.Cluster == w.cluster {
		w.guarded.noteView(p, v)
	}
	if p.outsider {
		p.view = v
		return
	}
	w.emit(viewChanges{p, v})
	w.crew.watchVoters(p, v)
	if p.view == nil {
		p.servesSince = w.now
		if v.Cluster != w.cluster {
			w.checkSecondCluster(p)
		}
	} else {
		isOld := func(e earlierView) bool { return e.until < w.now-longestRequest }
		p.earlierViews = append(slices.DeleteFunc(p.earlierViews, isOld), earlierView{p.view, w.now})
	}
	p.view = v
	if p.index == 0 && w.cluster == 0 {
		w.cluster = v.Cluster
	}
	if w.cluster == 0 || v.Cluster != w.cluster {
		return
	}
	if !p.joined {
		p.joined, p.joinedAt = true, w.now
		w.trace.printf(w.now, "%v has joined", p.id)
	}
	if v.Agreed > p.agreed && p.agreed != 0 {
		w.faults.fireTrigger(onAgreement, p, w.plan.Latency) // often before the other members learn of it
	}
	p.agreed = v.Agreed
	w.noteDatacentre(p, v)
	stamp, dc := v.Stamp(), &w.datacentres[p.home]
	if p.stamp.IsZero() && v.ReadLayout().Name().Compare(dc.moved) < 0 {
		w.report.Stats.Absentees.OutdatedJoins++
	}
	if stamp.Older(p.stamp) {
		w.fail("layouts", "%v goes back from layout %v to %v", p.id, p.stamp, stamp)
	}
	before := p.stamp
	p.stamp = stamp
	w.noteLayoutRegained(p, before)
	if !dc.stamp.Older(stamp) {
		return
	}
	if reading := v.ReadLayout().Name(); reading.Compare(dc.moved) < 0 {
		w.fail("layouts", "%v wins with %v and reads by %v, although reads have moved to %v", p.id, stamp, reading, dc.moved)
	}
	dc.stamp, dc.layouts = stamp, v.Layouts.Live
	switch stamp.Phase {
	case core.PhaseCopy:
		w.faults.fireTrigger(onCopy, p, w.triggerDelay())
		w.faults.failBystanders(p, v.Layouts.Live[0], v.Layouts.Live[1])
	case core.PhaseMoved:
		dc.moved, dc.movedInUse = stamp.Layout, w.history.records > 0
		w.countBystanders(v.Layouts.Live[0], v.Layouts.Live[1])
		w.faults.fireTrigger(onMoved, p, w.triggerDelay())
		w.emit(readsMoved{datacentreLayout{v.Layouts.Live[1], p.home}})
	case core.PhaseDone:
		w.report.Stats.LayoutChanges++
	case core.PhaseNone:
	}
}

// triggerDelay draws the time between a new phase and the faults that wait for it. It is often
// too short for the other nodes to learn of the phase.
func (w *world) triggerDelay() time.Duration {
	return pick(w.rng, w.plan.Latency, 100*time.Millisecond, 2*time.Second)
}

func (w *facts) mono(p *process) time.Duration { return w.now - p.born }

// epoch is the wall time at the beginning of each run.
const epoch = 1_000_000 * time.Hour

func (w *facts) wall(p *process) time.Duration { return epoch + w.now + p.skew }

// start starts a process on the node's disk.
func (w *world) start(p *process) {
	if !p.joined && w.upgradeBegun { // operators add no node with the earlier release once they have begun to upgrade
		p.format = core.FormatNewest
	}
	p.disk.Recover()
	w.loadDisk(p)
	w.emit(starts{p})
	p.lostDisk.wrongClock = p.skew != 0
	if p.lostDisk.showsCopy { // each start finds the copy again, and cannot tell that an earlier one has given up its votes
		p.loseVotes()
	}
	p.up, p.created, p.syncing = true, true, false
	p.stopping, p.stoppedInOrder = false, false
	p.gen++
	p.starts++
	p.born, p.stalledUntil, p.pausedUntil, p.resumed = w.now, 0, 0, 0
	p.paused = 0
	p.falseStatuses, p.breakerOpenSince = [maxNodes]core.Status{}, [maxNodes]time.Duration{}
	p.view = nil
	w.net.addrs[p.addr] = p.index
	o := w.options(p)
	o.Totals = share.NewTotals(o.Shards, share.NewSerialCounter)
	p.start = o.Start
	p.shards = p.shards[:0]
	for i := range o.Shards {
		l := &loop{index: i, timerAt: core.Never}
		l.shard = node.NewShard(o, i, shardStore{w, p, l})
		l.machine, p.shards = l.shard, append(p.shards, l)
	}
	c, err := node.NewControl(o, p.disk)
	if err != nil {
		p.up, w.aborted = false, true
		w.fail("start", "%v cannot start on its own disk: %v", p.id, err)
		return
	}
	p.ctl = &loop{index: controlLoop, machine: c, control: c, timerAt: core.Never}
	w.trace.printf(w.now, "%v starts (start %d, address %s)", p.id, p.starts, p.addr)
	w.sendSpaceReport(p)
	w.input(p, controlLoop, begin{})
	w.compareKeptSoon(p)
}

// The sizes of a shard's caches for decoded and for packed records. Each has space for about ten, which is less than most
// runs have, so that some reads miss both.
const recordCache, packedCache = 8 << 10, 2 << 10

// journalBytes is so small that the journal of hash trees has many laps.
const journalBytes = 256

// smallTreeKeys is so small that hash trees get cells, and have different depths.
const smallTreeKeys = 1

// pageKeys is so small that the trees of rows have several levels.
const pageKeys = 3

func (w *world) options(p *process) node.Options {
	rng := core.Stream(w.plan.Seed, "sim/start/"+strconv.Itoa(p.index)+"/"+strconv.Itoa(p.starts))
	o := node.Options{
		Self: p.id, Start: rng.Uint64() | 1, Instance: p.instance, Addr: p.addr,
		Zone: w.plan.Zones[p.index], Datacentre: w.plan.datacentreOf(p.index), Weight: p.weight, Seed: rng.Uint64(), Shards: w.plan.Shards,
		Partitions: w.plan.Partitions, N: w.plan.N, Format: p.format, RedisDatabase0: w.database0Setting(p),
		MaxHintBytes:     w.plan.HintBytes,
		RecordCacheBytes: recordCache * w.plan.Shards,
		PackedCacheBytes: packedCache * w.plan.Shards,
		JournalBytes:     journalBytes,
		SliceBytes:       w.plan.SliceBytes,
		ChunkKeys:        w.plan.ChunkKeys,
		LargeVersions:    w.plan.LargeVersions,
		IndexBytes:       w.plan.IndexBytes,
		SmallReadBytes:   w.plan.Reads.SmallBytes,
		ReadBytes:        w.plan.Reads.Bytes,
		SmallTreeKeys:    smallTreeKeys,
		PageKeys:         pageKeys,
		GossipInterval:   w.plan.Gossip,
		LayoutDelay:      w.plan.LayoutDelay, LayoutAuto: true, Spare: w.isSpare(p),
		AntiEntropyInterval: w.plan.AntiEntropy,
		TombstoneTTL:        w.plan.TTL, TombstoneInterval: w.plan.RemovalInterval,
		Admit: w.plan.LimitBackground, Admission: w.plan.Admission,
		Breaker: w.plan.Breaker, Coordinator: w.plan.Calls, Kept: p.lostDisk.kept.lost, HasSetAside: p.lostDisk.hasSetAside,
	}
	if slices.ContainsFunc(w.plan.Faults, func(f Fault) bool { return f.Kind == Damage }) {
		o.ScrubInterval = scrubInterval
	}
	c := &o.Coordinator
	c.R, c.W, c.MinR, c.MinW, c.Strict = w.plan.R, w.plan.W, w.plan.MinR, w.plan.MinW, w.plan.Strict
	c.RepairBytes, c.PeerTimeout = w.plan.RepairBytes, w.plan.PeerTimeout
	c.DigestBytes = int(w.plan.Seed % 2) // in half of the runs all reads use digests
	if withGuarded && w.plan.Guarded != nil {
		o.CacheLimits = w.plan.cacheLimitsOf(p)
	}
	if withPlans && w.plan.SmallDisks != nil {
		w.plan.SmallDisks.adjust(&o)
	}
	if p.index > 0 && w.plan.Seeds[p.index] == joinBySeeds {
		o.Seeds = w.seedsOf(p)
	}
	if p.lostDisk.lacksSeeds {
		o.FixedAddr = true
	} else if p.lostDisk.seeds != nil {
		o.Seeds = p.lostDisk.seeds
	}
	if w.configure != nil {
		w.configure(p, &o)
	}
	return o
}

// seedsOf returns addresses of nodes that p can join.
func (w *world) seedsOf(p *process) []string {
	var seeds []string
	for _, q := range w.nodes {
		if q.index < p.index && !q.outsider && (q.index == 0 || q.joined && len(seeds) < 2) {
			seeds = append(seeds, q.addr)
		}
	}
	return seeds
}

// crash ends the process and cuts the power of its disk.
func (w *world) crash(p *process) {
	w.trace.printf(w.now, "%v crashes", p.id)
	p.disk.Crash(w.rng)
	w.endProcess(p)
}

// stop shuts the process down cleanly. Everything that it has committed is durable.
func (w *world) stop(p *process) {
	w.trace.printf(w.now, "%v stops", p.id)
	w.endIngests(p)
	w.emit(stops{p})
	w.saveTrees(p)
	p.disk.Sync(p.disk.Last())
	w.noteSynced(p)
	w.endProcess(p)
}

// endProcess removes the process. Some of its clients notice that at once, the others at their
// deadlines.
func (w *world) endProcess(p *process) {
	w.addShardStats(p)
	for _, l := range p.shards {
		if l.ingest != nil {
			w.report.Stats.Ingests.Lost++
		}
	}
	if p.ctl != nil {
		p.knewRemoved = p.ctl.control.Status().Decisions.Removed
	}
	p.up, p.downSince = false, w.now
	p.gen++
	p.view = nil
	p.ctl, p.shards = nil, p.shards[:0]
	w.load.breakConnections(p)
}

// callJoin sends a Join request to a node that has its own cluster, and repeats it until the
// node has joined. An operator would do this.
func (w *world) callJoin(p *process) {
	if p.joined {
		return
	}
	if p.up && w.cluster != 0 {
		j := &clientop.Request{Req: joinReq, Op: clientop.OpJoin, Seeds: w.seedsOf(p), Deadline: w.mono(p) + joinTimeout}
		w.input(p, controlLoop, j)
	}
	w.queue.push(w.now+joinTimeout+time.Second, func() { w.callJoin(p) })
}

// joinTimeout is the deadline of a Join request.
const joinTimeout = 5 * time.Second

// joinReq is the request ID of every Join request. Nobody waits for the reply, because the view
// shows the result.
const joinReq = clientop.ID(1<<64 - 1)
