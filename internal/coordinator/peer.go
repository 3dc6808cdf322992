package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/peercall"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/version"
)

const (
	// staleRetry is when a peer that refused because of our older layout is asked again, if no
	// newer view has come by then.
	staleRetry = 50 * time.Millisecond

	// deadTimeout is how long a peer that is dead has to answer. It is asked only if no other node can do the work.
	// Gossip goes on asking it and has had no answer, so its client is better served by a quick refusal.
	deadTimeout = 30 * time.Millisecond

	// lateShare is the part of PeerTimeout by which a loop may be late to notice that a peer has
	// not answered in time. Above it the loop was busy or stood still, and the answer may be in
	// its own queue.
	lateShare = 4
)

// state is how far one node's part in a request is.
type state uint8

const (
	idle    state = iota // not asked
	asked                // no answer yet
	waiting              // failed, and asked again when due
	stale                // refused because of our older layout, and asked again with the next view, or when due
	done                 // answered
	failed               // failed, and not asked again
	skipped              // an owner that is believed dead, or whose breaker is open, and is not asked
)

// peer is another node's part in a request.
type peer struct {
	node id.Node
	// owner is for whom the node votes as a fallback, empty where it is asked as an owner. During
	// a layout change one node may be asked as both.
	owner id.Node
	state state
	call  peercall.Call
	sent  time.Duration // Mono, of the latest question
	due   time.Duration // of asked: when it counts as failed; of waiting and stale: when it is asked again

	answer    version.Siblings // to a read
	unfilled  bool             // it was not filled when it answered
	comparing bool             // as in core.ReadReply
	repaired  bool             // it was sent what a read has found
	forward   try              // the latest one
	missed    bool             // a question to it has failed: fallbacks vote for it until it answers
	// lastResort is set if the peer is asked although its breaker is open, because there is no
	// other node to ask. lastTry is set if its retries were used up before that, or if it is dead.
	lastResort, lastTry bool

	trace    *core.Trace // of the wait for its answer; nil: not traced, or over
	question string      // its name in the trace
}

// first returns the first peer for which f is true, or nil.
func (r *request) first(f func(*peer) bool) *peer {
	for i := range r.peers {
		if f(&r.peers[i]) {
			return &r.peers[i]
		}
	}
	return nil
}

// inState returns the first peer in one of the states, or nil.
func (r *request) inState(states ...state) *peer {
	return r.first(func(p *peer) bool { return slices.Contains(states, p.state) })
}

// owner returns the part of node n as an owner, nil where it has none.
func (r *request) owner(n id.Node) *peer {
	return r.first(func(p *peer) bool { return p.node == n && p.owner == "" })
}

// fallback returns the part of node n as a fallback, nil where it has none.
func (r *request) fallback(n id.Node) *peer {
	return r.first(func(p *peer) bool { return p.node == n && p.owner != "" })
}

// partOf returns the part of node n that a message of that kind is about. Where the message does
// not tell, it is the one that awaits an answer, if any does.
func (r *request) partOf(n id.Node, m core.Message) *peer {
	switch m.(type) {
	case *core.Apply, *core.Applied:
		return r.owner(n)
	case *core.Hint, *core.Hinted:
		return r.fallback(n)
	case *core.ReadReply:
		if r.task == &r.write { // it answers an Apply
			return r.owner(n)
		}
	}
	var found *peer
	for i := range r.peers {
		if p := &r.peers[i]; p.node == n && (found == nil || found.state != asked) {
			found = p
		}
	}
	return found
}

// stateOf returns how far the part of an owner is, this node included.
func (r *request) stateOf(n id.Node) state {
	if n == r.c.shard.Self {
		return r.local
	}
	if p := r.owner(n); p != nil {
		return p.state
	}
	return idle
}

// open reports whether any peer may still answer or be asked.
func (r *request) open() bool { return r.inState(idle, asked, waiting, stale) != nil }

// awaitsAnswer reports whether a node that was asked may still answer, this one included.
func (r *request) awaitsAnswer() bool { return r.local == asked || r.inState(asked) != nil }

// add gives another node a part in the request, and returns it.
func (r *request) add(p peer) *peer {
	r.peers = append(r.peers, p)
	return &r.peers[len(r.peers)-1]
}

