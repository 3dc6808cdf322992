package runtime

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Engine stores a node's data. Commit applies a batch atomically. It calls done once, from any
// goroutine: when the batch is durable, or with an error, which stops the node. Batches that one
// goroutine commits in sequence complete in that order.
type Engine interface {
	kvstore.Store
	Commit(batch []kvstore.Write, d kvstore.Durability, done func(error))
	Stats() storage.Stats
}

// Transport sends envelopes to other nodes. Queue queues e for the node at addr and reports
// whether it did. Flush sends the queued envelopes. Neither of them blocks.
type Transport interface {
	Queue(addr string, e *core.Envelope) bool
	Flush(addr string)
	Reach(addr string)  // a node at addr has contacted this one, so it can be reached
	Redial(addr string) // connect again: the host name in addr led to the wrong node
	// Announce says that a node with the host name in addr is at an IP address.
	Announce(addr string, node id.Node, ip string)
	Close() error
}

// Handler receives messages from a transport. The Runtime implements it. Its methods do not
// block.
type Handler interface {
	Deliver(e *core.Envelope)
	Process()               // must follow one or more calls of Deliver
	EndRound() (again bool) // may take the place of Process
	SendFailed(e *core.Envelope)
	ConnectFailed(addr string)
	OlderRelease(addr string, format core.Format)
	// DistanceTo says where the node at addr is.
	DistanceTo(addr string) core.Distance
}

// Options has the settings of a Runtime. Log, Fence, CheckFiles, EngineWork, Damage, Space, Tracer and
// Clocks are optional.
type Options struct {
	Node       node.Options
	Engine     Engine
	Durability kvstore.Durability
	// Log is the engine's log; nil if only the engine can sync it.
	Log storage.Log
	// Fence carries out core.Out.Fence; nil if the engine has no data directory.
	Fence func() error
	// CheckFiles returns an error if the engine's files are gone; nil if the engine has no data directory.
	CheckFiles func() error
	// EngineWork limits the engine's background work; nil if the engine has none.
	EngineWork *EngineWork
	// Damage receives the lost records that the engine finds; nil if the engine does not report
	// any.
	Damage *Damage
	// Connect creates the node's transport, which may deliver to h at once. mono is the clock of
	// the envelopes' deadlines.
	Connect func(h Handler, mono func() time.Duration) (Transport, error)
	Logger  *slog.Logger
	// Space measures the free space of the storage; nil: writes are never refused for lack of
	// space.
	Space Meter
	// Tracer receives the spans of traced requests; nil: there is no tracing.
	Tracer Tracer
	// Watches is told about the health of peers; nil: nobody is.
	Watches *Watches
	// Clocks reads the clocks of the machine; the zero value uses the real ones.
	Clocks Clocks
}

// Runtime runs one node's machines. Its methods are safe for concurrent use.
type Runtime struct {
	self      id.Node
	instance  uint64 // of the data directory
	start     uint64 // of the process
	engine    *watchedEngine
	work      *EngineWork  // nil: the engine has no background work
	damage    *Damage      // nil: the engine does not report damage
	log       storage.Log  // may be nil
	fence     func() error // may be nil
	syncing   atomic.Int32 // running calls of log.Flush
	transport Transport
	logger    *slog.Logger
	tracer    Tracer // nil: no tracing
	clock     *clock
	shards    []*loop
	control   *loop
	reports   peerReports
	refused   refused
	meter     meter
	reads     *prefetcher
	keys      keyCount
	counts    sync.Mutex    // held while Counters collects the counters of the loops
	machine   *node.Control // only the control loop uses it
	compares  bool          // anti-entropy is on
	view      atomic.Pointer[core.View]
	status    atomic.Pointer[telemetry.ClusterStatus]
	draining  atomic.Bool   // client requests are refused, because the node is shutting down
	stop      chan struct{} // closed to stop the loops
	stopOnce  sync.Once
	loops     sync.WaitGroup
	waiters   spareWaiters
	outbounds sync.Pool // spare memory of Process
	steps     steps
	watches   *Watches
	notices   notices
	inbox     *inbox
	scripts   mail
	clients   mail

	subscribers chan *core.Envelope // see SubscriberMail

	mu      sync.Mutex // guards the fields below
	err     error      // the failure that stopped the node
	changed chan struct{}

	asks *asks // calls of Ask that wait for an answer
}

