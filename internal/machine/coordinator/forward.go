package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// forwardLimit is how long after its first sending a forwarded write may begin at most.
	forwardLimit = 10 * time.Second

	// maxLate is how often one owner may refuse a write as late before it is not asked again. Each time it gets
	// more time.
	maxLate = 2
)

// forwarding has an owner coordinate a write. One owner at a time is asked. Where none can be reached,
// a fallback writes into its hints, which may be this node.
type forwarding struct {
	defaults
	r *request
	// chosen has the owners to which the write is handed over. It is empty if all owners are asked.
	chosen []peer
	// layout names the layout whose owners are asked.
	layout ring.Name
	// held is the answer of an owner, which is held back while another one may still begin the write. It is nil if there is none.
	held *clientop.Result
}

// forwards is what a request remembers of its forwards, also when this node executes the write after all.
type forwards struct {
	// executors are the nodes that may have executed the write as its coordinators.
	executors []executor
	handover  handover
}

// executor is a node that may have executed the write, with the start and the limit of the first
// forward to it. A node remembers the forwards of its present start, and only for a short time.
// So it gets the same start and limit again, and refuses the write if it may have forgotten it.
// Otherwise it could execute the write twice after a restart and a layout change.
type executor struct {
	node  id.Node
	start uint64
	// beginBy is the Mono of the node until which the write may begin.
	beginBy time.Duration
	// attempt is the number of the attempt that the node executes, or 0 if the attempts are not numbered.
	attempt uint8
	// sent counts the forwards that the node may have executed.
	sent int
}

// try is what the sender of a forward keeps of its latest try at one node.
type try struct {
	attempt uint32
	// start is the start of the node that the try has named.
	start uint64
	// asksClock is set if the try has no write, and asks only for the node's clock.
	asksClock bool
	// late counts the tries that the node has refused as late.
	late int
}

func (fs *forwards) find(n id.Node) int {
	return slices.IndexFunc(fs.executors, func(e executor) bool { return e.node == n })
}

// notExecuted notes that a node has not executed one of the forwards that it was sent, and never will.
func (fs *forwards) notExecuted(n id.Node) {
	i := fs.find(n)
	if i < 0 {
		return // it says so twice
	}
	if fs.executors[i].sent--; fs.executors[i].sent == 0 {
		fs.executors = slices.Delete(fs.executors, i, i+1)
	}
}

func newForwarding(r *request, chosen []peer) *forwarding {
	return r.c.spares.forwarding.take(forwarding{r: r, chosen: chosen, layout: r.c.view.ReadLayout().Name()})
}

func (f *forwarding) stop() { f.r.c.spares.forwarding.keep(f) }

func (f *forwarding) begin(_ core.Now, out *core.Out) outcome {
	r := f.r
	invariant.Check(r.from == nil, "a forwarded write is not forwarded again")
	invariant.Require(!r.minted, "a write that was stored here is not executed elsewhere")
	r.calls.policy = policy{executes: true}
	r.countVotesAs(quorum.Write)
	r.calls.release(out)
	if len(f.chosen) > 0 {
		r.calls.peers = append(r.calls.peers, f.chosen...)
	} else {
		f.listOwners()
	}
	if r.clientRetries() {
		f.skipEarlierOwners()
	}
	if r.each {
		// An overwrite reads in the other datacentres before it mints its version. On a long link,
		// one owner after the other would run out of time.
		f.giveMoreTime(f.timeAcrossLink(r.c.longestForeignTrip()))
	}
	f.giveMoreTime(f.timeBetweenOwners())
	return then(settle)
}

// timeBetweenOwners returns the time that an owner may need for its round trips to the other owners.
func (f *forwarding) timeBetweenOwners() (longest time.Duration) {
	c := f.r.c
	for _, l := range c.view.Layouts.Live {
		for _, owner := range l.Owners(f.r.partition) {
			peer, _ := c.view.Peer(owner)
			longest = max(longest, f.timeForTrips(peer.Trip, peer.Remote))
		}
	}
	return longest
}

// timeForTrips returns the extra time that the write gets for its round trips to a peer. remote is that of a core.Peer.
func (f *forwarding) timeForTrips(trip time.Duration, remote bool) time.Duration {
	switch {
	case remote:
		return f.timeAcrossLink(trip)
	case f.r.Options.Overwrite:
		// Within a datacentre a long trip is a fault, which must not delay the change to the next owner.
		return min(2*trip, f.r.c.config.PeerTimeout)
	}
	return 0
}

