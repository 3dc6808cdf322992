package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// ownChange is a change of the decisions that needs no operator. Usually one voter proposes
// it: the first one that is alive. The others wait, in case it fails.
type ownChange struct {
	kind   upkeep
	change change
	at     time.Duration // when this node proposes it; core.Never: not
}

// upkeep is the kind of an ownChange.
type upkeep uint8

const (
	nothing        upkeep = iota
	completeValue         // a value was accepted, and its proposer has stopped
	moveReads             // all members have copied the new layout, so its owners may answer reads
	updateVoters          // the voters are not the members of the layout
	removeFinished        // a node without partitions has stopped
	foundSite             // a datacentre has enough nodes for a site of its own
	agreeOnFormat         // a request waits until each member must read its format
	endUpgrade            // all members run this program, and have not agreed on its format
)

// updateOwnChange computes which change is needed, and when this node proposes it.
func (m *Machine) updateOwnChange(now core.Now) {
	d := &m.decisions
	if !m.upkeepDue && now.Mono < m.unfinishedAt() {
		return
	}
	m.upkeepDue = false
	kind, apply := m.neededChange(now)
	if kind == nothing {
		d.wanted = ownChange{at: core.Never}
		return
	}
	if kind != d.wanted.kind {
		d.wanted = ownChange{kind: kind, at: now.Mono + time.Duration(m.rank())*proposalTimeout}
		if kind == agreeOnFormat {
			d.wanted.at = now.Mono // perhaps only this node knows of the request
		}
	}
	d.wanted.change = change{apply: func(s decision.State) (decision.State, []string, string) { return apply(s), nil, "" }}
}

// unfinishedAt returns when this node completes a value that it has accepted.
func (m *Machine) unfinishedAt() time.Duration {
	d := &m.decisions
	if !m.mayPropose() || d.votes.Number != d.state.Number+1 || d.votes.Value.Number == 0 || d.wanted.kind == completeValue {
		return core.Never
	}
	return d.acceptedAt + unfinishedAfter
}

// rank returns how many voters that are alive come before this node. A node that does not
// vote comes last.
func (m *Machine) rank() int {
	voters := m.decisions.state.Voters
	if len(voters) == 0 {
		voters = m.disksOf(m.newestLayout())
	}
	before := 0
	for _, v := range voters {
		if v == m.ownDisk() {
			return before
		}
		if i, ok := m.findPeer(v.Node); ok && m.peers[i].health.status == core.Alive {
			before++
		}
	}
	return len(voters)
}

// mayPropose reports whether this node may propose changes by itself.
func (m *Machine) mayPropose() bool {
	return m.layoutsDurable() && m.newestLayout() != nil && m.disk.serving && (!m.forming() || m.mayComplete())
}

// neededChange returns the most urgent change that is needed.
func (m *Machine) neededChange(now core.Now) (upkeep, func(decision.State) decision.State) {
	d := &m.decisions
	if !m.mayPropose() {
		return nothing, nil
	}
	newest := m.newestLayout()
	switch {
	case d.wanted.kind == completeValue && d.votes.Number == d.state.Number+1, now.Mono >= m.unfinishedAt():
		return completeValue, func(s decision.State) decision.State { return s }
	case d.state.Number == 0 && (m.layouts.Phase != core.PhaseDone || m.format() < core.FormatDecisions):
		return nothing, nil // nodes of older releases cannot vote
	case m.layouts.Phase == core.PhaseCopy && d.state.Moved != newest.Name() && d.state.Cancelled != newest.Name() && m.allSynced(newest) && !m.fillsSite(m.layouts.Live[0], &d.state):
		return moveReads, m.moveFrom(m.layouts.Live[0], newest)
	case m.layouts.Phase == core.PhaseDone && (!m.votersAreMembers(newest) || !d.state.HasTakenOver(newest)):
		return updateVoters, m.moveTo(newest)
	}
	if site, ok := m.siteToFound(newest); ok {
		before, _ := d.state.FindSite(site.Datacentre)
		return foundSite, func(s decision.State) decision.State {
			if known, ok := s.FindSite(site.Datacentre); !ok || known.Name() != before.Name() {
				return s // the operator or another node was faster
			}
			return s.WithSite(site)
		}
	}
	if disk, ok := m.finished(); ok {
		return removeFinished, func(s decision.State) decision.State {
			return s.WithoutLeaving(disk.Node).WithRemoved(decision.Removal{Disk: disk}).WithTakenOver(newest)
		}
	}
	if f := m.neededFormat(); m.agreed() < f && m.format() >= f {
		return agreeOnFormat, requireFormat(f)
	}
	if m.upgradeComplete(now) {
		return endUpgrade, requireFormat(core.FormatNewest)
	}
	return nothing, nil
}

// moveFrom returns the change by which the owners in the next layout may answer reads, unless a new site copies from the old ones.
func (m *Machine) moveFrom(old, next *ring.Layout) func(decision.State) decision.State {
	move := m.moveTo(next)
	return func(s decision.State) decision.State {
		if m.fillsSite(old, &s) {
			return s
		}
		return move(s)
	}
}

// moveTo returns the change by which a layout's owners may answer reads, and its members
// vote. It also forgets lost nodes whose partitions others have taken over.
func (m *Machine) moveTo(l *ring.Layout) func(decision.State) decision.State {
	voters := m.disksOf(l)
	return func(s decision.State) decision.State {
		if s.Cancelled == l.Name() {
			return s
		}
		s.Moved = l.Name()
		for _, leaving := range s.Leaving {
			if _, removed := s.FindRemoved(leaving.Disk); removed && !l.Has(leaving.Node) {
				s = s.WithoutLeaving(leaving.Node)
			}
		}
		return s.WithTakenOver(l).WithVoters(slices.Clone(voters))
	}
}

// votersAreMembers reports whether the voters are the disks of a layout's members.
func (m *Machine) votersAreMembers(l *ring.Layout) bool {
	voters := m.decisions.state.Voters
	i := 0
	for _, member := range l.Members() {
		rec, ok := m.record(member.ID)
		if !ok && m.isGone(member.ID, l) {
			continue
		}
		if !ok || i == len(voters) || voters[i] != rec.Disk() {
			return !ok // an unknown record arrives soon
		}
		i++
	}
	return i == len(voters)
}

// finished returns the disk of a member that has no data and has ended: one that has left, or
// a spare node. A member that has left may also have returned with an empty disk.
func (m *Machine) finished() (decision.Disk, bool) {
	if m.layouts.Phase != core.PhaseDone {
		return decision.Disk{}, false
	}
	for _, l := range m.decisions.state.Leaving {
		if rec, ok := m.record(l.Node); ok && rec.Instance != l.Instance {
			return l.Disk, true
		}
	}
	for _, p := range m.peers {
		rec := &p.rec
		if rec.Site != m.self.Site {
			continue
		}
		left := rec.State == core.Left && p.health.status == core.Dead
		spare := rec.State == core.Leaving && rec.Delivered && rec.Stopped && !m.decisions.state.IsLeaving(rec.Disk())
		if (left || spare) && !m.layouts.Live[0].Has(rec.ID) {
			return rec.Disk(), true
		}
	}
	return decision.Disk{}, false
}
