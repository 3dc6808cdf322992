package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// machine is what an event loop steps: a node.Shard or a node.Control.
type machine interface {
	Submit(now core.Now, r *clientop.Request, out *core.Out)
	Deliver(now core.Now, e *core.Envelope, out *core.Out)
	SendFailed(now core.Now, e *core.Envelope, out *core.Out)
	Durable(now core.Now, batch uint64, out *core.Out)
	Tick(now core.Now, out *core.Out)
	Next() (mono time.Duration, ok bool)
	EndBatch() uint64
}

// input is one input of an event loop: a *clientop.Request, a *core.Envelope, a *core.View, one of the reports for
// Control, or one of the types below.
type input any

type (
	sendFailed   struct{ *core.Envelope }
	batchDurable uint64
	tick         struct{}
	begin        struct{}
	shutdown     struct{}
)

// loop models an event loop of a process.
type loop struct {
	index          int // of a shard, or controlLoop
	machine        machine
	shard          *node.Shard   // nil in the loop of Control
	control        *node.Control // nil in the loop of a shard
	view           *core.View    // the latest view
	queue          []input
	head           int // index of the first input in queue that was not handled
	drainScheduled bool
	timerAt        time.Duration // time of the next timer; core.Never: none
	out            core.Out
	clients        int // requests that it has taken and not answered

	// pending has the batches that are not yet durable, oldest first.
	pending   []pendingBatch
	diskBatch uint64  // the disk's number of the newest batch of this loop
	ingest    *ingest // nil: none runs

	reported        bool          // the shard has sent a report since its start
	filling         bool          // the shard has reported partitions that are not filled
	filledAt        time.Duration // when it last had such partitions
	copying         bool          // it has reported partitions that it must copy for a layout change
	cancelledRounds uint64        // of removal, in the latest report
	slotWaits       uint64        // in the latest report
	shortRounds     uint64        // that the shard has decided
}

// pendingBatch is a batch that is not yet durable, with the messages and replies that wait for
// it.
type pendingBatch struct {
	batch     uint64
	diskBatch uint64 // the batch is durable when the disk has synced this one of its own batches
	sends     []core.Envelope
	replies   []clientop.Reply
}

// input adds an input to a loop's queue.
func (w *world) input(p *process, index int, in input) {
	l := p.loop(index)
	l.queue = append(l.queue, in)
	w.scheduleDrain(p, l)
}

// scheduleDrain plans when the loop handles its queue, unless that is planned. A goroutine
// needs a moment to wake up.
func (w *world) scheduleDrain(p *process, l *loop) {
	if l.drainScheduled {
		return
	}
	l.drainScheduled = true
	after := time.Microsecond + time.Duration(w.rng.ExpFloat64()*float64(10*time.Microsecond))
	w.inProcess(p, max(w.now, p.stalledUntil)+after, func() { w.drain(p, l) })
}

// drain steps the machine with the queued inputs, at most node.MaxDrain, and carries out the
// effects.
func (w *world) drain(p *process, l *loop) {
	l.drainScheduled = false
	if w.now < p.stalledUntil {
		w.scheduleDrain(p, l)
		return
	}
	now := core.Now{Mono: w.mono(p), Wall: w.wall(p), Resumed: p.resumed, Paused: p.paused}
	l.out.Reset()
	l.out.PrefetchMode = w.prefetchMode(p)
	for range min(len(l.queue)-l.head, node.MaxDrain) {
		in := l.queue[l.head]
		l.queue[l.head] = nil
		l.head++
		w.step(p, l, now, in)
	}
	if l.head == len(l.queue) {
		l.queue, l.head = l.queue[:0], 0
	}
	if at, ok := l.machine.Next(); ok && at <= now.Mono {
		w.step(p, l, now, tick{})
	}
	gen := p.gen
	w.carryOut(p, l)
	if w.aborted || p.gen != gen {
		return
	}
	if l.head < len(l.queue) {
		w.scheduleDrain(p, l)
	}
	w.setTimer(p, l)
}

// setTimer plans an event for the time at which the machine wants a tick.
func (w *world) setTimer(p *process, l *loop) {
	next, ok := l.machine.Next()
	if !ok || next == core.Never {
		return
	}
	at := max(p.born+next, w.now+time.Microsecond)
	if at < l.timerAt {
		l.timerAt = at
		w.inProcess(p, at, func() {
			if l.timerAt == at { // otherwise an earlier timer has replaced it
				l.timerAt = core.Never
				w.scheduleDrain(p, l)
			}
		})
	}
}