// ask sends a peer what the task wants of it.
func (r *request) ask(now core.Now, p *peer, out *core.Out) {
	c := r.c
	p.lastResort = c.caller.Open(p.node)
	p.lastTry = p.lastResort && p.missed && !p.call.Pending()
	c.caller.Try(&p.call, p.node)
	m, bytes := r.task.message(now, p)
	p.state, p.sent = asked, now.Mono
	p.due = r.answerDue(now, p, bytes)
	e := core.Envelope{
		From: c.shard.Self, To: p.node, Cluster: c.view.Cluster, Req: r.id, Start: c.shard.Start,
		Partition: r.partition, Stamp: c.view.Stamp(), Deadline: r.Deadline, Trace: r.traceAsk(p, m), Msg: m,
	}
	if _, ok := m.(*core.Forward); ok {
		e.Deadline = min(e.Deadline, p.due) // it is not sent after another owner was asked
	}
	out.Sends = append(out.Sends, e)
	r.arm()
}

// timeoutOf returns how long a peer has to answer a small request.
func (c *Coordinator) timeoutOf(n id.Node) time.Duration {
	p, _ := c.view.Peer(n)
	if p.Status == core.Dead {
		return min(c.config.PeerTimeout, deadTimeout) + p.Trip
	}
	return c.config.PeerTimeout + p.Trip
}

// longestTimeout returns the longest time that a peer of the request has to answer.
func (r *request) longestTimeout() time.Duration {
	longest := r.c.config.PeerTimeout
	for i := range r.peers {
		longest = max(longest, r.c.timeoutOf(r.peers[i].node))
	}
	return longest
}

// answerDue returns when a peer that is asked now counts as failed. A large set takes longer, and so does a write that
// was late. Half of the time that is left is for other nodes, in case this one does not answer.
func (r *request) answerDue(now core.Now, p *peer, bytes int) time.Duration {
	return now.Mono + r.c.timeoutOf(p.node) + min(peercall.Transfer(bytes, 0)+p.forward.slack, (r.Deadline-now.Mono)/2)
}

// deliver takes a peer's answer.
func (r *request) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	p := r.partOf(e.From, e.Msg)
	if p == nil || p.state == done || p.state == idle {
		return
	}
	r.traceReply(now, p, e.Msg, out)
	m, refused := e.Msg.(*core.Refused)
	if !refused && r.isStaleVote(e) {
		m, refused = &core.Refused{Why: core.RefusedStale}, true
	}
	if !refused {
		r.task.answered(now, p, e.Msg, out)
		return
	}
	if p.state == asked && (r.task != &r.forward || r.forward.noteRefusal(now, p, m)) {
		r.refused(now, p, m.Why, e.Stamp, out)
	}
	r.advance(now, out)
}

// isStaleVote reports whether a node of another site has voted by a layout that this node does not know. Nodes of
// different sites do not compare stamps. So this node refuses the vote, which may not count in the newer layout there
// (scenario each-layout). The result of a forward is no vote: its write was executed (scenario foreign-result).
func (r *request) isStaleVote(e *core.Envelope) bool {
	v := r.c.view
	return r.each && (r.task != &r.forward || bug.On(bug.RefuseForeignResult)) &&
		v.IsForeign(e.From) && v.StampOf(e.From).Older(e.Stamp) && !bug.On(bug.VoteByOlderLayout)
}

// succeeded notes that a peer has done what it was asked, and goes on.
func (r *request) succeeded(now core.Now, p *peer, out *core.Out) {
	p.state = done
	r.c.caller.Answered(now.Mono, &p.call, now.Mono-p.sent, out)
	r.advance(now, out)
}