// New starts a node. Its loops run, and it forms, rejoins or looks for its cluster. If New
// returns an error, nothing is left running.
func New(o Options) (*Runtime, error) {
	engine := newWatchedEngine(o.Engine)
	r := &Runtime{
		self: o.Node.Self, instance: o.Node.Instance, engine: engine, log: o.Log, fence: o.Fence, work: o.EngineWork, damage: o.Damage, logger: o.Logger, tracer: o.Tracer,
		clock: newClock(o.Clocks), stop: make(chan struct{}), changed: make(chan struct{}), asks: newAsks(core.MachineOutside),
		meter: newMeter(o.Space), reads: newPrefetcher(engine), compares: o.Node.AntiEntropyInterval > 0,
		steps: steps{awaited: map[*loop]chan struct{}{}}, watches: o.Watches, start: o.Node.Start, inbox: newInbox(),
		scripts: newMail(), clients: newMail(), subscribers: make(chan *core.Envelope, maxWaitingSubscribers),
	}
	control, err := node.NewControl(o.Node, engine)
	if err != nil {
		return nil, fmt.Errorf("reading the stored state of the cluster: %w", err)
	}
	r.machine = control
	if o.Space != nil { // before the first write
		if report, ok := r.meter.read(r.logger); ok {
			control.MeasuredSpace(r.clock.now(), report)
		}
	}
	o.Node.Totals = share.NewTotals(o.Node.Shards, func() share.Counter { return new(atomic.Int64) })
	r.view.Store(&core.View{Self: o.Node.Self})
	for i := range o.Node.Shards {
		store := &shardStore{prefetcher: r.reads}
		shard := node.NewShard(o.Node, i, store)
		l := r.newLoop(shard, o.Durability, o.Node.Buckets)
		l.shard, l.store = shard, store
		r.shards = append(r.shards, l)
	}
	r.control = r.newLoop(control, kvstore.Sync, nil) // its state is small, and must never be older than the data
	if r.work != nil {
		r.work.start(o.Node.Shards, r.reportLoad)
	}
	r.publish()
	r.clock.missed = r.noticeStandstill
	if r.transport, err = o.Connect(r, r.clock.mono); err != nil {
		return nil, err
	}
	for _, l := range r.allLoops() {
		r.loops.Go(l.run)
	}
	r.loops.Go(func() { r.clock.beat(r.stop) })
	r.loops.Go(r.watchDisk)
	if o.CheckFiles != nil {
		r.loops.Go(func() { r.watchFiles(o.CheckFiles) })
	}
	if o.Space != nil {
		r.loops.Go(r.watchSpace)
	}
	return r, nil
}

// fenceDirectory makes older releases refuse the data directory.
func (r *Runtime) fenceDirectory() error {
	if r.fence == nil {
		return nil
	}
	if err := r.fence(); err != nil {
		return fmt.Errorf("upgrading the data directory: %w", err)
	}
	r.logger.Warn("this node has taken over the data of an older release; only a backup leads back to that release")
	return nil
}

// publish sends Control's new view to the shards and updates the status. It runs on the control
// loop, and once before the loops start.
func (r *Runtime) publish() {
	if v := r.machine.View(); v != nil {
		if before := r.view.Swap(v); before != nil && before.Cluster == v.Cluster && before.Agreed < v.Agreed {
			r.logger.Warn("the members have agreed on a format of messages; programs that cannot read it are refused", "format", v.Agreed)
		}
		for _, l := range r.shards {
			l.do(func(now core.Now, out *core.Out) { l.shard.SetView(now, v, out) })
		}
		if r.damage != nil && v.ReadLayout() != nil {
			r.damage.connect(r.shards, r.control) // after the view, because a shard needs it to recognize its own keys
		}
		if r.work != nil {
			r.work.limit(v.Budget)
		}
	}
	status := r.machine.Status()
	if !r.compares { // without anti-entropy no pair is waiting to be compared
		status.Trees.Pairs, status.Trees.Compared = 0, 0
	}
	before := r.status.Swap(&status)
	if before == nil {
		before = &telemetry.ClusterStatus{Alarms: status.Alarms}
	}
	if !before.Draining && status.Draining {
		r.logger.Warn("this node refuses clients, because its datacentre is leaving")
	}
	if before.HasStarted() && !status.HasStarted() {
		r.logger.Error("this node has stopped serving", "waits_for", status.WaitsFor)
	}
	if before.Cluster != 0 && before.Cluster != status.Cluster && status.Serving {
		r.logger.Info("this node has left its own empty cluster and joined that of a seed", "cluster", fmt.Sprintf("%016x", status.Cluster))
	}
	if status.NotJoined != "" && status.NotJoined != before.NotJoined {
		r.logger.Warn("this node does not join the cluster of a seed", "reason", status.NotJoined)
	}
	if status.Stranded != "" && before.Stranded == "" {
		r.logger.Error("another cluster has taken the place of this node's cluster", "reason", status.Stranded)
	}
	r.announceMembers(before, &status)
	r.logVoters(before, &status)
	r.logDatabase0(before, &status)
	r.logSpace(before.Space, status.Space)
	if status.Trees.Wrong > before.Trees.Wrong {
		r.logger.Error("a hash tree or a row index did not match the stored records; the node repairs it; check the disk")
	}
	if before.Alarms != status.Alarms {
		r.logger.Error("this node, or a peer, has lost data that it had acknowledged, or is sending data that breaks an invariant",
			"lost_data", status.Alarms.LostData, "conflicts", status.Alarms.Conflicts)
	}
	r.announceStatus()
}

