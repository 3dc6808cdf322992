package gossip

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The slot of a request's ID tells whom it asks.
const (
	// MaxSeeds limits the number of seeds of a node. People write these lists by hand. The slot of
	// a request to a seed is the seed's index.
	MaxSeeds = 256

	// probeSlots is the first slot of probes. The slot depends on the breaker's generation, so
	// that a late answer does not count for a newer generation.
	probeSlots = MaxSeeds

	// memberSlots is the first slot of requests to members. The slot depends on the hash
	// of the member's ID, so that an answer shows which member was asked.
	memberSlots = core.MaxSlots / 2
)

const (
	// ownShard is the shard number of Control in a ReqID.
	ownShard = core.MaxShards - 1

	// minMessageTimeout is the minimum timeout of a gossip message. With a short gossip
	// interval, slow disks or networks would otherwise make all messages expire.
	minMessageTimeout = 500 * time.Millisecond
)

func probeSlot(p *roster.Peer) uint32 {
	return probeSlots + p.Health.Circuit().Generation%(memberSlots-probeSlots)
}

func memberSlot(n id.Node) uint32 { return memberSlots + uint32(roster.HashID(n)%memberSlots) }

// reqID returns the ID of a request of this start.
func (g *Gossip) reqID(slot uint32) core.ReqID {
	return core.NewReqID(ownShard, core.MachineMembership, slot, uint32(g.roster.Self.Start))
}

// IsOwn reports whether a message is a request of this start, or the answer to one.
func (g *Gossip) IsOwn(e *core.Envelope) bool { return e.Req == g.reqID(e.Req.Slot()) }

// WasFor reports whether a message is a request of this start to a node, or the answer to one.
func (g *Gossip) WasFor(e *core.Envelope, n id.Node) bool { return e.Req == g.reqID(memberSlot(n)) }

// WentAstray reports whether a request of this start to a node has reached another one: sender.
func (g *Gossip) WentAstray(e *core.Envelope, sender id.Node) bool {
	return e.Req.Slot() >= memberSlots && g.IsOwn(e) && !g.WasFor(e, sender)
}

// Request sends a gossip request to a member or a candidate.
func (g *Gossip) Request(now core.Now, to *core.Member, state core.GossipState, out *core.Out) {
	g.sendRequest(now, core.Envelope{To: to.ID, Addr: to.Addr}, memberSlot(to.ID), state, out)
}

// RequestSeed sends a gossip request to the seed with this index and address.
func (g *Gossip) RequestSeed(now core.Now, seed int, addr string, state core.GossipState, out *core.Out) {
	g.sendRequest(now, core.Envelope{Addr: addr}, uint32(seed), state, out)
}

func (g *Gossip) sendRequest(now core.Now, e core.Envelope, slot uint32, state core.GossipState, out *core.Out) {
	msg := &core.Gossip{State: state}
	e.Req, e.Start, e.Msg = g.reqID(slot), uint64(now.Mono), msg
	g.sendState(now, e, &msg.State, out)
}

// Reply answers a gossip request, at the address from the sender's record.
func (g *Gossip) Reply(now core.Now, e *core.Envelope, addr string, state core.GossipState, out *core.Out) {
	msg := &core.GossipReply{State: state}
	r := core.Envelope{To: e.From, Addr: addr, Req: e.Req, Reply: true, Start: e.Start, Msg: msg}
	if r.To == g.roster.Self.ID {
		r.To = "" // the sender uses this node's ID, and a node sends no messages to its own ID
	}
	g.sendState(now, r, &msg.State, out)
}

// sendState adds what each gossip message has to the state in e, and sends it.
func (g *Gossip) sendState(now core.Now, e core.Envelope, state *core.GossipState, out *core.Out) {
	if state.Cluster != 0 {
		e.Stamp = g.topology.Published.Stamp()
	}
	state.Format, state.Decided, state.Wall = g.health.OwnFormat(), g.topology.Decisions.Number, int64(now.Wall)
	state.Line = g.topology.Decisions.Line
	if hasOwnLayouts := len(state.Layouts.Live) > 0 && state.DatacentreID == g.topology.HomeID; hasOwnLayouts && len(state.Line) > 0 {
		// A receiver that has not heard of the fork could otherwise pass these layouts on to members of the old line.
		state.Decisions = g.topology.Decisions
	}
	state.DiskStamp, state.Remembers = g.disk.StampsFor(e.To)
	state.Voted, state.Unverified = g.disk.VotedBy(e.To), !g.disk.Verified
	state.Sources = g.disk.Sources
	out.Sends = g.appendMessage(out.Sends, now, e, state.Cluster)
}

