package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/node"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// machine is what an event loop steps: a node.Shard or a node.Control.
type machine interface {
	Deliver(now core.Now, e *core.Envelope, out *core.Out)
	SendFailed(now core.Now, e *core.Envelope, out *core.Out)
	Durable(now core.Now, batch uint64, out *core.Out)
	Tick(now core.Now, out *core.Out)
	Next() (mono time.Duration, ok bool)
	EndBatch() uint64
}

// inputKind is the kind of an input.
type inputKind uint8

const (
	inSubmit inputKind = iota
	inDeliver
	inSendFailed
	inDurable
	inView
	inReport
	inShard
	inTick
	inBegin
	inJoin
	inLoad
	inSpace
)

// String returns the name of the method that takes the input.
func (k inputKind) String() string {
	names := [...]string{"Submit", "Deliver", "SendFailed", "Durable", "SetView", "Report", "Shard", "Tick", "Begin", "Join", "Load", "MeasuredSpace"}
	if int(k) < len(names) {
		return names[k]
	}
	return "?"
}

// input is one input of an event loop. The kind determines which fields are used.
type input struct {
	kind   inputKind
	env    *core.Envelope
	req    *core.Request
	join   *core.Request
	view   *core.View
	report core.PeerReport
	shard  core.ShardReport
	load   core.LoadReport
	space  core.SpaceReport
	batch  uint64
}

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
	timerAt        time.Duration // time of the next evTimer; core.Never: none
	out            core.Out

	// pending has the batches that are not yet durable, oldest first.
	pending   []pendingBatch
	diskBatch uint64 // the disk's number of the newest batch of this loop

	cancelledRounds uint64 // of forgetting, in the latest report
	slotWaits       uint64 // in the latest report
}

// pendingBatch is a batch that is not yet durable, with the messages and replies that wait for
// it.
type pendingBatch struct {
	batch     uint64
	diskBatch uint64 // the batch is durable when the disk has synced this one of its own batches
	hasWrites bool   // the machine must be told when the batch is durable
	sends     []core.Envelope
	replies   []core.Reply
}

// outLengths has the lengths of an Out's slices before a step.
type outLengths struct {
	writes, sends, sendsHeld, replies, repliesHeld, statuses int
	spans, spansHeld, reached                                int
}

func (b *outLengths) measure(out *core.Out) {
	b.writes, b.sends, b.sendsHeld = len(out.Writes), len(out.Sends), len(out.SendsHeld)
	b.replies, b.repliesHeld = len(out.Replies), len(out.RepliesHeld)
	b.statuses, b.reached = len(out.Statuses), len(out.Reached)
	b.spans, b.spansHeld = len(out.Spans), len(out.SpansHeld)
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
	at := max(w.now, p.stalledUntil) + after
	w.queue.push(event{at: at, kind: evDrain, node: int32(p.index), loop: int32(l.index), gen: p.gen})
}

// drain steps the machine with the queued inputs, at most node.MaxDrain, and carries out the
// effects.
func (w *world) drain(p *process, l *loop) {
	l.drainScheduled = false
	if w.now < p.stalledUntil {
		w.scheduleDrain(p, l)
		return
	}
	now := core.Now{Mono: w.mono(p), Wall: w.wall(p), Resumed: p.resumed}
	out := &l.out
	out.Reset()
	for range min(len(l.queue)-l.head, node.MaxDrain) {
		in := l.queue[l.head]
		l.queue[l.head] = input{}
		l.head++
		w.step(p, l, now, &in)
	}
	if l.head == len(l.queue) {
		l.queue, l.head = l.queue[:0], 0
	}
	if at, ok := l.machine.Next(); ok && at <= now.Mono {
		w.step(p, l, now, &input{kind: inTick})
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
		w.queue.push(event{at: at, kind: evTimer, node: int32(p.index), loop: int32(l.index), gen: p.gen})
	}
}

// step gives one input to the machine, and checks the effects.
func (w *world) step(p *process, l *loop, now core.Now, in *input) {
	out := &l.out
	var before outLengths
	before.measure(out)
	w.trace.begin(w.now, p.index, l.index, in.kind)
	w.trace.input(in)
	w.printInput(p, l, in)
	switch in.kind {
	case inDeliver:
		l.machine.Deliver(now, in.env, out)
	case inSendFailed:
		l.machine.SendFailed(now, in.env, out)
	case inDurable:
		w.releaseBatches(p, l, in.batch)
		l.machine.Durable(now, in.batch, out)
	case inTick:
		l.machine.Tick(now, out)
	case inSubmit, inView:
		w.stepShard(l, now, in)
	case inReport, inShard, inLoad, inSpace, inBegin, inJoin:
		w.stepControl(p, l, now, in)
	}
	w.trace.effects(out, &before)
	w.trace.end()
	w.checkEffects(p, l, now, &before)
}

