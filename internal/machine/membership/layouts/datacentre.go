package layouts

import (
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// DatacentreToFound returns a datacentre that has enough nodes for copies of its own, with these nodes. None of its
// nodes may own partitions of this datacentre any more.
func (pl *Planner) DatacentreToFound(newest *ring.Layout) (decision.Datacentre, bool) {
	if pl.topology.Layouts.Phase != core.PhaseDone {
		return decision.Datacentre{}, false
	}
	for _, s := range pl.topology.Decisions.Datacentres {
		if len(s.Founders) > 0 {
			if !pl.missedFounding(&s) {
				continue
			}
			s.Founders = nil
		}
		ready := true
		for _, rec := range pl.roster.All() {
			if rec.Datacentre != s.Name || rec.HomeID != pl.roster.Self.HomeID || pl.topology.Decisions.IsLeaving(rec.Disk()) {
				continue
			}
			if newest.Has(rec.ID) {
				ready = false
				break
			}
			if rec.Delivered && rec.Stamp == pl.topology.Layouts.Stamp() && pl.roster.IsAlive(rec.ID) {
				s.Founders = append(slices.Clone(s.Founders), rec.Disk())
			}
		}
		if ready && len(s.Founders) >= s.Replicas {
			s.Layout = newest.Name()
			return s, true
		}
	}
	return decision.Datacentre{}, false
}

// missedFounding reports whether a datacentre was never founded, and cannot be any more: its founders were cut off, and have
// a later layout of this datacentre now, or other disks.
func (pl *Planner) missedFounding(s *decision.Datacentre) bool {
	if pl.topology.Knows(s.ID()) || pl.topology.IsRemovedDatacentre(s.ID()) {
		return false
	}
	return !slices.ContainsFunc(pl.roster.All(), func(rec core.Member) bool {
		mayFound := slices.Contains(s.Founders, rec.Disk()) && rec.Stamp.Layout.Compare(s.Layout) <= 0
		return mayFound || rec.HomeID != pl.roster.Self.HomeID && rec.Datacentre == s.Name
	})
}

// DatacentreToEnter returns the datacentre in this node's settings, when that has its own copies and this node has no data.
func (pl *Planner) DatacentreToEnter(now core.Now) (topology.Datacentre, bool) {
	t, d, self := pl.topology, &pl.topology.Decisions, &pl.roster.Self
	if d.Home == "" || self.Datacentre == d.Home || !pl.roster.IsDurable() || t.Layouts.Newest().Has(self.ID) || !self.Delivered {
		return topology.Datacentre{}, false
	}
	if s, ok := t.HomeFor(self.Datacentre); ok {
		return s, t.Layouts.Phase == core.PhaseDone
	}
	s, ok := d.DatacentreNamed(self.Datacentre)
	if !ok || !slices.Contains(s.Founders, self.Disk()) || s.Layout != t.Layouts.Live[0].Name() || t.Layouts.Live[0].Has(self.ID) ||
		!pl.canPlan(now, t.Layouts.Live[0]) {
		return topology.Datacentre{}, false // without the first datacentre, this node cannot know whether that layout still has the data
	}
	layouts, err := firstLayouts(t.Layouts.Live[0], d, &s, pl.roster.All())
	if err != nil {
		pl.counters.Failed++
		return topology.Datacentre{}, false
	}
	first := firstDecisions(d, &s)
	first.Fallbacks = d.Fallbacks.WithLimit(layouts.Newest().FallbackLimit()) // all founders have the same layout
	return topology.Datacentre{ID: s.ID(), Layouts: layouts, Decisions: first}, true
}

// firstLayouts returns the first layouts of a new datacentre. Its members copy their partitions from the owners in the
// layout of the first datacentre. All founders that know the same members compute the same. Founders are left out if their disks
// were replaced or removed since the decision, or if their nodes have moved to another datacentre: these never found this one.
func firstLayouts(from *ring.Layout, d *decision.State, s *decision.Datacentre, members []core.Member) (core.LayoutState, error) {
	var founders []ring.Member
	for _, disk := range s.Founders {
		i := slices.IndexFunc(members, func(rec core.Member) bool { return rec.ID == disk.Node })
		if _, removed := d.FindRemoved(disk); i < 0 && !removed {
			return core.LayoutState{}, fmt.Errorf("founder %s of site %s is unknown", disk.Node, s.Name)
		}
		if i >= 0 && members[i].Disk() == disk && members[i].Datacentre == s.Name {
			founders = append(founders, Member(members[i]))
		}
	}
	if from.Name().Number == math.MaxUint64 {
		return core.LayoutState{}, ring.ErrInvalid
	}
	next, err := from.Plan(from.Name().Number+1, founders, s.Replicas)
	if err != nil {
		return core.LayoutState{}, err
	}
	if next, err = next.WithQuorums(s.Quorums); err != nil {
		return core.LayoutState{}, err
	}
	return core.LayoutState{Live: []*ring.Layout{from, next}, Phase: core.PhaseCopy}, nil
}

// firstDecisions returns the first decisions of a new datacentre. What was removed before stays so, and has no vote. Founders with
// replaced disks remain voters, so that all founders begin with the same ones. Later proposals count these votes as lost.
func firstDecisions(before *decision.State, s *decision.Datacentre) decision.State {
	first := decision.State{
		Number: 1, Removed: before.Removed, RemovedDatacentres: before.RemovedDatacentres, Replicas: s.Replicas, Quorums: s.Quorums, Format: before.Format, Home: s.Name,
		Database0: before.Database0,
	}
	return first.WithVoters(slices.DeleteFunc(slices.Clone(s.Founders), func(founder decision.Disk) bool {
		_, removed := before.FindRemoved(founder)
		return removed
	}))
}

// comesFromOtherDatacentre reports whether a layout is that of the datacentre from which this one was divided off.
func (pl *Planner) comesFromOtherDatacentre(l *ring.Layout) bool {
	return pl.roster.Self.HomeID != "" && !slices.ContainsFunc(l.Members(), func(member ring.Member) bool {
		rec, ok := pl.roster.Record(member.ID)
		return ok && rec.HomeID == pl.roster.Self.HomeID
	})
}
