package membership

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// recoverInMemory accepts the loss of all voters without an operator, if all members agree that the cluster has nothing left.
// That happens when the nodes of an in-memory cluster restart, and the first one is back before the last one stops.
func (m *Machine) recoverInMemory(now core.Now, out *core.Out) {
	if !m.cfg.InMemory {
		// A node with a disk may have been off for long, and know only some of the members.
		return
	}
	lost := m.voting.VotersLost()
	m.joiner.PollSeeds(lost)
	self := m.roster.Self
	self.AcceptsLoss = lost && m.findsNothingLeft()
	m.roster.SetSelf(self)

	// Only the first member of a datacentre decides. Two members could begin different lines of decisions.
	objectsOrPrecedes := func(p *roster.Peer) bool {
		return !p.Record.AcceptsLoss || p.Record.HomeID == self.HomeID && p.Record.ID < self.ID
	}
	if self.AcceptsLoss && !slices.ContainsFunc(m.roster.Peers, objectsOrPrecedes) {
		st := m.Status()
		m.voting.Interpose(now, m.votingChange(now, &st, &clientop.Change{Kind: clientop.AcceptLoss, Force: true}), out)
	}
}

// findsNothingLeft reports whether this node is not filled, and has heard from every node that could know of further members.
func (m *Machine) findsNothingLeft() bool {
	t, self := m.topology, &m.roster.Self
	if !m.roster.IsDurable() || self.Stamp.IsZero() || len(t.OtherLine()) > 0 {
		return false
	}
	isFilled := t.Published.Reading().Has(self.ID) && !self.Fill.IsFilling()
	isSilent := func(p *roster.Peer) bool { return p.Health.Status != core.Alive || p.Health.LastAnswer == 0 }

	// The expected number of nodes proves nothing, because the cluster may have grown beyond it.
	return !isFilled && !slices.ContainsFunc(m.roster.Peers, isSilent) && m.joiner.AllSeedsAnswer()
}