func (w *world) stepShard(l *loop, now core.Now, in *input) {
	if in.kind == inSubmit {
		l.shard.Submit(now, in.req, &l.out)
		return
	}
	l.view = in.view
	if in.view.Space != nil {
		w.report.Stats.Space.Measured++
	}
	l.shard.SetView(now, in.view, &l.out)
}

func (w *world) stepControl(p *process, l *loop, now core.Now, in *input) {
	switch in.kind {
	case inReport:
		l.control.Report(now, []core.PeerReport{in.report}, &l.out)
	case inShard:
		l.control.Shard(now, in.shard, &l.out)
	case inLoad:
		l.control.Load(now, in.load)
	case inSpace:
		l.control.MeasuredSpace(now, in.space)
	case inBegin:
		l.control.Begin(now, &l.out)
		w.noteDiskCheck(p)
	case inJoin:
		l.control.Submit(now, in.join, &l.out)
	case inSubmit, inDeliver, inSendFailed, inDurable, inView, inTick:
		panic(fmt.Sprintf("sim: stepControl cannot handle %v", in.kind))
	}
}

// checkEffects checks the effects of one step, and records the versions that were minted.
func (w *world) checkEffects(p *process, l *loop, now core.Now, before *outLengths) {
	out := &l.out
	for i := before.sends; i < len(out.Sends); i++ {
		w.checkEnvelope(p, now, &out.Sends[i])
		w.checkCallAllowed(p, l, &out.Sends[i])
		w.checkOldDiskSend(p, l, &out.Sends[i])
	}
	for i := before.sendsHeld; i < len(out.SendsHeld); i++ {
		w.checkEnvelope(p, now, &out.SendsHeld[i])
		w.checkOldDiskSend(p, l, &out.SendsHeld[i])
	}
	w.checkSlots(p)
	w.checkSpans(p, now, out.Spans[before.spans:])
	w.checkSpans(p, now, out.SpansHeld[before.spansHeld:])
	if l.shard == nil {
		return
	}
	for i, wr := range out.Writes[before.writes:] {
		if core.IsDataKey(wr.Key) || core.IsHintKey(wr.Key) {
			w.checkSpace(p, l, wr, out.Writes[:before.writes+i])
		}
		switch {
		case !core.IsDataKey(wr.Key) && !core.IsHintKey(wr.Key):
		case wr.Delete:
			w.history.recordRemoved(p, l, wr.Key)
		default:
			w.history.recordWritten(p, l, wr.Key, wr.Value)
		}
	}
}

func (w *world) checkEnvelope(p *process, now core.Now, e *core.Envelope) {
	kind, _ := describe(e.Msg)
	w.checkTrace(p, e)
	if r, ok := e.Msg.(*core.Refused); ok && r.Why == core.RefusedHintsFull {
		w.report.Stats.Hints.Refused++
	} else if ok && r.Why == core.RefusedStorageFull {
		w.report.Stats.Space.Refused++
	}
	if f, ok := e.Msg.(*core.Forward); ok && f.Limit != 0 {
		v := version.Version{WriteID: f.Options.WriteID, Tombstone: f.Op == core.OpDelete, Data: f.Argument()}
		if wr := w.history.writeOf(w.history.byKey[f.Key.String()], &v); wr != nil {
			wr.forwarded = true
		}
	}
	if kind == msgRelayed {
		w.report.Stats.Sites.Relayed++
	}
	switch {
	case e.From != p.id:
		w.fail("envelope", "%v sends %v as %v", p.id, kind, e.From)
	case e.To == "" && e.Addr == "":
		w.fail("envelope", "%v sends %v to nobody", p.id, kind)
	case kind == 0:
		w.fail("envelope", "%v sends a message of an unknown kind to %v", p.id, e.To)
	case e.Deadline > now.Mono+id.MaxMessageAge:
		w.fail("envelope", "%v sends %v to %v with a deadline %v away; at most %v is allowed", p.id, kind, e.To, e.Deadline-now.Mono, id.MaxMessageAge)
	case e.Deadline <= 0:
		w.fail("envelope", "%v sends %v to %v without a deadline", p.id, kind, e.To)
	}
}