// logVoters logs when this node has lost its voters, or has found a second cluster.
func (r *Runtime) logVoters(before, after *telemetry.ClusterStatus) {
	if after.VotersLost && !before.VotersLost {
		r.logger.Warn("all voters that this node knows have lost their disks; it waits for further members, or for dynamo layout accept-loss")
	}
	if before.VotersLost && !slices.Equal(before.Decisions.Line, after.Decisions.Line) {
		r.logger.Warn("the cluster has accepted the loss of all voters, and continues with the remaining data")
	}
	if len(after.OtherLine) > len(before.OtherLine) {
		r.logger.Error("some nodes follow another line of decisions, so there are two clusters", "nodes", after.OtherLine)
	}
}

// logDatabase0 logs when the meaning of Redis database 0 changes, or begins to contradict this node's setting.
func (r *Runtime) logDatabase0(before, after *telemetry.ClusterStatus) {
	meaning := after.Database0.Meaning.String()
	if before.Serving && before.Database0 != after.Database0 {
		r.logger.Info("the cluster has decided on Redis database 0", "meaning", meaning)
	}
	if after.IgnoresDatabase0Setting() && !before.IgnoresDatabase0Setting() {
		r.logger.Warn("this node ignores its redis-database-0 setting; only dynamo layout set changes the meaning in an existing cluster",
			"setting", after.Database0Setting.Meaning.String(), "meaning", meaning)
	}
}

// announceStatus wakes those who wait for a change of the status.
func (r *Runtime) announceStatus() {
	r.mu.Lock()
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
}

// report passes a shard's reports on to Control. It copies them, because the loop reuses the
// slices of out.
func (r *Runtime) report(out *core.Out) {
	if len(out.Reports) > 0 {
		r.reports.add(out.Reports, func() {
			r.control.queue.addCall(func(now core.Now, out *core.Out) { r.machine.Report(now, r.reports.take(), out) })
		})
		r.control.wakeIf(slices.ContainsFunc(out.Reports, isUrgent)) // otherwise Control takes them the next time it wakes
	}
	for i := range out.Shards {
		one := out.Shards[i]
		r.control.do(func(now core.Now, out *core.Out) { r.machine.Shard(now, one, out) })
	}
	for _, one := range out.Loads {
		r.reportLoad(one)
	}
}

// isUrgent reports whether Control must react to a report at once. Successful calls can wait.
func isUrgent(r core.PeerReport) bool {
	return r.Failed > 0 || r.Calls.Failed > 0 || !r.Ahead.IsZero()
}

func (r *Runtime) reportLoad(one core.LoadReport) {
	r.control.do(func(now core.Now, _ *core.Out) { r.machine.Load(now, one) })
}

// noticeStandstill logs that this machine could not run. It also wakes all loops, because their
// timers stood still too and may be overdue.
func (r *Runtime) noticeStandstill(suspended, jump time.Duration) {
	r.logger.Warn("the machine was suspended or paused, or its clock was set ahead", "suspended", suspended, "clock_jump", jump)
	for _, l := range r.allLoops() {
		l.queue.signal()
	}
}