// refused notes why a peer has not done what it was asked.
func (r *request) refused(now core.Now, p *peer, why core.Refusal, stamp core.Stamp, out *core.Out) {
	switch why {
	case core.RefusedStale, core.RefusedNotOwner, core.RefusedBehind:
		p.state, p.due = stale, now.Mono+staleRetry
		if !r.repeats && r.task != &r.forward {
			p.state = failed // a later read goes by the new layout
			r.c.caller.Refused(&p.call)
		}
		if r.c.view.StampOf(p.node).Older(stamp) {
			out.Reports = append(out.Reports, core.PeerReport{Peer: p.node, Ahead: stamp})
		}
		return
	case core.RefusedOverloaded:
		r.forward.overloaded = true
		r.failed(now, p, peercall.Overloaded, out)
		return
	case core.RefusedStorageFull:
		r.full = true
		r.c.expireFull(now)
		r.c.full[p.node] = now.Mono + fullFor
	default:
		// RefusedStart and RefusedExpired: a node remembers the forwards of its present start, and
		// only up to their limit. So it may already have executed a copy of this one, and must not
		// get the write again. Another owner gets it, as after a timeout.
	}
	p.state = failed
	r.c.caller.Refused(&p.call)
}

// failed notes that a peer was not sent a question, or has not answered it. It is asked again after
// a pause, if the task repeats its calls. Fallbacks vote for it at once.
func (r *request) failed(now core.Now, p *peer, why peercall.Reason, out *core.Out) {
	p.state, p.missed = failed, true
	if p.lastTry || !r.repeats {
		r.c.caller.Failed(&p.call, why, out)
		return
	}
	if at, ok := r.c.caller.Retry(now.Mono, &p.call, why, r.Deadline, out); ok {
		p.state, p.due = waiting, at
	}
}

// sendFailed notes that a question was never sent.
func (r *request) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if m, ok := e.Msg.(*core.Forward); ok && m.Limit != 0 { // otherwise it asks only for the clock
		r.forward.notExecuted(e.To)
	}
	p := r.partOf(e.To, e.Msg)
	if p == nil || p.state != asked {
		return
	}
	r.traceAnswered(now, p, "not sent", out)
	r.failed(now, p, peercall.NotSent, out)
	r.advance(now, out)
}

// wakePeer does what is due about a peer.
func (r *request) wakePeer(now core.Now, p *peer, out *core.Out) {
	if p.due > now.Mono {
		return
	}
	switch p.state {
	case asked:
		r.traceAnswered(now, p, "no answer in time", out)
		r.timedOut(now, p, out)
	case waiting:
		r.askAgain(now, p, out)
	case stale:
		r.askStale(now, p, out)
	case idle, done, failed, skipped:
	}
}

// timedOut notes that a peer has not answered in time.
func (r *request) timedOut(now core.Now, p *peer, out *core.Out) {
	why := peercall.NoReply
	if now.Mono-p.due > r.c.config.PeerTimeout/lateShare {
		why = peercall.Late
	}
	known, _ := r.c.view.Peer(p.node)
	switch {
	case known.Status == core.Dead:
		p.lastTry = true
	case r.task == &r.forward:
		p.due = core.Never // it may still answer, and another owner is asked
		r.c.caller.Failed(&p.call, why, out)
		return
	case r.task == (probing{request: r}):
		peercall.ReportSlow(p.node, now.Mono-p.sent, out)
	}
	r.failed(now, p, why, out)
}

// askAgain repeats a call. If the peer's breaker has opened since then, the peer is asked only
// if there is no other node to ask.
func (r *request) askAgain(now core.Now, p *peer, out *core.Out) {
	if p.lastResort || !r.c.caller.Open(p.node) {
		r.ask(now, p, out)
		return
	}
	r.c.caller.Dropped(&p.call, out)
	switch {
	case p.owner != "":
		p.state = failed
	case r.task == &r.write:
		p.state = skipped
	default:
		p.state = idle
	}
}

// askStale asks a peer again that has a newer layout. A forward waits for its turn instead, since
// two owners that execute it at the same time would write it twice.
func (r *request) askStale(now core.Now, p *peer, out *core.Out) {
	if r.task == &r.forward {
		p.state = idle
		return
	}
	r.ask(now, p, out)
}

// addOwners gives the other owners in some layouts a part in the request.
func (r *request) addOwners(layouts ...*ring.Layout) {
	for _, l := range layouts {
		for _, owner := range l.Owners(r.partition) {
			if owner != r.c.shard.Self {
				r.add(peer{node: owner})
			}
		}
	}
}
