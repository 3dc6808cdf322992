package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Deliver handles a Gossip or GossipReply message.
func (m *Machine) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	m.gossip.DetectStall(now)
	switch {
	case out.Failed != nil:
		// An earlier message of this batch has stopped the node. A later one must not clear the failure.
		return
	case !m.roster.CanSend():
		// This node's identity is not durable yet, so it must not answer. The sender
		// tries again.
	case now.Mono >= e.Deadline:
		m.counters.Expired++
	case e.Reply && e.To != "" && e.To != m.roster.Self.ID:
		m.counters.Invalid++ // the answer is for the node that had this address before
		m.redialUnanswered(out)
	case m.releases.isOpen():
		m.noteRelease(now, e, out)
	default:
		m.receive(now, e, out)
	}
	m.finishStep(now, out)
}

// redialUnanswered asks for new connections to the peers that have never answered. An answer for another node shows that
// names have led to old addresses. If three nodes have got each other's, every answer reaches the third one, and none of
// them would learn that its own connections are wrong.
func (m *Machine) redialUnanswered(out *core.Out) {
	for _, p := range m.roster.Peers {
		if p.Health.LastAnswer == 0 {
			out.Redial = append(out.Redial, p.Record.Addr)
		}
	}
}

func (m *Machine) receive(now core.Now, e *core.Envelope, out *core.Out) {
	switch msg := e.Msg.(type) {
	case *core.Gossip:
		m.handleRequest(now, e, &msg.State, out)
	case *core.GossipReply:
		m.handleReply(now, e, &msg.State, out)
	case *core.Vote:
		if e.Cluster == m.roster.Cluster && m.roster.Cluster != 0 {
			m.voting.HandleVote(now, e, &msg.Question, out)
		}
	case *core.Voted:
		if e.Cluster == m.roster.Cluster && m.roster.Cluster != 0 {
			m.voting.HandleVoted(now, e, &msg.Answer, out)
		}
	default:
		m.counters.Invalid++
	}
}

// handleRequest answers a gossip request. The request may be meant for the node that had
// this address before. It gets a normal answer, so that both nodes learn each other's
// addresses.
func (m *Machine) handleRequest(now core.Now, e *core.Envelope, state *core.GossipState, out *core.Out) {
	sender, ok := senderRecord(e, state)
	switch {
	case !ok:
		m.counters.Invalid++
	case sender.ID == m.roster.Self.ID && sender.Start == m.roster.Self.Start:
		m.joiner.HandleOwnRequest(now, e, out)
		m.joiner.RedialWrongAddress(e, &sender, out)
	case m.joiner.FounderLeft(now, &sender, state.Cluster):
		m.leaveForming(now, out)
	case state.Cluster == 0:
		m.joiner.AnswerJoiner(now, e, sender, state, out)
	case state.Cluster != m.roster.Cluster:
		m.counters.Foreign++
		m.noteOtherCluster(&sender)
		m.joiner.NoteCall(now, e, &sender, state.Cluster)
		m.gossip.Reply(now, e, sender.Addr, m.gossip.OwnRecord(m.joiner.JoinableCluster(sender.ID)), out)
	case m.topology.IsRemoved(&sender):
		state := m.gossip.OwnRecord(m.roster.Cluster)
		state.DatacentreID, state.Decisions = m.topology.RemovalOf(&sender)
		m.gossip.Reply(now, e, sender.Addr, state, out)
	case m.topology.IsOfOtherLine(&sender, state):
		m.refuseOtherLine(&sender, state)
		m.gossip.Reply(now, e, sender.Addr, m.gossip.OwnRecord(m.roster.Cluster), out) // so the sender reports the second cluster too
	case m.isFromOlder(e, state):
		m.roster.RefuseOlder(now, &sender, state.Format)
	case m.refuseSources(now, e, &sender, state, out):
	default:
		m.mergeState(now, e, state, sender, out)
		if m.roster.CanSend() { // false if the request has raised this node's incarnation
			m.gossip.Reply(now, e, sender.Addr, m.gossip.ReplyState(now, e, state, sender), out)
		}
	}
}

func (m *Machine) handleReply(now core.Now, e *core.Envelope, state *core.GossipState, out *core.Out) {
	sender, ok := senderRecord(e, state)
	if !ok {
		m.counters.Invalid++
		return
	}
	wasForeign := m.joiner.NoteAnswer(now, e, state.Cluster)
	m.joiner.RedialWrongAddress(e, &sender, out)
	switch {
	case m.joiner.FounderLeft(now, &sender, state.Cluster):
		m.leaveForming(now, out)
	case state.Cluster == 0:
		m.joiner.HandleNoCluster(now, e, &sender, state, out)
	case state.Cluster == m.roster.Cluster && m.topology.IsOfOtherLine(&sender, state):
		m.refuseOtherLine(&sender, state)
	case m.isFromOlder(e, state):
		m.roster.RefuseOlder(now, &sender, state.Format)
	case state.Cluster == m.roster.Cluster && m.refuseSources(now, e, &sender, state, out):
	case state.Cluster == m.roster.Cluster:
		if p := m.mergeState(now, e, state, sender, out); p != nil {
			m.gossip.HandleAnswer(now, p, e, &state.Digest, out)
			m.noteRollCallAnswer(p, e)
		}
	case m.joiner.HandleOtherCluster(now, e, &sender, state, wasForeign, out):
		m.joinCluster(now, &sender, state)
	default:
		m.noteOtherCluster(&sender)
	}
}

