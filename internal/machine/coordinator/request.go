package coordinator

import (
	"encoding/binary"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// request is a running request, or a free slot for one. It has one task at a time: a delete may read before it writes, and
// a get repairs after its answer. What only one task needs is in that task, and what outlasts a task is here.
type request struct {
	c *Coordinator
	// id names the request in its questions. A new ID makes the answers to earlier questions void.
	id    core.ReqID
	timer timer
	// trace is nil if the request is not traced.
	trace *trace

	// Request is what the client has asked. An overwrite adds the clock that it has read to the context.
	*clientop.Request
	// given is the context as the client has sent it.
	given version.Clock
	// from is the Forward of another node. It is nil if a client has sent the request here.
	from *core.Envelope
	// execution names that Forward among those that the shard remembers.
	execution executionKey
	// began is the Mono at which this node has begun the request.
	began     time.Duration
	partition ring.Partition
	// each is set if the request needs a quorum in each datacentre.
	each bool
	// addsNothing is set for a delete, and for a confirmation, which may carry a delete.
	addsNothing bool
	// standsIn is set if this node is no owner and can reach none, so that it writes into its hints.
	standsIn bool
	// limited is set if the limiter counts the request as running, until it is answered.
	limited bool
	// wentOn is set once a write has ended its read, which may have changed its context.
	wentOn bool
	// awaitedClock is set once the request has waited for the comparison of clocks.
	awaitedClock bool
	// minted is set once this node has stored the version of the write, or a get has begun to complete a delete.
	minted bool
	// replied is set if the request owes nobody a clientop.Result: it has sent one, or is background work. It may still be running.
	replied bool

	// task is nil if the slot is free. A task that counts votes sets the rule, and one that repeats calls sets their policy.
	task      task
	rule      quorum.Rule
	own       ownPart
	calls     calls
	fallbacks fallbacks

	// These fields have what the tasks so far have learnt. A restart keeps them.
	found    findings
	forwards forwards
	refusals refusals
	holders  holders
	// onEnd takes the result of a get that a list has begun. It is nil for other requests.
	onEnd func(now core.Now, result clientop.Result)
	// quorumPage is nil unless the request lists rows for a strict watch.
	quorumPage *quorumPage
	// traffic tells the peers for whom they work.
	traffic core.Traffic
}

// ownPart is this node's part in a request. It is Asked once the replica was read or written, and Done once that is durable.
type ownPart struct {
	quorum.Voter
	// batch is the batch that must be durable before this node's own vote counts.
	batch uint64
}

// refusals says why nodes have refused a request. If it fails, the client is told one of these reasons.
type refusals struct {
	// full is set if a node, perhaps this one, had no disk space for the write.
	full bool
	// overloaded is set if a node had too many requests.
	overloaded bool
	// ownHint is set if this node has tried to stand in, and had no space for the hint.
	ownHint bool
	// longClock is set if the write would have made the clock of the key too long at a node.
	longClock bool
	// searching is set if a node has run out of time while it searched for what the client has seen.
	searching bool
}

// reset frees the slot. It keeps the memory of its lists.
func (r *request) reset(c *Coordinator, id core.ReqID) {
	*r = request{c: c, id: id, calls: calls{c: c, peers: r.calls.peers[:0]}, forwards: forwards{executors: r.forwards.executors[:0]}}
	r.own.Node = c.shard.Self
	r.traffic = core.TrafficBackground // unless a client is admitted, here or at the sender of a forward
}

func (r *request) isRunning() bool { return r.task != nil }

// prepare returns a request that is ready to begin, or nil if maxRequests are running. from is the Forward of another node, or nil.
func (c *Coordinator) prepare(now core.Now, q *clientop.Request, from *core.Envelope) *request {
	r := c.newRequest()
	if r == nil {
		return nil
	}
	r.Request, r.given, r.began, r.from = q, q.Context, now.Mono, from
	if q.Op == clientop.OpWatch {
		c.steps.running++
	}
	r.trace = newTrace(now, q.Trace)
	r.Deadline = min(r.Deadline, now.Mono+id.MaxMessageAge)
	if r.Options.Repair == clientop.RepairBlocking {
		r.Options.Quorum = clientop.QuorumStrict // with the answers of fallbacks two reads need not meet
	}
	kind := c.quorumKind(r.Options.Quorum)
	r.rule.Sloppy, r.each = kind == clientop.QuorumSloppy, kind == clientop.QuorumEach
	r.addsNothing = r.Op == clientop.OpDelete || r.Update.IsTransaction() && len(r.Update.Transaction.Steps) == 0
	r.Options.Overwrite = r.Options.Overwrite || r.Op == clientop.OpUpdate
	drawn := r.Options.WriteID.IsZero()
	if drawn {
		r.Options.WriteID = c.drawWriteID()
	}
	if from == nil && r.Op.IsWrite() {
		r.acceptAttempt(drawn)
	}
	return r
}

// runInBackground runs a task for which no client waits, in a new request.
func (r *request) runInBackground(now core.Now, t task, partition ring.Partition, out *core.Out) {
	r.partition, r.began = partition, now.Mono
	r.noteReplied()
	r.run(now, r.start(now, t, out), out)
}

// quorumKind returns the kind of quorum of a request that asks for q: sloppy, strict, or each in a divided cluster.
func (c *Coordinator) quorumKind(q clientop.Quorum) clientop.Quorum {
	switch {
	case q == clientop.QuorumSloppy || q == clientop.QuorumStrict:
		return q
	case (q == clientop.QuorumEach || q == clientop.QuorumDefault && c.config.Each) && len(c.view.OtherDatacentres) > 0:
		return clientop.QuorumEach
	case c.config.Strict || c.config.Each || q == clientop.QuorumEach:
		return clientop.QuorumStrict
	}
	return clientop.QuorumSloppy
}

func (c *Coordinator) drawWriteID() version.WriteID {
	var w version.WriteID
	binary.BigEndian.PutUint64(w[:8], c.rng.Uint64())
	binary.BigEndian.PutUint64(w[8:], c.rng.Uint64())
	return w
}

// locate finds the partition of the key by the present view, and drops what was chosen by an earlier one. It reports
// whether this node is an owner.
func (r *request) locate(now core.Now, out *core.Out) (owned bool) {
	invariant.Require(!r.minted, "a write that was stored does not begin again")
	invariant.Check(!r.replied, "a request that was answered does not begin again")
	r.trace.giveUp(now, r.calls.peers, out)
	r.c.expireFull(now)
	r.partition = r.c.view.ReadLayout().At(r.Key.Position())
	r.trace.locate(r.partition)
	owned = r.ownsRead()
	r.standsIn = r.standsIn && !owned
	r.fallbacks = fallbacks{}
	if r.forwards.handover == handedOver {
		r.forwards.handover = takenBack
	}
	return owned
}

// mustRead reports whether a write fails unless it has read a quorum.
func (r *request) mustRead() bool {
	// Other owners may have acknowledged a value that this one has missed. Unless an overwrite replaces that value too, it
	// stays as a sibling, and is visible again after a delete. All changes of counters, sets and maps have this option too.
	return r.Options.Overwrite
}

// repeat says whether a node may have executed the write.
func (r *request) repeat() clientop.Repeat {
	if r.Options.Repeat == clientop.NoRepeat && (len(r.forwards.executors) > 0 || r.Options.Attempt > 1) {
		return clientop.RepeatUnanswered
	}
	return r.Options.Repeat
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

// answer sends the result to the client or to the forwarding node. The request may continue
// after that.
func (r *request) answer(now core.Now, result clientop.Result, out *core.Out) {
	c := r.c
	invariant.Check(!r.minted || result.Outcome != clientop.NotWritten, "a write that was stored is not reported as not written")
	if len(r.forwards.executors) > 0 && result.Outcome == clientop.NotWritten {
		result.Outcome = clientop.Unknown
	}
	saysNotWritten := result.Code == contract.CodeOverloaded || result.Code == contract.CodeClockTooLong || result.Code == contract.CodeNotFound
	if result.Outcome == clientop.Unknown && saysNotWritten {
		result.Code, result.Required = contract.CodeQuorum, r.rule.Need(c.view.ReadLayout())
	}
	r.noteReplied()
	waited := r.found.searches > 0 || r.awaitedClock                              // it took long, but not because of the load
	if !waited && !r.Background && r.Op != clientop.OpRestore && !r.readsRows() { // a forward does not have Background
		c.addLatency(now.Mono - r.Arrived)
	}
	if r.Op == clientop.OpWatch {
		c.steps.running--
	}
	if r.limited {
		traffic := c.limiter.Finished(now.Mono, r.Connection, now.Mono-r.began, r.target())
		if r.traffic != core.TrafficBackground {
			c.served.Add(traffic)
		}
	}
	r.trace.end(now, r.Op, result, out)
	if r.found.omitted > 0 {
		c.shard.Reads.Repeat(r.Request, r.found.omitted)
		return
	}
	result.Context = result.Context.WithoutCuts()
	if r.from == nil {
		r.reportAttempts(&result)
		result.Measured.KeyBytes = r.keyBytes()
		c.answerClient(r.Request, result, out)
		return
	}
	r.answerForward(now, result, out)
}

// target returns how long the request should take, or 0 if its time says nothing about the load of other nodes.
func (r *request) target() time.Duration {
	if len(r.calls.peers) == 0 || r.found.searches > 0 || r.awaitedClock {
		return 0
	}
	target := r.c.config.PeerTimeout / fastShare
	if r.Options.Overwrite {
		// An overwrite reads before it writes. With the target of one round trip, the limit would fall until the owners are idle.
		return 2 * target
	}
	return target
}

// noteReplied counts the request as background work from here on.
func (r *request) noteReplied() {
	invariant.Check(!r.replied, "a request is answered once")
	r.replied = true
	r.c.background++
}

// withoutVotes returns the result of a write that has ended before any node has voted.
func (r *request) withoutVotes(code contract.Code) clientop.Result {
	return quorum.Tally{Need: r.rule.Need(r.c.view.ReadLayout())}.Result(code, clientop.NotWritten)
}

// finish ends the request and frees its slot. It sends the result, unless that was done before.
func (r *request) finish(now core.Now, result clientop.Result, out *core.Out) {
	c := r.c
	if !r.replied {
		r.answer(now, result, out)
	}
	if r.onEnd != nil {
		r.onEnd(now, result)
	}
	r.trace.giveUp(now, r.calls.peers, out)
	r.calls.release(out)
	if r.task != nil {
		r.task.stop()
	}
	c.timers.disarm(r)
	c.background--
	r.reset(c, r.id)
	c.free = append(c.free, r.id.Slot())
	invariant.Check(0 <= c.background && c.background <= c.Active(), "each request in the background has a slot")
	invariant.Check(c.Active() > 0 || c.isIdle(), "without requests, no timer, search, probe or repair is left")
	invariant.Check(c.limiter.Running() <= c.Active()-c.background, "the limiter counts only requests that are not answered")
}