// timeAcrossLink returns the time for a read and a write in another datacentre.
func (f *forwarding) timeAcrossLink(trip time.Duration) time.Duration {
	if trip == 0 {
		// A node that has just started has not measured the link yet.
		return f.r.c.config.PeerTimeout
	}
	return 2 * trip
}

// listOwners makes the other owners the peers, the fastest one first. An overwrite goes to the first one that is alive,
// so that overwrites in sequence meet at one node and replace each other.
func (f *forwarding) listOwners() {
	r, c := f.r, f.r.c
	r.calls.addOwners(r.partition, c.view.ReadLayout()) // if this node is an owner, it has no disk space
	peers := r.calls.peers
	for i := range peers {
		if p := &peers[i]; r.skips(p.Node) || r.lacksSpace(p.Node) {
			p.State = quorum.Skipped
		}
	}
	if r.Options.Overwrite || r.Options.FirstOwner {
		slices.SortStableFunc(peers, func(a, b peer) int { return cmp.Compare(c.status(a.Node), c.status(b.Node)) })
	} else {
		c.rank(peers)
	}
}

// message returns the write with the time until which it may begin. If the clock of the node is not known, it first
// returns a forward that the node refuses, because the refusal has the clock.
func (f *forwarding) message(now core.Now, p *peer) (core.Message, int) {
	r, c := f.r, f.r.c
	invariant.Check(!f.mayBegin(), "no node is asked while another one may begin the write")
	c.attempts = max(1, c.attempts+1)
	options := r.Options
	options.Repeat = r.repeat()
	to := f.executorFor(now, p)
	p.forward.attempt, p.forward.asksClock = c.attempts, to == nil
	if to == nil {
		return &core.Forward{Start: p.forward.start, Attempt: c.attempts, Op: clientop.OpPut, Key: r.Key, Options: clientop.Options{WriteID: options.WriteID}}, 0
	}
	to.sent++
	options.Attempt = to.attempt
	c.counters.Forwarded++
	return &core.Forward{
		Start: to.start, BeginBy: to.beginBy, Timeout: r.Deadline - now.Mono, Attempt: c.attempts, Fallback: p.For != "",
		Op: r.Op, Key: r.Key, Value: r.Value, Update: r.Update, Restore: r.Restore, Context: r.Context, Counts: r.Counts, Options: options,
	}, r.Size()
}

// executorFor returns a node as an executor of the write, or nil if its clock is not known. A new executor may begin
// the write until the next node is asked, and no longer than this node may.
func (f *forwarding) executorFor(now core.Now, p *peer) *executor {
	r, fs := f.r, &f.r.forwards
	if i := fs.find(p.Node); i >= 0 {
		p.forward.start = fs.executors[i].start
		return &fs.executors[i]
	}
	invariant.Require(len(fs.executors) == 0 || !f.counts(), "at most one node may have added to a counter")
	known, _ := r.c.view.Peer(p.Node)
	p.forward.start = known.Start
	clock, ok := r.c.clocks.Current(now.Mono, p.Node, known.Start)
	if !ok {
		return nil
	}
	until := min(r.Limit(), now.Mono+forwardLimit)
	if !f.counts() { // otherwise there is no next node
		until = min(until, r.calls.answerBy(now, p, r.Size(), r.Deadline))
	}
	fs.executors = append(fs.executors, executor{node: p.Node, start: known.Start, beginBy: clock.Earliest(until), attempt: r.nextAttempt()})
	return &fs.executors[len(fs.executors)-1]
}

func (f *forwarding) notSent(e *core.Envelope) {
	if m, ok := e.Msg.(*core.Forward); ok && m.BeginBy != 0 { // otherwise it asks only for the clock
		f.r.forwards.notExecuted(e.To)
	}
}

