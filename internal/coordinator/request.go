package coordinator

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// task is what a request does at present. Each has a file of its own.
type task interface {
	// message returns what a peer is to be asked, and how many bytes the question or its answer
	// may have.
	message(now core.Now, p *peer) (m core.Message, bytes int)
	// answered takes the answer of a peer that was asked, unless it refused.
	answered(now core.Now, p *peer, m core.Message, out *core.Out)
	// settle ends the request if it is decided, and asks further peers if that is needed.
	settle(now core.Now, out *core.Out)
	// expire ends the request at its deadline.
	expire(now core.Now, out *core.Out)
	// relayout goes on by other layouts.
	relayout(now core.Now, out *core.Out)
	// due returns the Mono at which the task has something to do by itself, or core.Never.
	due() time.Duration
	// tick does this, if it is time to.
	tick(now core.Now, out *core.Out)
}

// untimed is a part of the tasks that only wait for peers and for the deadline.
type untimed struct{}

func (untimed) due() time.Duration       { return core.Never }
func (untimed) tick(core.Now, *core.Out) {}

// request is a running request, or a free slot for one. It has one task at a time: a delete may
// read before it writes, and a read repairs after its answer. Fields that only one task needs
// are in that task.
type request struct {
	c     *Coordinator
	id    core.ReqID // of questions to peers; a new one makes answers to earlier questions void
	timer timer
	trace *trace // nil: the request is not traced

	// The client's request. A delete adds the clock that it has read to the context. The value is in the
	// sibling set once it is written.
	*core.Request
	from      *core.Envelope // the Forward of another node; nil: a client's request
	began     time.Duration  // Mono, at this node
	partition ring.Partition
	sloppy    bool // fallbacks may vote for owners
	each      bool // it needs a quorum in each datacentre
	standsIn  bool // no owner can be reached and this node is no owner, so it writes into its hints
	full      bool // a node had no disk space for the write, this one perhaps
	replied   bool // the result was sent; the request may still be running

	// The present task, and the nodes that have a part in it.
	task       task // nil: the slot is free
	repeats    bool // a call that has failed is tried again
	reads      bool // the votes are answers to a read
	peers      []peer
	fallbacks  fallbacks
	local      state  // of this node's own replica: asked once it has the request, done once that is durable
	localBatch uint64 // after which it is
	// localUnfilled is set if this node was not filled when it read or wrote its replica. anyUnfilled is set if any node
	// has answered so; without it, counting votes skips this question.
	localUnfilled, anyUnfilled bool

	// The tasks that can follow each other. Each keeps its results for the next ones.
	read    reading
	search  searching
	repair  repairing
	write   writing
	forward forwarding
}

// reset frees the slot. It keeps the memory of its lists.
func (r *request) reset(c *Coordinator, id core.ReqID) {
	*r = request{c: c, id: id, peers: r.peers[:0], forward: forwarding{request: r, executors: r.forward.executors[:0]}}
	r.read.request, r.search.request, r.repair.request, r.write.request = r, r, r, r
}

// prepare returns a request that is ready to begin, or nil if maxRequests are running.
func (c *Coordinator) prepare(now core.Now, q *core.Request) *request {
	r := c.newRequest()
	if r == nil {
		return nil
	}
	r.Request, r.write.given, r.began = q, q.Context, now.Mono
	r.trace = newTrace(now, q.Trace)
	r.Deadline = min(r.Deadline, now.Mono+id.MaxMessageAge)
	if r.Options.Repair == core.RepairBlocking {
		r.Options.Quorum = core.QuorumStrict // with the answers of fallbacks two reads need not meet
	}
	kind := c.quorumKind(r.Options.Quorum)
	r.sloppy, r.each = kind == core.QuorumSloppy, kind == core.QuorumEach
	r.Options.Overwrite = r.Options.Overwrite || r.Op == core.OpUpdate
	if r.Options.WriteID.IsZero() {
		r.Options.WriteID = c.drawWriteID()
	}
	return r
}

// inBackground makes a new request one for which no client waits.
func (r *request) inBackground(now core.Now, t task, partition ring.Partition) {
	r.task, r.replied, r.partition, r.began = t, true, partition, now.Mono
	r.c.background++
}

// quorumKind returns the kind of quorum of a request that asks for q: sloppy, strict, or each in a divided cluster.
func (c *Coordinator) quorumKind(q core.Quorum) core.Quorum {
	switch {
	case q == core.QuorumSloppy || q == core.QuorumStrict:
		return q
	case (q == core.QuorumEach || q == core.QuorumDefault && c.config.Each) && len(c.view.Sites) > 0:
		return core.QuorumEach
	case c.config.Strict || c.config.Each || q == core.QuorumEach:
		return core.QuorumStrict
	}
	return core.QuorumSloppy
}

func (c *Coordinator) drawWriteID() version.WriteID {
	var w version.WriteID
	binary.BigEndian.PutUint64(w[:8], c.rng.Uint64())
	binary.BigEndian.PutUint64(w[8:], c.rng.Uint64())
	return w
}