// step gives one input to the machine.
func (w *world) step(p *process, l *loop, now core.Now, in input) {
	out, before := &l.out, l.out
	w.trace.step(w.now, p, l, in)
	if l.shard != nil {
		defer l.shard.StepTook(now.Mono, stepTime)
	}
	switch in := in.(type) {
	case *clientop.Request:
		l.clients++
		switch {
		case p.stopping && l.shard != nil:
			out.Replies = append(out.Replies, clientop.Reply{Request: in, Result: clientop.NotExecuted(contract.CodeStopped)})
		case in.Guarded != nil && in.To == nil:
			w.guarded.submit(p, l, now, in)
		default:
			l.machine.Submit(now, in, out)
		}
	case *core.Envelope:
		if withGuarded && w.guarded != nil && l.shard != nil {
			w.guarded.deliver(p, l, now, in)
		} else {
			l.machine.Deliver(now, in, out)
		}
	case sendFailed:
		l.machine.SendFailed(now, in.Envelope, out)
	case batchDurable:
		w.releaseBatches(p, l, uint64(in))
		l.machine.Durable(now, uint64(in), out)
	case ingested:
		l.shard.Ingested(now, out)
	case prefetched:
		l.shard.Prefetched(now, in.job, out)
	case tick:
		l.machine.Tick(now, out)
	case *core.View:
		l.view = in
		l.shard.SetView(now, in, out)
	case core.PeerReport:
		l.control.Report(now, []core.PeerReport{in}, out)
	case core.ShardReport:
		l.control.Shard(now, in, out)
	case core.LoadReport:
		l.control.Load(now, in)
	case kvstore.SpaceReport:
		l.control.MeasuredSpace(now, in)
	case core.Kept:
		l.control.SetKept(now, in, out)
	case begin:
		l.control.Begin(now, out)
		w.noteDiskCheck(p)
	case shutdown:
		l.control.BeginShutdown(now, out)
	default:
		panic(fmt.Sprintf("sim: %T is no input", in))
	}
	w.reportEffects(p, l, &before)
}

// reportEffects tells the checkers of the effects that a step has added to those before it.
func (w *world) reportEffects(p *process, l *loop, before *core.Out) {
	out := &l.out
	for i := len(before.Sends); i < len(out.Sends); i++ {
		w.emit(sent{p, l, &out.Sends[i], false})
	}
	for i := len(before.SendsHeld); i < len(out.SendsHeld); i++ {
		w.emit(sent{p, l, &out.SendsHeld[i], true})
	}
	if l.shard != nil {
		w.emit(shardStepped{p})
	}
	if spans := slices.Concat(out.Spans[len(before.Spans):], out.SpansHeld[len(before.SpansHeld):]); len(spans) > 0 {
		w.emit(traced{p, spans})
	}
	for i := len(before.Writes); i < len(out.Writes); i++ {
		w.emit(written{p, l, &out.Writes[i], out.Writes[:i]})
	}
}

// carryOut commits the writes and carries out the other effects, in the order that core.Out
// requires.
func (w *world) carryOut(p *process, l *loop) {
	out := &l.out
	if l.shard != nil {
		l.shard.NoteSends(core.Now{Wall: w.wall(p), Mono: w.mono(p)}, out)
	}
	n := l.machine.EndBatch()
	w.trace.add(out)
	switch {
	case errors.Is(out.Failed, core.ErrOldDisk):
		w.setDiskAside(p, out.Failed)
	case errors.Is(out.Failed, core.ErrRemoved):
		w.setRemovedAside(p)
	case out.Failed != nil:
		w.fail("store", "%v: loop %d failed: %v", p.id, l.index, out.Failed)
		w.aborted = true
	}
	if out.Failed != nil {
		return
	}
	w.commit(p, l, n)
	if len(out.Ingest) > 0 {
		w.beginIngest(p, l)
	}
	w.beginPrefetches(p, l)
	w.sendAll(p, l, out.Sends, out.Replies)
	if withRows {
		w.load.wakeWatchers(p, out.Changed)
	}
	for _, r := range out.Reports {
		w.input(p, controlLoop, r)
	}
	for _, r := range out.Shards {
		if r.Removal.Cancelled < l.cancelledRounds {
			w.fail("report", "%v: loop %d has cancelled %d rounds, and now reports %d", p.id, l.index, l.cancelledRounds, r.Removal.Cancelled)
		}
		w.report.Stats.Cancelled += r.Removal.Cancelled - l.cancelledRounds
		l.cancelledRounds = r.Removal.Cancelled
		w.noteFill(l, &r)
		if len(r.Links) > 0 {
			w.emit(lagReported{p, l.view, r.Links})
		}
		w.input(p, controlLoop, r)
	}
	for _, r := range out.Loads {
		w.report.Stats.SlotWaits += r.Waits - l.slotWaits
		l.slotWaits = r.Waits
		w.input(p, controlLoop, r)
	}
	if l.control == nil {
		return
	}
	if v := l.control.View(); v != nil {
		w.noteView(p, v)
		l.view = v
		w.sendView(p)
	}
}