// SendVote sends a question to a voter.
func (g *Gossip) SendVote(now core.Now, to *core.Member, q *core.Vote, out *core.Out) {
	e := core.Envelope{To: to.ID, Addr: to.Addr, Req: g.reqID(memberSlot(to.ID)), Msg: q}
	out.Sends = g.appendMessage(out.Sends, now, e, g.roster.Cluster)
}

// ReplyVoted answers a proposer's question when the current batch is durable.
func (g *Gossip) ReplyVoted(now core.Now, e *core.Envelope, addr string, a *core.Voted, out *core.Out) {
	r := core.Envelope{To: e.From, Addr: addr, Req: e.Req, Reply: true, Msg: a}
	out.SendsHeld = g.appendMessage(out.SendsHeld, now, r, g.roster.Cluster)
}

func (g *Gossip) appendMessage(sends []core.Envelope, now core.Now, e core.Envelope, cluster uint64) []core.Envelope {
	self := &g.roster.Self
	if e.Addr == self.Addr {
		return sends // the member has moved, and this node has its address now
	}
	e.From, e.Instance, e.Cluster, e.Deadline = self.ID, self.Instance, cluster, now.Mono+g.MessageTimeout()
	return append(sends, e)
}

// Vouches returns core.GossipState.Vouches for an answer to a new disk.
func (g *Gossip) Vouches(now core.Now) bool { return g.disk.Vouches(now, g.topology.Decisions.Voters) }

// MessageTimeout is the time until a gossip message expires.
func (g *Gossip) MessageTimeout() time.Duration {
	return min(max(2*g.interval, minMessageTimeout), id.MaxMessageAge)
}

// OwnRecord returns a message with this node's own record only.
func (g *Gossip) OwnRecord(cluster uint64) core.GossipState {
	return core.GossipState{Cluster: cluster, DatacentreID: g.roster.Self.HomeID, Datacentres: g.topology.Versions(), Members: []core.Member{g.roster.Self}}
}

// State returns what each request to a member contains: this node's own record, the
// updates, and a digest.
func (g *Gossip) State(d core.Digest) core.GossipState {
	state := g.OwnRecord(g.roster.Cluster)
	state.Members = g.roster.AppendUpdates(state.Members)
	state.Digest = d
	return state
}

// ReplyState returns the answer to a member's request. It also has the records that the
// member asked for, and the layouts if the member has older ones. If this node knows
// another start of the sender with a newer record, the answer contains this record, so
// that the sender can refute it.
func (g *Gossip) ReplyState(now core.Now, e *core.Envelope, asked *core.GossipState, sender core.Member) core.GossipState {
	state := g.State(g.roster.AnswerDigest(now, &asked.Digest))
	if p, ok := g.roster.Peer(e.From); ok && p.Record.Start != sender.Start {
		state.Members = append(state.Members, p.Record)
	}
	state.Members = g.roster.AppendRecords(state.Members, g.roster.Requested(asked.Wants))
	state.Vouches = len(asked.Sources) > 0 && g.Vouches(now)
	known, decided := e.Stamp, asked.Decided
	if sender.HomeID != g.roster.Self.HomeID {
		known, decided = topology.VersionOf(asked.Datacentres, g.roster.Self.HomeID)
	}
	if known.Older(g.topology.Published.Stamp()) {
		state.Layouts = g.topology.Published
	}
	if decided < g.topology.Decisions.Number {
		state.Decisions = g.topology.Decisions
	}
	g.topology.AddNews(&state, asked, &core.DatacentreVersion{ID: sender.HomeID, Stamp: e.Stamp, Decided: asked.Decided})
	return state
}