// chooseTask starts the first task by the present view.
func (r *request) chooseTask(now core.Now, out *core.Out) {
	r.traceEnd(now, out)
	r.c.expireFull(now)
	l := r.c.view.ReadLayout()
	r.partition = l.At(r.Key.Position())
	owned := l.Owns(r.c.shard.Self, r.partition)
	r.standsIn = r.standsIn && !owned
	r.fallbacks = fallbacks{}
	r.read.ended = undecided
	if r.forward.handover == handedOver {
		r.forward.handover = takenBack
	}
	wanted := r.Options.W
	if r.Op == core.OpGet {
		wanted = r.Options.R
	}
	switch {
	case wanted > l.OwnerCount():
		r.finish(now, core.Result{Code: core.CodeQuorum, Outcome: core.NotWritten, Required: wanted}, out)
	case r.Op == core.OpGet:
		r.read.askOwners(now, core.Never, out)
	case r.IsLate(now):
		r.finish(now, core.NotExecuted(core.CodeTimeout), out)
	case !owned && !r.standsIn:
		r.forward.chooseOwner(now, out)
	case r.mustRead():
		r.read.askOwners(now, core.Never, out)
	case r.repeat() != core.NoRepeat && !bug.On(bug.RepeatUnasked):
		r.read.askOptional(now, out)
	default:
		r.write.mint(now, out)
	}
}

// mustRead reports whether a write fails unless it has read a quorum. Other owners may have acknowledged what this one
// misses. The answer depends on that, or it would be visible again after the delete or the end of the value.
func (r *request) mustRead() bool {
	o := &r.Options
	return r.Op == core.OpUpdate || o.Overwrite && (r.Op == core.OpDelete || o.Previous || o.Expires != 0 && !bug.On(bug.OverwriteUnread))
}

// repeat says whether a node may have executed the write.
func (r *request) repeat() core.Repeat {
	if r.Options.Repeat == core.NoRepeat && len(r.forward.executors) > 0 {
		return core.RepeatUnanswered
	}
	return r.Options.Repeat
}

// restart begins the request once more: by a newer layout, or as a fallback.
func (r *request) restart(now core.Now, out *core.Out) {
	r.renew()
	r.chooseTask(now, out)
}

// renew gives the request another ID, so that no answer to an earlier question is taken for one
// to a later question to the same node.
func (r *request) renew() {
	r.id = r.c.reqID(r.id.Slot(), r.id.Generation()+1)
	r.c.timers.disarm(r)
}

// ownsRead reports whether this node owns the key in the layout that reads go by.
func (r *request) ownsRead() bool {
	return r.c.view.ReadLayout().Owns(r.c.shard.Self, r.partition)
}

// awaitLocal notes the batch after which this node's own replica is durable: nearly always the
// latest, and an earlier one where a read finds a key that is being written.
func (r *request) awaitLocal(batch uint64) {
	r.noteOwnAnswer()
	if batch == 0 {
		r.local = done
		return
	}
	r.local, r.localBatch = asked, batch
	waits := r.c.batches
	at := len(waits)
	for at > 0 && waits[at-1].batch > batch {
		at--
	}
	r.c.batches = slices.Insert(waits, at, batchWait{batch: batch, id: r.id})
}

// advance lets the task settle, and has the request woken when it is due.
func (r *request) advance(now core.Now, out *core.Out) {
	if r.task != nil {
		r.task.settle(now, out)
	}
	r.arm()
}

// arm has the request woken when it is due, if it is under way.
func (r *request) arm() {
	if r.task == nil {
		return
	}
	if at := r.wakeAt(); r.timer.index == 0 || at < r.timer.at {
		r.c.timers.arm(r, at)
	}
}

// wakeAt returns when the request is to be woken.
func (r *request) wakeAt() time.Duration {
	at := min(r.Deadline, r.task.due())
	for i := range r.peers {
		if p := &r.peers[i]; p.state == asked || p.state == waiting || p.state == stale {
			at = min(at, p.due)
		}
	}
	return at
}

// wake does what is due.
func (r *request) wake(now core.Now, out *core.Out) {
	if r.Deadline <= now.Mono {
		r.task.expire(now, out)
		return
	}
	for i := range r.peers {
		r.wakePeer(now, &r.peers[i], out)
	}
	r.task.tick(now, out)
	r.advance(now, out)
}

// answer sends the result to the client or to the forwarding node. The request may continue
// after that.
func (r *request) answer(now core.Now, result core.Result, out *core.Out) {
	c := r.c
	if len(r.forward.executors) > 0 && result.Outcome == core.NotWritten {
		result.Outcome = core.Unknown
	}
	if result.Outcome == core.Unknown && (result.Code == core.CodeOverloaded || result.Code == core.CodeClockTooLong) {
		// These codes say that nothing was written.
		result.Code, result.Required = core.CodeQuorum, r.need(c.view.ReadLayout())
	}
	r.replied = true
	c.background++
	searched := r.search.tries > 0 // it took long because of what its client has seen, not because of the load
	if !searched {
		c.addLatency(now.Mono - r.Arrived)
	}
	c.limiter.Finished(now.Mono-r.began, len(r.peers) > 0 && !searched)
	r.traceAnswer(now, result, out)
	if r.from == nil {
		c.countAnswer(r.Op, result.Code)
		out.Replies = append(out.Replies, core.Reply{Request: r.Request, Result: result})
		return
	}
	r.answerForward(now, result, out)
}

// withoutVotes returns the result of a write that has ended before any node has voted.
func (r *request) withoutVotes(code core.Code) core.Result {
	return tally{need: r.need(r.c.view.ReadLayout())}.result(code, core.NotWritten)
}

// finish ends the request and frees its slot. It sends the result, unless that was done before.
func (r *request) finish(now core.Now, result core.Result, out *core.Out) {
	if !r.replied {
		r.answer(now, result, out)
	}
	r.traceEnd(now, out)
	r.release(out)
	r.write.closeComparison()
	r.c.timers.disarm(r)
	r.c.background--
	r.reset(r.c, r.id)
	r.c.free = append(r.c.free, r.id.Slot())
}

// release ends the calls to all peers.
func (r *request) release(out *core.Out) {
	for i := range r.peers {
		r.c.caller.Dropped(&r.peers[i].call, out)
	}
	clear(r.peers)
	r.peers = r.peers[:0]
}
