package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// View returns a new view if something has changed since the last one, otherwise nil. A
// view contains only durable state. It is never changed later.
func (m *Machine) View() *core.View {
	t := m.topology
	r := m.roster
	if !m.mayServe() {
		return nil
	}
	if !m.viewInputs.Update(t.Revision.Published, t.Revision.Decisions, t.Revision.Others, t.Revision.OtherLine, m.health.Revision, r.Revision.Members, r.Revision.Copies, m.disk.Revision, m.guarding.Revision, m.filling.Revision, m.admission.revision, m.drain.revision) {
		return nil
	}
	v := &core.View{
		Self: r.Self.ID, Cluster: r.Cluster, HomeID: t.HomeID, Layouts: t.Published, OtherDatacentres: t.OthersView(),
		Agreed: t.Agreed(), Database0: m.database0().Meaning, Clock: m.health.Clock,
		Leaving: t.Decisions.IsLeaving(r.Self.Disk()), Indexed: m.written.indexed.Base, Removed: t.RemovedInstances(),
		MembersOnly: t.AnyDecisions(func(s *decision.State) bool { return len(s.RemovedDatacentres) > 0 || len(s.Line) > 0 }),
		Guard:       m.guarding.Published.Guard, Acceptor: m.guarding.Acceptor(), Votes: m.disk.Clock,
		Joined: m.filling.Disk.Joined, Kept: m.filling.Kept, Disks: m.filling.Disks(), Compared: r.Self.Compared,
		Unadmitted: !m.admission.admitted, VotersLost: m.admission.votersLost,
		Superseded:  t.Decisions.HasReplaced(t.Published.Newest().Name()),
		Drain:       m.drain.durable,
		Provisional: m.disk.IsProvisional(),
		Unverified:  !m.disk.Verified, Untrusted: m.disk.Untrusted(),
		HintHolders: m.hintHolders(),
		Peers:       make([]core.Peer, 0, len(r.Peers)),
	}
	for _, l := range t.Published.Live {
		for _, member := range l.Members() {
			if r.IsGone(member.ID, l) && !slices.Contains(v.Gone, member.ID) {
				v.Gone = append(v.Gone, member.ID)
			}
		}
	}
	for _, p := range r.Peers {
		v.Peers = append(v.Peers, m.peerView(p))
		if p.Health.Older {
			v.Older = append(v.Older, p.Record.ID)
		}
	}
	return v
}

// Phi returns how much this node suspects a peer at a time. It changes nothing. known is false if n is not a peer.
func (m *Machine) Phi(mono time.Duration, n id.Node) (phi float64, known bool) {
	p, known := m.roster.Peer(n)
	if !known {
		return 0, false
	}
	return m.health.Phi(mono, p.Health), true
}

// mayServe reports whether the shards may get a view, with which they serve requests.
func (m *Machine) mayServe() bool {
	if !m.started {
		return false
	}
	if !m.disk.Serving {
		// The peers may still prove that the disk is an old copy. The node would have served deleted values by then, and
		// acknowledged writes on a disk that it must set aside.
		return false
	}
	if m.disk.AwaitsChecks() {
		// The view would call running members dead, so strict requests would fail, and other reads would miss their keys.
		return false
	}
	t := m.topology
	hasDurableLayout := len(t.Published.Live) > 0 && m.roster.IsPublished()
	return hasDurableLayout && !t.Forming() && !t.LacksDatacentre()
}

// peerView returns what the shards know about a peer. A peer without an address gets no
// data. This applies to a peer that this node does not trust, because either of their disks may
// be an old copy, to one whose program is too old, and to one whose address this node has now.
func (m *Machine) peerView(p *roster.Peer) core.Peer {
	v := p.Health.View()
	v.Remote = p.Record.Datacentre != m.roster.Self.Datacentre
	v.SameZone = p.Record.Zone == m.roster.Self.Zone && !v.Remote
	v.Filling, v.Answered = p.Record.Fill.IsFilling(), m.disk.HasAnswered(v.ID)
	if layouts := &m.topology.Published; layouts.Phase == core.PhaseCopy {
		v.Behind = p.Record.Stamp.Older(layouts.Stamp())
	}
	if m.guarding.Published.Guard != nil && !p.Record.Stamp.IsZero() { // a stored record lacks Renewed
		v.Acceptor = p.Record.Acceptor().Instance
	}
	if !m.disk.Trusts(v.ID) {
		v.Avoided = v.Answered && v.Status != core.Dead
		v.Addr, v.Status = "", core.Dead
	}
	if p.Record.Addr == m.roster.Self.Addr || p.Health.Older {
		v.Addr = ""
	}
	return v
}