// commit writes the batch to the disk. Messages and replies that need durable state must wait
// for it.
func (w *world) commit(p *process, l *loop, n uint64) {
	out := &l.out
	if len(out.Writes) > 0 {
		out.Writes = kvstore.JoinAppends(out.Writes)
		for _, wr := range out.Writes {
			shardStore{w, p, l}.awaitKey(wr.Key)
		}
		batch, err := p.disk.Append(out.Writes)
		if err != nil {
			panic(fmt.Sprintf("sim: cannot write to the disk of a running process: %v", err))
		}
		l.diskBatch = batch
		if withPlans && w.plan.SmallDisks != nil {
			w.noteSmallDiskWrites(p, out.Writes)
		}
		w.measureAfterWrites(p, out.Writes)
		w.faults.fireTrigger(onCommit, p, 2*w.plan.Fsync+p.slowDisk) // before, in or after the fsync
	}
	if len(out.Writes)+len(out.SendsHeld)+len(out.RepliesHeld) == 0 {
		return
	}
	l.pending = append(l.pending, pendingBatch{batch: n, diskBatch: l.diskBatch, sends: slices.Clone(out.SendsHeld), replies: slices.Clone(out.RepliesHeld)})
	if l.diskBatch <= p.disk.Synced() {
		w.input(p, l.index, batchDurable(n))
		return
	}
	w.startFsync(p)
}

// releaseBatches sends the messages and replies that waited for batch n or an earlier one.
func (w *world) releaseBatches(p *process, l *loop, n uint64) {
	for len(l.pending) > 0 && l.pending[0].batch <= n {
		w.sendAll(p, l, l.pending[0].sends, l.pending[0].replies)
		l.pending = l.pending[1:]
	}
}

// sendAll sends messages to peers, and replies to clients.
func (w *world) sendAll(p *process, l *loop, sends []core.Envelope, replies []clientop.Reply) {
	for i := range sends {
		if withGuarded && w.guarded != nil {
			w.guarded.votes.noteDeparture(p, &sends[i])
		}
		w.send(p, l, &sends[i])
		if withPlans {
			w.faults.triggerByForward(&sends[i])
		}
	}
	l.clients -= len(replies)
	for i := range replies {
		w.load.handleReply(p, &replies[i])
	}
}

// startFsync begins an fsync of all committed batches, unless one is running. The next fsync
// begins when that one ends.
func (w *world) startFsync(p *process) {
	if p.syncing || p.disk.Synced() == p.disk.Last() {
		return
	}
	p.syncing = true
	last := p.disk.Last()
	w.inProcess(p, w.now+w.fsyncTime(p), func() { w.fsyncDone(p, last) })
}

// fsyncTime draws the duration of an fsync. A few take much longer, as on real disks.
func (w *world) fsyncTime(p *process) time.Duration {
	d := w.plan.Fsync/2 + time.Duration(w.rng.ExpFloat64()*float64(w.plan.Fsync)/2)
	if w.rng.IntN(200) == 0 && w.plan.Fsync > 0 {
		d += drawTime(w.rng, 200*time.Millisecond)
	}
	if p.slowDisk > 0 {
		d += drawTime(w.rng, p.slowDisk)
	}
	if withGuarded && w.guarded != nil {
		d += w.guarded.disruptor.syncDelay(p)
	}
	if d > harmlessDelay {
		w.emit(syncDelayed{p, d})
	}
	return d
}

// fsyncDone completes an fsync.
func (w *world) fsyncDone(p *process, number uint64) {
	p.syncing = false
	w.syncUpTo(p, number)
	w.startFsync(p)
}

// syncUpTo makes a batch of the disk durable with all earlier ones, and tells the loops which of their batches are.
func (w *world) syncUpTo(p *process, number uint64) {
	p.disk.Sync(number)
	w.noteSynced(p)
	for index := controlLoop; index < len(p.shards); index++ {
		latest := uint64(0)
		for _, f := range p.loop(index).pending {
			if f.diskBatch > p.disk.Synced() {
				break
			}
			latest = f.batch
		}
		if latest > 0 {
			w.input(p, index, batchDurable(latest))
		}
	}
}
