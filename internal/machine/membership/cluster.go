package membership

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// formCluster creates a cluster with these members. If this node is not the only one, the
// cluster is complete when the others have joined.
func (m *Machine) formCluster(first []core.Member, out *core.Out) {
	members := make([]ring.Member, len(first))
	for i, rec := range first {
		members[i] = layouts.Member(rec)
	}
	layout, err := ring.Form(m.cfg.Partitions, m.cfg.N, members)
	if err != nil {
		out.Failed = fmt.Errorf("form a cluster: %w", err)
		return
	}
	d := decision.State{Number: 1, Format: uint32(m.health.OwnFormat()), Voters: []decision.Disk{m.roster.Self.Disk()}, Database0: m.firstDatabase0()}

	// With several first members, nobody serves until all have joined. The founder could otherwise acknowledge a write
	// and lose its disk, and the others would form another cluster without that write.
	if len(members) == 1 {
		d.Moved = layout.Name()
	}
	m.topology.Start(topology.Datacentre{Layouts: core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone}, Decisions: d})
	for m.roster.Cluster == 0 {
		m.roster.SetCluster(m.rng.Uint64())
	}
}

// advanceFounding forms a cluster with other new nodes when it is this node's turn, or gives it up.
func (m *Machine) advanceFounding(now core.Now, out *core.Out) {
	switch first, giveUp := m.joiner.Advance(now, m.voting.HasAccepted()); {
	case first != nil:
		m.formCluster(first, out)
		m.forgetCluster(now, 0)
		m.gossip.Schedule(now)
	case giveUp:
		m.leaveForming(now, out)
	}
}

// joinCluster replaces this node's cluster with the one in a seed's answer.
func (m *Machine) joinCluster(now core.Now, seed *core.Member, state *core.GossipState) {
	m.topology.Join(state)
	m.roster.Join(now, state)
	m.forgetCluster(now, state.Remembers)
	m.filling.Reset(!m.topology.Forming())
	if !m.topology.Forming() {
		m.disk.JoinThrough(now, seed, state)
	}
	m.health.JudgeClock(now)
	m.gossip.Schedule(now)
	if m.topology.LacksDatacentre() {
		m.gossip.Hasten(now)
	}
}

// leaveForming leaves a cluster that can never be complete. If this node has keys, the cluster was
// complete, and other members know it.
func (m *Machine) leaveForming(now core.Now, out *core.Out) {
	found, err := stored.HasData(m.store)
	if found || err != nil {
		out.Failed = err
		return
	}
	m.topology.Leave()
	m.roster.Reset(0)
	m.roster.SelfChanged()
	m.forgetCluster(now, 0)
}

// forgetCluster resets the remaining parts after the topology and the roster have changed their
// cluster. remembers is the disk stamp that the new cluster remembers of this node, or 0.
func (m *Machine) forgetCluster(now core.Now, remembers uint64) {
	m.disk.StartEmpty(remembers)
	m.planner.ForgetReports()
	m.admission = admission{revision: m.admission.revision + 1}
	m.guarding.Reset()
	m.voting.Reset(now)
	m.upkeep.Reset()
	m.joiner.Reset(now)
}

// changeHome makes this node use the layouts of its own datacentre, when the planner allows it.
func (m *Machine) changeHome(now core.Now) {
	if dc, ok := m.planner.DatacentreToEnter(now); ok {
		m.topology.Enter(dc)
		m.roster.EnterDatacentre()
		m.gossip.ForgetSent()
		m.voting.Reset(now)
		m.upkeep.Reset()
	}
}
