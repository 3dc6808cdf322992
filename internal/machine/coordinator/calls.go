package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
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

// policy says what happens to a call that gets no answer. With the zero value, each peer is asked once.
type policy struct {
	// retries is set if a call that has failed is repeated after a pause.
	retries bool
	// skipsBroken is set if an owner whose breaker has opened during that pause becomes Skipped. Otherwise it
	// becomes Idle.
	skipsBroken bool
	// executes is set if the peer executes the whole request, so that its answer is a result and no vote. Two peers must
	// not do that at once. So a peer that does not answer in time stays Asked, and one with a newer layout waits for
	// its turn.
	executes bool
	// reportsSlow is set if a call that gets no answer in time counts among the peer's response times.
	reportsSlow bool
}

// calls has the calls of one request to other nodes, with their timeouts, retries and breakers. It does not know what
// is asked, or why.
type calls struct {
	c      *Coordinator
	policy policy
	peers  []peer
}

// peer is another node's part in a request.
type peer struct {
	quorum.Voter
	call peercall.Call

	// sent is the Mono of the latest question.
	sent time.Duration
	// answerBy is the Mono until which an Asked peer must answer.
	answerBy time.Duration
	// overdue is set if that time is over and the peer stays Asked, because it may still answer with a result.
	overdue bool
	// retryAt is the Mono at which a Waiting or Stale peer is asked again.
	retryAt time.Duration
	// slack is added to the timeout of the peer, after this peer or another owner has run out of time for a forwarded write.
	slack time.Duration
	// lastResort is set if the peer is asked although its breaker is open, because there is no other node to ask.
	lastResort bool
	// lastTry is set if the present call is not repeated: the peer is dead, or has used up its retries and is the last resort.
	lastTry bool

	// known is the set whose digest, knownDigest, the latest read has sent to the peer.
	known       version.Siblings
	knownDigest uint64
	// answer is what the peer has answered to a read.
	answer version.Siblings
	// repaired is set once the peer was sent what a read has found.
	repaired bool
	// needsWhole is set once the peer has refused the difference of a write, or its summary was not enough for a read.
	needsWhole bool
	// forward is the latest try to have the peer execute a write.
	forward try

	// span is the span of the open question. It is nil if there is none, or if the request is not traced.
	span *clientop.Trace
	// spanName is the name of that span.
	spanName string
}

func newOwner(n id.Node) peer           { return peer{Node: n} }
func newFallback(n, owner id.Node) peer { return peer{Node: n, For: owner} }

// due returns the Mono at which the call times out or is repeated, or core.Never.
func (p *peer) due() time.Duration {
	switch {
	case p.State == quorum.Asked && !p.overdue:
		return p.answerBy
	case p.State == quorum.Waiting, p.State == quorum.Stale:
		return p.retryAt
	}
	return core.Never
}

// add gives another node a part in the request. The pointer is valid until the next add.
func (cs *calls) add(p peer) *peer {
	invariant.Check(p.Node != cs.c.shard.Self, "a node does not call itself")
	cs.peers = append(cs.peers, p)
	return &cs.peers[len(cs.peers)-1]
}

// addOwners gives the other owners of a partition in some layouts a part in the request.
func (cs *calls) addOwners(partition ring.Partition, layouts ...*ring.Layout) {
	for _, l := range layouts {
		for _, owner := range l.Owners(partition) {
			if owner != cs.c.shard.Self {
				cs.add(newOwner(owner))
			}
		}
	}
}

// release ends all calls, and removes the peers.
func (cs *calls) release(out *core.Out) {
	for i := range cs.peers {
		cs.c.caller.Dropped(&cs.peers[i].call, out)
	}
	clear(cs.peers)
	cs.peers = cs.peers[:0]
}

// first returns the first peer for which f is true, or nil.
func (cs *calls) first(f func(*peer) bool) *peer {
	for i := range cs.peers {
		if f(&cs.peers[i]) {
			return &cs.peers[i]
		}
	}
	return nil
}

// inState returns the first peer in one of the states, or nil.
func (cs *calls) inState(states ...quorum.State) *peer {
	return cs.first(func(p *peer) bool { return slices.Contains(states, p.State) })
}

// owner returns the part of a node as an owner, or nil.
func (cs *calls) owner(n id.Node) *peer {
	return cs.first(func(p *peer) bool { return p.Node == n && p.For == "" })
}

// fallback returns the part of a node as a fallback, or nil.
func (cs *calls) fallback(n id.Node) *peer {
	return cs.first(func(p *peer) bool { return p.Node == n && p.For != "" })
}

// anyPart returns the part of a node that awaits an answer. If none does, it returns another one, or nil.
func (cs *calls) anyPart(n id.Node) (found *peer) {
	for i := range cs.peers {
		if p := &cs.peers[i]; p.Node == n && (found == nil || found.State != quorum.Asked) {
			found = p
		}
	}
	return found
}

// isOpen reports whether any peer may still answer or be asked.
func (cs *calls) isOpen() bool {
	return cs.inState(quorum.Idle, quorum.Asked, quorum.Waiting, quorum.Stale) != nil
}

// due returns the Mono at which the first call times out or is repeated, or core.Never.
func (cs *calls) due() time.Duration {
	at := core.Never
	for i := range cs.peers {
		at = min(at, cs.peers[i].due())
	}
	return at
}

