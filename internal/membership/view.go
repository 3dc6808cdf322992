package membership

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// View returns a new view if something has changed since the last one, otherwise nil. A
// view contains only durable state. It is never changed later.
func (m *Machine) View() *core.View {
	if !m.started || !m.viewDirty || !m.disk.serving && !bug.On(bug.ServeBeforeConfirmation) || len(m.published.Live) == 0 || !m.isPublished() || m.forming() || m.lacksSite() {
		return nil
	}
	m.viewDirty = false
	d := &m.decisions.state
	v := &core.View{Self: m.self.ID, Cluster: m.cluster, Site: m.self.Site, Layouts: m.published, Sites: m.sitesView(), Format: m.format(), Possible: m.possibleFormat(), Agreed: m.agreed(), Leaving: d.IsLeaving(m.ownDisk()), Clock: m.clocks.view, Indexed: m.indexed.base}
	for _, r := range d.Removed {
		v.Removed = append(v.Removed, r.Instance)
	}
	for i := range m.sites {
		for _, r := range m.sites[i].decisions.Removed {
			v.Removed = append(v.Removed, r.Instance)
		}
	}
	v.MembersOnly = m.anyDecisions(func(s *decision.State) bool { return len(s.RemovedSites) > 0 })
	slices.Sort(v.Removed)
	v.Removed = slices.Compact(v.Removed)
	for _, l := range m.published.Live {
		for _, member := range l.Members() {
			if m.isGone(member.ID, l) && !slices.Contains(v.Gone, member.ID) {
				v.Gone = append(v.Gone, member.ID)
			}
		}
	}
	v.Peers = make([]core.Peer, 0, len(m.peers))
	for _, p := range m.peers {
		v.Peers = append(v.Peers, m.peerView(p))
		if p.older {
			v.Older = append(v.Older, p.rec.ID)
		}
	}
	return v
}

// peerView returns what the shards know about a peer. A peer without an address gets no
// data. This applies to a peer that has not confirmed this node's disk while the disk may
// be an old copy, to one whose program is too old, and to one whose address this node has now.
func (m *Machine) peerView(p *peer) core.Peer {
	v := core.Peer{
		ID:       p.rec.ID,
		Addr:     p.rec.Addr,
		Site:     p.rec.Site,
		Instance: p.rec.Instance,
		Start:    p.rec.Start,
		Status:   p.health.status,
		P95:      p.health.latencies.p95,
		P99:      p.health.latencies.p99,
		Trip:     p.health.link.trip,

		Circuit: p.circuit(),
	}
	if !m.disk.confirmed && !m.disk.confirmedBy[p.rec.ID] && !bug.On(bug.ServeBeforeConfirmation) {
		v.Addr, v.Status = "", core.Dead
	}
	if p.rec.Addr == m.self.Addr || p.older {
		v.Addr = ""
	}
	return v
}

// Status returns the state for people and health checks. Do not modify the result: it
// shares unchanged parts with later ones. The heartbeats may be old, because a new
// heartbeat alone does not update the list of members.
func (m *Machine) Status() core.ClusterStatus {
	s := core.ClusterStatus{
		Self:     m.self.ID,
		Cluster:  m.publishedCluster,
		Layouts:  m.published,
		Sites:    m.sitesView(),
		Replicas: m.cfg.N,

		Decisions: m.decisions.state, ExpelledBy: m.expelledBy, StopKnown: m.stopKnown(),
		Clock: m.clocks.view.State, ClockOffset: m.clocks.offset,
	}
	s.Members = m.memberStatuses()
	s.Reachable, s.Isolated = m.countReachable()
	s.Blocking = m.blockingMembers()
	if newest := m.newestLayout(); newest != nil {
		s.Replicas = newest.Replicas()
		s.Quorums = ring.Quorums{R: newest.ReadQuorum(m.cfg.R), W: newest.WriteQuorum(m.cfg.W)}
		s.UnderReplicated = newest.OwnerCount() < newest.Replicas()
	}
	for _, r := range m.reports {
		s.Pulls += r.Pulls
		s.Moved += r.Moved
		s.PullsLeft += r.PullsLeft
		s.UnownedPartitions += r.UnownedPartitions
		s.Alarms = s.Alarms.Plus(r.Alarms)
		s.Trees = s.Trees.Plus(r.Trees)
		s.Hints = s.Hints.Plus(r.Hints)
		s.Repairs = s.Repairs.Plus(r.Repairs)
		s.Forgetting = s.Forgetting.Plus(r.Forgetting)
	}
	s.WaitsFor = m.waitReason()
	s.Serving = s.WaitsFor == ""
	s.NotJoined = m.notJoined
	s.FixedMembers = !m.cfg.LayoutAuto
	return s
}

// memberStatuses returns all members with their status. The slice is never changed later.
func (m *Machine) memberStatuses() []core.MemberStatus {
	if !m.statusesStale && m.statuses != nil {
		return m.statuses
	}
	m.statusesStale = false
	all := make([]core.MemberStatus, 0, len(m.peers)+1)
	for _, p := range m.peers {
		all = append(all, core.MemberStatus{
			Member: p.rec, Status: p.health.status, Reached: p.lastAnswer > 0, Older: p.older, Circuit: p.circuit(), Changes: core.CircuitChanges(p.breaker.Changes()),
			P95: p.health.latencies.p95, P99: p.health.latencies.p99,
		})
	}
	i, _ := m.findPeer(m.self.ID)
	m.statuses = slices.Insert(all, i, core.MemberStatus{
		Member: m.self, Status: core.Alive, Reached: slices.ContainsFunc(m.peers, func(p *peer) bool { return p.lastAnswer > 0 }),
	})
	return m.statuses
}

// blockingMembers returns the suspected and dead members that the layout change waits
// for.
func (m *Machine) blockingMembers() []id.Node {
	var blocks func(core.Member) bool
	var members []ring.Member
	live, stamp := m.published.Live, m.published.Stamp()
	switch m.published.Phase {
	case core.PhaseCopy:
		members, blocks = live[1].Members(), func(rec core.Member) bool { return rec.Synced != live[1].Name() }
	case core.PhaseMoved:
		members, blocks = live[0].Members(), func(rec core.Member) bool { return rec.Stamp.Older(stamp) }
	case core.PhaseNone, core.PhaseDone:
		return nil
	}
	var blocking []id.Node
	for _, member := range members {
		i, ok := m.findPeer(member.ID)
		if !ok || m.peers[i].health.status == core.Alive {
			continue
		}
		if blocks(m.peers[i].rec) {
			blocking = append(blocking, member.ID)
		}
	}
	return blocking
}

// waitReason describes what this node waits for before it serves, or returns "" if it
// serves. The text follows the words "waits for".
func (m *Machine) waitReason() string {
	switch {
	case !m.started:
		return "the end of its start"
	case m.duplicate != nil:
		return fmt.Sprintf("node ID %s, which is already used by the live node at %s; stop one of the two nodes, or give one of them another ID and an empty data directory", m.self.ID, m.duplicate.Addr)
	case m.publishedCluster != 0 && m.forming():
		return m.describeForming()
	case m.publishedCluster != 0 && !m.disk.serving:
		return m.describeUnconfirmed()
	case m.publishedCluster != 0 && m.lacksSite():
		return "the layouts of the other datacentres"
	case m.publishedCluster != 0 && len(m.published.Live) > 0:
		return ""
	case m.cluster != 0:
		return "its cluster and layouts to be stored on disk"
	}
	all := make([]int, len(m.seeds))
	for i := range all {
		all[i] = i
	}
	return m.describeSeeds(all)
}