// carryOut commits the writes and carries out the other effects, in the order that core.Out
// requires.
func (w *world) carryOut(p *process, l *loop) {
	out := &l.out
	n := l.machine.EndBatch()
	if errors.Is(out.Failed, core.ErrOldDisk) {
		w.setDiskAside(p)
		return
	}
	if isRemoved(out.Failed) {
		w.setRemovedAside(p)
		return
	}
	if out.Failed != nil {
		w.fail("store", "%v: loop %d failed: %v", p.id, l.index, out.Failed)
		w.aborted = true
		return
	}
	w.commit(p, l, n)
	for i := range out.Sends {
		w.send(p, l, &out.Sends[i])
	}
	for i := range out.Replies {
		w.handleReply(p, &out.Replies[i])
	}
	for _, r := range out.Reports {
		w.input(p, controlLoop, input{kind: inReport, report: r})
	}
	for _, r := range out.Shards {
		if r.Forgetting.Cancelled < l.cancelledRounds {
			w.fail("report", "%v: loop %d has cancelled %d rounds, and now reports %d", p.id, l.index, l.cancelledRounds, r.Forgetting.Cancelled)
		}
		w.report.Stats.Cancelled += r.Forgetting.Cancelled - l.cancelledRounds
		l.cancelledRounds = r.Forgetting.Cancelled
		w.input(p, controlLoop, input{kind: inShard, shard: r})
	}
	for _, r := range out.Loads {
		w.report.Stats.SlotWaits += r.Waits - l.slotWaits
		l.slotWaits = r.Waits
		w.input(p, controlLoop, input{kind: inLoad, load: r})
	}
	if l.control == nil {
		return
	}
	if v := l.control.View(); v != nil {
		if v.Agreed != core.FormatNewest {
			w.fail("format", "%v serves with the format %d, although its cluster was formed with %d", p.id, v.Agreed, core.FormatNewest)
		}
		w.noteView(p, v)
		w.noteSlots(v)
		l.view = v
		w.sendView(p)
	}
}

// commit writes the batch to the disk. Messages and replies that need durable state must wait
// for it.
func (w *world) commit(p *process, l *loop, n uint64) {
	out := &l.out
	if len(out.Writes) > 0 {
		batch, err := p.disk.Append(out.Writes)
		if err != nil {
			panic(fmt.Sprintf("sim: cannot write to the disk of a running process: %v", err))
		}
		l.diskBatch = batch
		w.fireTrigger(onCommit, p, 2*w.plan.Fsync+p.slowDisk) // before, in or after the fsync
	}
	if len(out.Writes)+len(out.SendsHeld)+len(out.RepliesHeld) == 0 {
		return
	}
	f := pendingBatch{batch: n, diskBatch: l.diskBatch, hasWrites: len(out.Writes) > 0}
	f.sends = append(f.sends, out.SendsHeld...)
	f.replies = append(f.replies, out.RepliesHeld...)
	l.pending = append(l.pending, f)
	if l.diskBatch <= p.disk.Synced() {
		w.input(p, l.index, input{kind: inDurable, batch: n})
		return
	}
	w.startFsync(p)
}

// releaseBatches sends the messages and replies that waited for batch n or an earlier one.
func (w *world) releaseBatches(p *process, l *loop, n uint64) {
	done := 0
	for done < len(l.pending) && l.pending[done].batch <= n {
		f := &l.pending[done]
		for i := range f.sends {
			w.send(p, l, &f.sends[i])
		}
		for i := range f.replies {
			w.handleReply(p, &f.replies[i])
		}
		l.pending[done] = pendingBatch{}
		done++
	}
	l.pending = l.pending[done:]
}

// startFsync begins an fsync of all committed batches, unless one is running. The next fsync
// begins when that one ends.
func (w *world) startFsync(p *process) {
	if p.syncing || p.disk.Synced() == p.disk.Last() {
		return
	}
	p.syncing = true
	at := w.now + w.fsyncTime(p)
	w.queue.push(event{at: at, kind: evFsync, node: int32(p.index), gen: p.gen, n: int64(p.disk.Last())})
}

// fsyncTime draws the duration of an fsync. A few take much longer, as on real disks.
func (w *world) fsyncTime(p *process) time.Duration {
	d := w.plan.Fsync/2 + time.Duration(w.rng.ExpFloat64()*float64(w.plan.Fsync)/2)
	if w.rng.IntN(200) == 0 {
		d += drawTime(w.rng, 200*time.Millisecond)
	}
	if p.slowDisk > 0 {
		d += drawTime(w.rng, p.slowDisk)
	}
	return d
}

// fsyncDone completes an fsync, and tells the loops which of their batches are durable.
func (w *world) fsyncDone(p *process, number uint64) {
	p.syncing = false
	p.disk.Sync(number)
	w.noteSynced(p)
	for i := -1; i < len(p.shards); i++ {
		index := i
		if i < 0 {
			index = controlLoop
		}
		l := p.loop(index)
		latest := uint64(0)
		for _, f := range l.pending {
			if f.diskBatch > p.disk.Synced() {
				break
			}
			latest = f.batch
		}
		if latest > 0 {
			w.input(p, index, input{kind: inDurable, batch: latest})
		}
	}
	w.startFsync(p)
}