// begin notes that a peer is sent a question. The question or its answer may have so many bytes.
func (cs *calls) begin(now core.Now, p *peer, bytes int, deadline time.Duration) {
	caller := cs.c.caller
	p.lastResort = caller.Open(p.Node)
	p.lastTry = p.lastResort && p.Missed && !p.call.Pending()
	caller.Try(&p.call, p.Node)
	p.State, p.overdue, p.sent, p.answerBy = quorum.Asked, false, now.Mono, cs.answerBy(now, p, bytes, deadline)
}

// answerBy returns until when a peer that is asked now must answer. A large set takes longer, and so does a write that
// was late. Half of the time that is left is for other nodes, in case this one does not answer.
func (cs *calls) answerBy(now core.Now, p *peer, bytes int, deadline time.Duration) time.Duration {
	return now.Mono + cs.c.timeoutOf(p.Node) + min(peercall.Transfer(bytes, 0)+p.slack, (deadline-now.Mono)/2)
}

// timeoutOf returns how long a peer has to answer a small request.
func (c *Coordinator) timeoutOf(n id.Node) time.Duration {
	p, _ := c.view.Peer(n)
	if p.Status == core.Dead {
		return min(c.config.PeerTimeout, deadTimeout) + p.Trip
	}
	return c.config.PeerTimeout + p.Trip
}

// longestTimeout returns the longest time that one of the peers has to answer.
func (cs *calls) longestTimeout() time.Duration {
	longest := cs.c.config.PeerTimeout
	for i := range cs.peers {
		longest = max(longest, cs.c.timeoutOf(cs.peers[i].Node))
	}
	return longest
}

// succeeded notes that a peer has done what it was asked.
func (cs *calls) succeeded(now core.Now, p *peer, out *core.Out) {
	p.State = quorum.Done
	cs.c.caller.Answered(now.Mono, &p.call, now.Mono-p.sent, out)
}

// refused notes that a peer, whose layouts have this stamp, has not done what it was asked.
func (cs *calls) refused(now core.Now, p *peer, why core.Refusal, stamp core.Stamp, deadline time.Duration, out *core.Out) {
	invariant.Check(p.State == quorum.Asked, "only an open call is refused")
	switch why {
	case core.RefusedStale, core.RefusedNotOwner, core.RefusedBehind:
		if cs.c.view.StampOf(p.Node).Older(stamp) {
			out.Reports = append(out.Reports, core.PeerReport{Peer: p.Node, Ahead: stamp})
		}
		if cs.policy.retries || cs.policy.executes {
			p.State, p.retryAt = quorum.Stale, now.Mono+staleRetry
			return
		}
	case core.RefusedOverloaded:
		cs.failed(now, p, peercall.Overloaded, deadline, out)
		return
	default:
		// The peer is not asked again. After RefusedStart and RefusedExpired this is necessary: a node remembers the forwards
		// of its present start, and only up to their limit. So it may already have executed a copy of this one.
	}
	p.State = quorum.Failed
	cs.c.caller.Refused(&p.call)
}

// failed notes that a peer was not sent a question, or has not answered it. The call may be repeated, but a sloppy
// request that lacks votes asks a fallback without waiting for that.
func (cs *calls) failed(now core.Now, p *peer, why peercall.Reason, deadline time.Duration, out *core.Out) {
	invariant.Check(p.State == quorum.Asked, "only an open call fails")
	p.State, p.Missed = quorum.Failed, true
	if p.lastTry || !cs.policy.retries {
		cs.c.caller.Failed(&p.call, why, out)
		return
	}
	if at, ok := cs.c.caller.Retry(now.Mono, &p.call, why, deadline, out); ok {
		p.State, p.retryAt = quorum.Waiting, at
	}
}

// timedOut notes that a peer has not answered in time.
func (cs *calls) timedOut(now core.Now, p *peer, deadline time.Duration, out *core.Out) {
	why := peercall.NoReply
	if now.Mono-p.answerBy > cs.c.config.PeerTimeout/lateShare {
		why = peercall.Late
	}
	known, _ := cs.c.view.Peer(p.Node)
	switch {
	case known.Status == core.Dead:
		p.lastTry = true
	case cs.policy.executes:
		p.overdue = true // another peer is asked
		cs.c.caller.Failed(&p.call, why, out)
		return
	case cs.policy.reportsSlow:
		peercall.ReportSlow(p.Node, now.Mono-p.sent, out)
	}
	cs.failed(now, p, why, deadline, out)
}

// resume ends the pause of a Waiting or Stale peer, and reports whether it is to be asked at once. If its breaker has
// opened during the pause, it is asked only when there is no other node to ask.
func (cs *calls) resume(p *peer, out *core.Out) (ask bool) {
	switch {
	case p.State == quorum.Stale && cs.policy.executes:
		p.State = quorum.Idle
		return false
	case p.State == quorum.Stale, p.lastResort, !cs.c.caller.Open(p.Node):
		return true
	case p.For != "":
		p.State = quorum.Failed
	case cs.policy.skipsBroken:
		p.State = quorum.Skipped
	default:
		p.State = quorum.Idle
	}
	cs.c.caller.Dropped(&p.call, out)
	return false
}