// Status returns the state for people and health checks. Do not modify the result: it
// shares unchanged parts with later ones. The heartbeats may be old, because a new
// heartbeat alone does not update the list of members.
func (m *Machine) Status() telemetry.ClusterStatus {
	s := telemetry.ClusterStatus{
		Self:             m.roster.Self.ID,
		Cluster:          m.roster.DurableCluster,
		Layouts:          m.topology.Published,
		OtherDatacentres: m.topology.OthersView(),
		Replicas:         m.cfg.N,
		Links:            m.planner.Reports[0].Links,
		Mono:             m.now,

		Decisions: m.topology.Decisions, Guard: m.guarding.Published.Guard, ExpelledBy: m.topology.ExpelledBy, StopKnown: m.gossip.StopKnown(),
		Clock: m.health.Clock.State, ClockOffset: m.health.ClockOffset, ClockTied: m.health.Clock.Tied, ClockDisputed: m.health.Clock.Disputed,
	}
	s.Database0, s.Database0Setting = m.database0(), m.cfg.RedisDatabase0
	s.VotersLost = m.voting.VotersLost()
	s.OtherLine = m.topology.OtherLine()
	s.Members = m.memberStatuses()
	s.Unverified, s.Untrusted = !m.disk.Verified, m.disk.Untrusted()
	s.Provisional = m.disk.IsProvisional()
	s.Reachable, s.Isolated = m.health.Reachable(m.now, gossip.Fanout)
	s.Stranded = m.whyStranded(s.Reachable)
	s.Blocking = m.planner.Blocking()
	if newest := m.topology.Published.Newest(); newest != nil {
		s.Replicas = newest.Replicas()
		s.Quorums = ring.Quorums{R: newest.ReadQuorum(m.cfg.R), W: newest.WriteQuorum(m.cfg.W)}
		s.WantedW = cmp.Or(newest.Quorums().W, m.cfg.W)
		s.UnderReplicated = newest.OwnerCount() < newest.Replicas()
	}
	sum := m.planner.Sum()
	s.Pulls, s.PullsLeft, s.Copying, s.Moved = sum.Pulls, sum.PullsLeft, sum.Copying, sum.Moved
	s.UnownedPartitions, s.Alarms = sum.UnownedPartitions, sum.Alarms
	s.Trees, s.Hints, s.Repairs, s.Removal = sum.Trees, sum.Hints, sum.Repairs, sum.Removal
	s.WaitsFor = m.waitReason()
	if s.WaitsFor == "" && m.drain.durable != 0 {
		s.Draining, s.WaitsFor = true, "the removal of datacentre "+s.Decisions.Home+", which is leaving and refuses clients"
	}
	s.Serving = s.WaitsFor == ""
	s.NotJoined = cmp.Or(m.joiner.NotJoined, m.joiner.DescribeRival())
	s.FixedMembers = !m.cfg.LayoutAuto
	return s
}

// memberStatuses returns all members with their status. The slice is never changed later.
func (m *Machine) memberStatuses() []telemetry.MemberStatus {
	r := m.roster
	if !m.statusInputs.Update(r.Revision.Records, m.health.Revision, m.health.Contacts) && m.statuses != nil {
		return m.statuses
	}
	all, self, at := make([]telemetry.MemberStatus, 0, len(r.Peers)+1), telemetry.MemberStatus{Member: r.Self, Status: core.Alive}, 0
	for _, p := range r.Peers {
		all = append(all, p.Health.MemberStatus())
		self.Reached = self.Reached || p.Health.LastAnswer > 0
		if p.Record.ID < self.ID {
			at++
		}
	}
	m.statuses = slices.Insert(all, at, self)
	return m.statuses
}

// waitReason describes what this node waits for before it serves, or returns "" if it
// serves. The text follows the words "waits for".
func (m *Machine) waitReason() string {
	switch {
	case m.releases.isOpen():
		return "the other members to say which releases they run"
	case !m.started:
		return "its start to complete"
	case m.roster.Duplicate != nil:
		return fmt.Sprintf("node ID %s, which is already used by the live node at %s; stop one of the two nodes, or give one of them another ID and an empty data directory", m.roster.Self.ID, m.roster.Duplicate.Addr)
	case m.joiner.DescribeReturn() != "":
		return m.joiner.DescribeReturn()
	case m.roster.DurableCluster != 0 && m.topology.Forming():
		return m.joiner.DescribeForming()
	case m.roster.DurableCluster != 0 && !m.disk.Serving:
		return m.disk.DescribeUnconfirmed()
	case m.roster.DurableCluster != 0 && m.disk.AwaitsChecks():
		return "the other members to check its new disk"
	case m.roster.DurableCluster != 0 && m.topology.LacksDatacentre():
		return "the layouts of the other datacentres"
	case m.roster.DurableCluster != 0 && len(m.topology.Published.Live) > 0:
		return ""
	case m.roster.Cluster != 0:
		return "its cluster and layouts to be stored on disk"
	}
	return m.joiner.DescribeSearch()
}
