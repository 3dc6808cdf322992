package membership

import (
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// checkOwnSources returns an error if the decisions in a member's message show that this disk may have the data of a removed disk.
func (m *Machine) checkOwnSources(sender *core.Member, state *core.GossipState) error {
	t, self := m.topology, &m.roster.Self

	// The number of the decisions does not matter. A removed node may have made as many decisions with new disks.
	removal, found := state.Decisions.FindRemovedSource(self.Disk(), m.disk.Sources)
	switch {
	case !found:
		return nil
	case t.IsRemoved(sender), topology.Removes(&state.Decisions, self):
		// An operator has separated the two nodes. After a removal by force, each side keeps its data.
		return nil
	case state.DatacentreID != t.HomeID && t.Decisions.Names(self.Disk()):
		// The decisions of another datacentre never name this disk.
		return nil
	}
	return &core.RemovedSourceError{Source: removal.Node, Informant: sender.Addr}
}

// refuseSources reports whether the sender of a message may have the data of a removed disk. It answers a request with the decisions
// that say so.
func (m *Machine) refuseSources(now core.Now, e *core.Envelope, sender *core.Member, state *core.GossipState, out *core.Out) bool {
	// If this node merged the message, it could adopt decisions that the removed node has made, and forget the removal.
	dc, found := m.topology.RemoverOfSource(sender.Disk(), state.Sources)
	if found && !e.Reply {
		answer := m.gossip.OwnRecord(m.roster.Cluster)
		answer.DatacentreID, answer.Decisions = dc.ID, dc.Decisions
		m.gossip.Reply(now, e, sender.Addr, answer, out)
	}
	return found
}

// advanceSources lets a provisional disk forget the sources that no longer matter.
func (m *Machine) advanceSources(now core.Now) {
	if m.disk.IsProvisional() {
		m.disk.AdvanceSources(now, m.topology.Decisions.IsVoter(m.roster.Self.Disk()), m.topology.RemovedInstances())
	}
}