// Mono returns the time of the clock on which clientop.Request.BeginBy is.
func (r *Runtime) Mono() time.Duration { return r.clock.mono() }

// SincePause returns the time since this process last stood still for core.MinPause, or core.Never.
func (r *Runtime) SincePause() time.Duration {
	now := r.clock.now()
	if now.Paused == 0 {
		return core.Never
	}
	return now.Mono - now.Paused
}

// Resumptions returns a channel that gets a signal after each standstill of this process. Only one goroutine may receive from it.
func (r *Runtime) Resumptions() <-chan struct{} { return r.clock.resumptions }

// LatestStandstill returns core.Now.Resumed and the time since then, or zeros. It may miss a standstill that has only just ended.
func (r *Runtime) LatestStandstill() (resumed, since time.Duration) {
	resumed = time.Duration(r.clock.resumed.Load())
	if resumed == 0 {
		return 0, 0 // the usual case needs no clock
	}
	return resumed, r.clock.mono() - resumed
}

// Status returns the status that Control had after its latest drain, with the present state of the disk. The caller must not
// modify it.
func (r *Runtime) Status() telemetry.ClusterStatus {
	st := *r.status.Load()
	st.Mono = r.clock.mono()
	if r.engine.hangs.Load() {
		st.DiskHangs, st.Serving, st.WaitsFor = true, false, waitsForDisk
	}
	return st
}

// Changed returns a channel that is closed when the status may have changed. Get the channel
// before you read the status, so that you miss no change.
func (r *Runtime) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// OfferRedis puts an offer into this node's record, which gossip spreads. It does not wait.
func (r *Runtime) OfferRedis(offer core.RedisOffer) {
	r.control.do(func(now core.Now, out *core.Out) { r.machine.OfferRedis(now, offer, out) })
}

// fail stops the node after an error that leaves its state uncertain.
func (r *Runtime) fail(err error) {
	r.mu.Lock()
	first := r.err == nil
	r.err = errors.Join(r.err, err)
	r.mu.Unlock()
	if first {
		r.logger.Error("the node has failed and is stopping", "error", err)
	}
	r.stopOnce.Do(func() { close(r.stop) })
}

// Done returns a channel that is closed when the node stops. Err then says whether it has
// failed.
func (r *Runtime) Done() <-chan struct{} { return r.stop }

// Err returns the failure that stopped the node, or nil.
func (r *Runtime) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Drain refuses new client requests. It returns when all running ones are answered, when ctx
// ends or when the node has stopped. A later call replaces an earlier one, which may then return
// only when its ctx ends.
func (r *Runtime) Drain(ctx context.Context) {
	r.draining.Store(true)
	drained := make([]chan struct{}, len(r.shards))
	for i, l := range r.shards {
		drained[i] = make(chan struct{})
		l.queue.refuseClients()
		l.do(func(core.Now, *core.Out) { l.drained = drained[i] })
	}
	for _, done := range drained {
		select {
		case <-done:
		case <-r.stop:
			return
		case <-ctx.Done():
			return
		}
	}
}

// Shutdown answers the requests that peers have forwarded to this node, and tells the peers that it stops. It returns when
// no peer waits for this node any more, or after node.ShutdownTimeout. Call it between Drain and Stop.
func (r *Runtime) Shutdown() {
	r.control.do(r.machine.BeginShutdown)
	r.Await(node.ShutdownTimeout, func(st *telemetry.ClusterStatus) bool { return st.Shutdown == core.ShutdownDone })
}

// Await waits until ready accepts the status, the node stops, or the timeout is over.
func (r *Runtime) Await(timeout time.Duration, ready func(*telemetry.ClusterStatus) bool) {
	limit := time.NewTimer(timeout)
	defer limit.Stop()
	for changed := r.Changed(); !ready(r.status.Load()); changed = r.Changed() {
		select {
		case <-changed:
		case <-r.stop:
			return
		case <-limit.C:
			return
		}
	}
}

// Stop stops the loops, answers all pending requests and closes the transport. It returns when
// all of this is done, except that a guarded write gets its error only when no peer can begin it
// any more. The caller closes the engine. Stop is idempotent.
func (r *Runtime) Stop() error {
	r.stopOnce.Do(func() { close(r.stop) })
	r.loops.Wait()
	r.reads.close()
	return r.transport.Close()
}