// refuseOtherLine notes that a message comes from another line of decisions. This node takes nothing from it, and keeps its data.
func (m *Machine) refuseOtherLine(sender *core.Member, state *core.GossipState) {
	m.counters.Foreign++
	m.topology.NoteOtherLine(sender.Disk())
	if topology.Removes(&state.Decisions, &m.roster.Self) {
		m.topology.NoteExpelled(sender.ID)
	}
}

// mergeState merges the records, layouts and decisions of another member's message, and returns
// this member. It returns nil if the sender is removed, or is not the process that this node knows
// as this member. Another live process has this ID then, and the rest of the message is ignored.
func (m *Machine) mergeState(now core.Now, e *core.Envelope, state *core.GossipState, sender core.Member, out *core.Out) *roster.Peer {
	t, self := m.topology, &m.roster.Self
	foreign, own := sender.HomeID != t.HomeID, state.DatacentreID == t.HomeID
	if !foreign && !t.PlausibleStamp(e.Stamp) {
		m.counters.Invalid++
		return nil
	}
	if out.Failed = m.checkOwnSources(&sender, state); out.Failed != nil {
		return nil
	}
	if own {
		out.Failed = m.voting.Learn(now, e.From, &state.Decisions)
	}
	if out.Failed != nil || t.RefusesSender(self, &sender, &state.Decisions) || own && topology.Removes(&state.Decisions, self) {
		return nil
	}
	if !foreign {
		t.NoteLayoutNumber(e.Stamp)
	}
	t.NoteSameLine(sender.Disk())
	if p, ok := m.roster.Peer(sender.ID); ok {
		p.TakenAddr = ""
	}
	m.roster.Merge(now, &sender, state)
	if own {
		t.AdoptLayouts(state.Layouts)
	} else if out.Failed = m.learnDatacentre(now, e.From, state); out.Failed != nil {
		return nil
	}
	p, found := m.roster.Peer(e.From)
	if !found || p.Record.Start != sender.Start {
		return nil
	}
	answers := e.Reply && m.gossip.IsOwn(e)
	m.disk.HandleStamps(now, p, e, answers, state, out)
	out.Failed = m.judgeOldDisk(out.Failed, e, &sender, state)
	m.disk.HandleSources(now, &sender, answers, state)
	if answers {
		m.disk.HandleVoted(p, state.Voted)
	}
	m.health.ReadsFormat(now, p.Health, state.Format)
	if trip := now.Mono - time.Duration(e.Start); answers && trip >= 0 {
		m.health.RoundTrip(now, p.Health, trip, state.Wall)
	}
	if foreign {
		p.Stamp, p.Decided = topology.VersionOf(state.Datacentres, t.HomeID)
		return p
	}
	p.Stamp, p.Decided = e.Stamp, state.Decided
	if t.Layouts.Stamp().Older(e.Stamp) || p.Decided > t.Decisions.Number {
		m.gossip.SendExtra(now, p, out)
	}
	return p
}

// learnDatacentre takes the layouts and decisions of another datacentre. It returns an error if they have
// removed this node's disk.
func (m *Machine) learnDatacentre(now core.Now, from id.Node, state *core.GossipState) error {
	if expelled, err := m.topology.ObeyRemoval(&m.roster.Self, from, &state.Decisions); expelled || err != nil {
		return err
	}
	newly := m.topology.NewlyRemoved(&state.Decisions)
	askAgain, decided := m.topology.LearnDatacentre(state)
	if askAgain {
		m.gossip.Hasten(now)
	}
	if decided {
		m.roster.Obey(now, &state.Decisions, newly)
	}
	return nil
}

// isFromOlder reports whether a program that is too old has sent a gossip message. Messages of people and
// scripts often lack the format.
func (m *Machine) isFromOlder(e *core.Envelope, state *core.GossipState) bool {
	return state.Cluster == m.roster.Cluster && m.health.IsTooOld(state.Format) && e.Req.Machine() != core.MachineOutside
}

// senderRecord returns the record of a message's sender. ok is false if the message does
// not have it, or if it is invalid.
func senderRecord(e *core.Envelope, state *core.GossipState) (rec core.Member, ok bool) {
	if len(state.Members) > id.MaxMembers {
		return core.Member{}, false
	}
	i := slices.IndexFunc(state.Members, func(rec core.Member) bool { return rec.ID == e.From })
	if i < 0 {
		return core.Member{}, false
	}
	rec = state.Members[i]
	return rec, roster.Check(rec) == nil && rec.Incarnation > 0
}