// refused notes what a refusal says about the write and the node's clock. If the call has not failed, the node is asked again,
// or the refusal was of an earlier try.
func (f *forwarding) refused(now core.Now, p *peer, m *core.Refused) (failed bool) {
	t, fs := &p.forward, &f.r.forwards
	if m.Attempt != 0 && m.Attempt != t.attempt {
		return false
	}
	switch {
	case m.Why == core.RefusedStart:
		return true
	case t.asksClock && m.Why != core.RefusedExpired:
		return true
	case m.Why == core.RefusedLate:
		fs.executors = slices.DeleteFunc(fs.executors, func(e executor) bool { return e.node == p.Node })
		t.late, p.slack = t.late+1, now.Mono-p.sent
		f.r.refusals.searching = f.r.refusals.searching || m.Searching
	case m.Why != core.RefusedExpired:
		fs.notExecuted(p.Node)
	}
	if m.Clock != 0 {
		f.readClock(now, p, m.Clock)
	}
	if t.asksClock {
		// The view may not have the round trip yet, as after a start.
		owner, _ := f.r.c.view.Peer(p.Node)
		p.slack = max(p.slack, f.timeForTrips(now.Mono-p.sent, owner.Remote))
	}
	if t.asksClock || m.Why == core.RefusedLate && t.late <= maxLate {
		p.State = quorum.Idle
		f.r.c.caller.Refused(&p.call)
		return false
	}
	return true
}

// readClock notes the time in a node's answer. It ignores an answer that may have waited for long, as during a pause of this process,
// because the node would refuse a write with a limit from that time as expired.
func (f *forwarding) readClock(now core.Now, p *peer, clock time.Duration) {
	if now.Mono-p.sent < rememberFor {
		f.r.c.clocks.Add(p.Node, p.forward.start, remoteclock.Reading{At: now.Mono, Remote: clock})
	}
}

// answered passes an owner's result on. If the owner has no disk space for the write, or would make the
// clock of the key too long, the next owner may take it. The next one also completes a write whose time was over.
func (f *forwarding) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	r := f.r
	reply, ok := m.(*core.Forwarded)
	if !ok {
		return then(wait)
	}
	r.c.caller.Answered(now.Mono, &p.call, 0, out) // the time that it took says as much about others
	f.readClock(now, p, reply.Clock)
	result := reply.Result
	result.Attempts = r.forwards.attemptAt(p.Node)
	p.State = quorum.Failed
	if result.Code == contract.CodeTimeout && result.Outcome == clientop.Unknown && now.Mono < r.Deadline && !f.counts() {
		f.giveMoreTime(min(now.Mono-p.sent, r.c.config.PeerTimeout)) // the next owners would run out of time too
		return then(settle)
	}
	if result.Outcome == clientop.NotWritten {
		r.forwards.notExecuted(p.Node)
		if full, long := result.Code == contract.CodeStorageFull, result.Code == contract.CodeClockTooLong; full || long {
			r.refusals.full, r.refusals.longClock = r.refusals.full || full, r.refusals.longClock || long
			return then(settle)
		}
		if result.Code == contract.CodeOverloaded && p.For != "" { // the fallback has no space for the hint
			r.refusals.overloaded = true
			return then(settle)
		}
		if result.Code == contract.CodeQuorum && r.c.view.ReadLayout().Name() != f.layout { // the new owners may have a quorum
			return then(settle)
		}
		if result.Code == contract.CodeNotFound && len(r.forwards.executors) > 0 { // a late answer: another node is executing the write
			return then(settle)
		}
	}
	p.State = quorum.Done
	switch {
	case f.held != nil && f.held.Outcome == clientop.Written && (result.Outcome != clientop.Written || result.Attempts <= f.held.Attempts):
	case f.isSuperseded(&result):
		f.giveMoreTime(min(now.Mono-p.sent, r.c.config.PeerTimeout)) // the next owners may be as slow
		f.held = new(result)
	case f.mayBegin():
		held := result
		f.held = &held
	default:
		return finishWith(result)
	}
	return then(settle)
}

// giveMoreTime extends the timeouts of the owners that were not asked yet.
func (f *forwarding) giveMoreTime(slack time.Duration) {
	for i := range f.r.calls.peers {
		if p := &f.r.calls.peers[i]; p.State == quorum.Idle {
			p.slack = max(p.slack, slack)
		}
	}
}

// mayBegin reports whether a node may still begin the write. Until then no other one is asked, and the client gets no
// answer, because it would go on to newer writes.
func (f *forwarding) mayBegin() bool {
	return f.r.calls.first(func(p *peer) bool { return p.State == quorum.Asked && !p.overdue }) != nil
}

// counts reports whether the write adds to a counter or is a transaction.
func (f *forwarding) counts() bool {
	// If one node may have executed such a write, no other node gets it. An increment would count twice, and a second SET
	// NX would find the value of the first and tell the winner that it has lost.
	return f.r.Update != nil && f.r.Update.Counts()
}

// settle asks the next node if none is awaited. One that has not answered in time may still execute the write, so the
// next one gets the same write ID.
func (f *forwarding) settle(now core.Now, out *core.Out) outcome {
	r := f.r
	switch {
	case f.mayBegin():
		return then(wait)
	case f.held != nil && !f.isSuperseded(f.held):
		return finishWith(*f.held)
	case len(r.forwards.executors) > 0 && r.clientRetries():
		return finishWith(r.withoutVotes(contract.CodeTimeout)) // the client's next attempt goes to the next owner
	case len(r.forwards.executors) > 0 && f.counts(): // also when the layout has changed: this node may be an owner now
		if r.calls.inState(quorum.Asked) != nil {
			return then(wait)
		}
		return f.fail()
	case r.Options.FirstOwner && r.refusals.overloaded:
		// The overloaded owner still executes other writes of the key. If the next owner tested this condition meanwhile,
		// two clients could both win.
		return f.fail()
	case r.IsLate(now.Mono, now.Resumed), r.IsAbandoned(now.Mono, now.Paused):
		return f.expire(now, out)
	case r.c.view.ReadLayout().Name() != f.layout:
		return then(restart)
	}
	return f.askNext(now, out)
}

// askNext asks an owner that is alive, then a fallback, and last an owner that was skipped.
func (f *forwarding) askNext(now core.Now, out *core.Out) outcome {
	r := f.r
	if next := r.calls.inState(quorum.Idle); next != nil {
		r.ask(now, next, out)
		if !next.forward.asksClock {
			r.c.probeBeside(now, r, out)
		}
		return then(wait)
	}
	switch {
	case r.calls.inState(quorum.Waiting, quorum.Stale) != nil:
		return then(wait)
	case r.forwards.handover == handedOver:
		return then(restart)
	case r.rule.Sloppy && !r.refusals.longClock:
		if o, found := f.askFallback(now, out); found {
			return o
		}
	}
	if p := r.calls.inState(quorum.Skipped); p != nil {
		r.ask(now, p, out) // there is no other node to ask, and this one may be alive
		return then(wait)
	}
	if r.calls.isOpen() { // a node that has not answered in time may still do so
		return then(wait)
	}
	return f.fail()
}

// askFallback has a fallback execute a write for which no owner can be reached. This node does it
// itself, unless it is no fallback of the partition, leaves the cluster or lacks space. An overwrite goes to
// the first fallback that is alive, so that overwrites in sequence meet there as well.
func (f *forwarding) askFallback(now core.Now, out *core.Out) (o outcome, found bool) {
	r, c := f.r, f.r.c
	self, l := c.shard.Self, c.view.ReadLayout()
	here := l.Has(self) && !l.Owns(self, r.partition) && c.holds(r.partition) && c.mayHint(r.Key, r.Size()) && !r.refusals.ownHint
	if r.Options.Overwrite || !here {
		for n, ok := r.takeFallback(l); ok; n, ok = r.takeFallback(l) {
			if n == self && here {
				break
			}
			if n == self || here && c.status(n) != core.Alive {
				continue
			}
			r.askAsFallback(now, n, l.Owners(r.partition)[0], out)
			return then(wait), true
		}
	}
	if here {
		r.calls.release(out)
		r.standsIn, r.own.State = true, quorum.Idle
	}
	return then(restart), here
}

// fail ends a write that no node takes.
func (f *forwarding) fail() outcome {
	code := contract.CodeQuorum
	switch why := f.r.refusals; {
	case why.overloaded:
		code = contract.CodeOverloaded
	case why.longClock:
		code = contract.CodeClockTooLong
	case why.full:
		code = contract.CodeStorageFull
	case why.searching:
		code = contract.CodeStale
	}
	return finishWith(f.r.withoutVotes(code))
}

func (f *forwarding) expire(now core.Now, _ *core.Out) outcome {
	switch {
	case f.held != nil && !f.isSuperseded(f.held):
		return finishWith(*f.held)
	case f.r.refusals.searching:
		return finishWith(f.r.withoutVotes(contract.CodeStale))
	case f.r.IsStalled(now.Mono, now.Resumed, now.Paused):
		return finishWith(clientop.StalledResult())
	}
	return finishWith(f.r.withoutVotes(contract.CodeTimeout))
}
