package layouts

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Config has the settings of a Planner, as in membership.Config.
type Config struct {
	Shards, R, W      int
	LayoutDelay       time.Duration
	LayoutAuto, Spare bool
}

// Planner creates the next layouts of this node's datacentre. Only its methods change the fields.
type Planner struct {
	Reports []core.ShardReport // the latest one of each shard
	// HasLeft says that this node has left the cluster: it is leaving, and has delivered all its
	// data. The disk knows it too, so that the node joins again as an empty one when it is started
	// again.
	HasLeft bool
	PlanAt  time.Duration // when to plan a layout; core.Never: not needed
	// Proposed is the layout that this node has planned, until the voters have decided on it.
	// Revision counts its changes.
	Proposed *ring.Layout
	Revision uint64

	sum *core.ShardReport // see Sum; nil: a report has changed

	cfg      Config
	topology *topology.Topology
	health   *health.Monitor
	roster   *roster.Roster
	counters *telemetry.GossipCounters

	wanted      []ring.Member // members of the next layout, sorted by ID
	satisfied   bool          // the current layout has the wanted members and copies
	wantedSince time.Duration // time of the latest change of wanted or of the published layouts

	wantedInputs   revision.Seen // of wanted and satisfied
	proposalInputs revision.Seen // of Proposed
	published      revision.Seen // the layouts of wantedSince
	phaseInputs    revision.Seen // of the latest check whether the phase can end
}

// New returns a Planner. hasLeft is what the store says.
func New(cfg Config, hasLeft bool, t *topology.Topology, h *health.Monitor, r *roster.Roster, counters *telemetry.GossipCounters) *Planner {
	return &Planner{
		Reports: make([]core.ShardReport, cfg.Shards), HasLeft: hasLeft, PlanAt: core.Never,
		cfg: cfg, topology: t, health: h, roster: r, counters: counters,
	}
}

// ForgetReports forgets the reports of the shards, because this node has another cluster.
func (pl *Planner) ForgetReports() {
	clear(pl.Reports)
	pl.sum = nil
}

// SetReport stores the latest report of a shard.
func (pl *Planner) SetReport(r core.ShardReport) {
	pl.Reports[r.Shard] = r
	pl.sum = nil
}

// Sum returns the sums of the counts that the status shows. It visits the shards only after one of them has reported.
func (pl *Planner) Sum() *core.ShardReport {
	if pl.sum != nil {
		return pl.sum
	}
	s := new(core.ShardReport)
	for i := range pl.Reports {
		r := &pl.Reports[i]
		s.Pulls += r.Pulls
		s.Copying += r.Copying
		s.Moved += r.Moved
		s.PullsLeft += r.PullsLeft
		s.UnownedPartitions += r.UnownedPartitions
		s.Alarms = s.Alarms.Plus(r.Alarms)
		s.Trees = s.Trees.Plus(r.Trees)
		s.Hints = s.Hints.Plus(r.Hints)
		s.Repairs = s.Repairs.Plus(r.Repairs)
		s.Removal = s.Removal.Plus(r.Removal)
	}
	pl.sum = s
	return s
}

// Plan plans the next layout when it is due, and makes it live when the voters allow it. A node
// whose disk is not confirmed plans none.
func (pl *Planner) Plan(now core.Now, diskConfirmed bool) {
	t := pl.topology
	if pl.published.Update(t.Revision.Published) {
		pl.wantedSince = now.Mono
	}
	if pl.wantedInputs.Update(pl.roster.Revision.Members, t.Revision.Layouts, t.Revision.Decisions) {
		if wanted := wantedMembers(pl.roster.All(), t.HomeID, &t.Decisions, t.Layouts.Newest(), pl.cfg.LayoutAuto); !slices.Equal(wanted, pl.wanted) {
			pl.wanted, pl.wantedSince = wanted, now.Mono
		}
		pl.satisfied = len(t.Layouts.Live) == 0 || IsWanted(t.Layouts.Live[0], pl.wanted, &t.Decisions)
	}
	if pl.proposalInputs.Update(t.Revision.Layouts, t.Revision.Decisions) && pl.Proposed != nil {
		pl.begin(pl.Proposed)
		pl.propose(nil)
	}
	if pl.PlanAt = pl.planTime(now, diskConfirmed); now.Mono < pl.PlanAt {
		return
	}
	pl.PlanAt = core.Never
	switch next, err := pl.next(); {
	case err != nil:
		pl.counters.Failed++
		pl.wantedSince = now.Mono // try again after LayoutDelay
	case !pl.begin(next):
		pl.propose(next)
	}
}

func (pl *Planner) propose(next *ring.Layout) {
	pl.Proposed = next
	pl.Revision++
}

// begin makes a plan live beside the current layout if the voters allow it, and reports whether it
// did.
func (pl *Planner) begin(next *ring.Layout) bool {
	t := pl.topology
	if !t.Decisions.AllowsPlan(next.Name()) {
		// This node may be cut off while the others finish another change. If its own plan won afterwards, reads would go
		// back to the earlier owners, and miss the writes since.
		return false
	}
	followsCurrent := len(t.Layouts.Live) > 0 && next.Parent() == t.Layouts.Live[0].Name()
	if !followsCurrent || t.Layouts.Newest().Name().Compare(next.Name()) >= 0 {
		return false
	}
	pl.counters.Plans++
	t.SetLayouts(core.LayoutState{Live: []*ring.Layout{t.Layouts.Live[0], next}, Phase: core.PhaseCopy})
	return true
}

// next returns the layout after the current one. If the voters have allowed a plan that this node
// has not got, it is that plan, or one with a higher number.
func (pl *Planner) next() (*ring.Layout, error) {
	current, d := pl.topology.Layouts.Live[0], &pl.topology.Decisions
	highest := max(pl.topology.MaxNumber, d.Moved.Number)
	if d.HasReplaced(current.Name()) {
		if same, err := Next(current, d.Cancelled.Number, d, pl.wanted); err == nil && d.AllowsPlan(same.Name()) {
			return same, nil
		}
		highest = max(highest, d.Cancelled.Number+1) // goBack takes this number
	}
	return Next(current, highest+1, d, pl.wanted)
}

// planTime returns when this node plans the next layout. It returns core.Never if no new
// layout is needed or this node must not plan.
func (pl *Planner) planTime(now core.Now, diskConfirmed bool) time.Duration {
	t := pl.topology
	if pl.Proposed != nil || !diskConfirmed || !pl.roster.IsDurable() || t.MaxNumber == math.MaxUint64 || t.Forming() {
		return core.Never
	}
	replaced := t.Layouts.Phase == core.PhaseCopy && t.Decisions.HasReplaced(t.Layouts.Newest().Name())
	if !replaced && (t.Layouts.Phase != core.PhaseDone || pl.satisfied) {
		return core.Never
	}
	current := t.Layouts.Live[0]
	if len(pl.wanted) == 0 || t.FillsDatacentre(current, &t.Decisions) || pl.isBehind(current) {
		return core.Never
	}
	rank := slices.IndexFunc(current.Members(), func(r ring.Member) bool { return r.ID == pl.roster.Self.ID })
	if rank < 0 || !pl.canPlan(now, current) {
		return core.Never
	}
	return pl.wantedSince + pl.cfg.LayoutDelay*time.Duration(1+rank)
}

// isBehind reports whether reads have moved to a later layout, which a peer may have. If all disks
// with that layout are lost, the cluster goes on from the current one.
func (pl *Planner) isBehind(current *ring.Layout) bool {
	d := &pl.topology.Decisions
	if !d.HasMovedPast(current.Name()) {
		return false
	}

	// This node must get the later layout before it plans. A plan from its current one would send reads back to the
	// earlier owners, which lack the writes since.
	return slices.ContainsFunc(pl.roster.Peers, func(p *roster.Peer) bool {
		mayHaveLayout := p.Decided < d.Number || !d.HasMovedPast(p.Stamp.Layout)
		return p.Record.HomeID == pl.topology.HomeID && mayHaveLayout
	})
}

// LacksLayouts reports whether a peer may have newer layouts, which this node will get by gossip.
func (pl *Planner) LacksLayouts() bool {
	own := pl.topology.Layouts
	return pl.isBehind(own.Reading()) || slices.ContainsFunc(pl.roster.Peers, func(p *roster.Peer) bool {
		return p.Health.Status == core.Alive && own.Stamp().Older(p.Stamp)
	})
}

// canPlan reports whether this node knows enough to plan a layout. It must know each
// member of the current layout and hear from more than half of them, and none of these
// may have a newer layout or newer decisions. Removed members do not count.
//
// A node that has just joined may have the layout before it has all members' records, and
// its plan would remove the unknown members. A node that was disconnected may have an old
// layout. Its plan would replace the one that the others copy.
func (pl *Planner) canPlan(now core.Now, current *ring.Layout) bool {
	heard, members := 0, 0
	for _, member := range current.Members() {
		if pl.roster.IsGone(member.ID, current) {
			continue
		}
		members++
		if member.ID == pl.roster.Self.ID {
			heard++
			continue
		}
		p, ok := pl.roster.Peer(member.ID)
		if !ok {
			return false
		}
		if !p.Health.EverHeard || now.Mono-p.Health.LastHeard > pl.health.SilenceTimeout() {
			continue
		}
		if pl.topology.Layouts.Stamp().Older(p.Stamp) || p.Decided > pl.topology.Decisions.Number {
			return false
		}
		heard++
	}
	return 2*heard > members
}

// UpdateSelf updates this node's own record from the shards' reports. votes says whether it votes on guarded keys.
func (pl *Planner) UpdateSelf(votes bool) {
	newest := pl.topology.Published.Newest()
	if newest == nil || !pl.roster.IsPublished() {
		return
	}
	stamp := pl.topology.Published.Stamp()
	self := pl.roster.Self
	adopted, synced, empty, name := true, true, true, newest.Name()
	for i := range pl.Reports {
		r := &pl.Reports[i] // a report is large, and this runs in each step
		adopted = adopted && r.Stamp == stamp
		synced = synced && r.Synced == name
		empty = empty && r.UnownedPartitions == 0 && r.Hints.Records == 0
	}
	if adopted {
		self.Stamp = stamp
	}
	if synced {
		self.Synced = name
	}
	self.Delivered = adopted && empty

	// The damaged records that a node keeps may have the last copy of a write. If the node counted as having left, its
	// operator would give up the disk.
	keeps := self.Fill.Kept != core.KeptNone
	pl.HasLeft = pl.finishedLeaving(self.Delivered && !keeps, votes)
	self.State = pl.ownState(self.Stamp)
	pl.roster.SetSelf(self)
}

// finishedLeaving reports whether this node was told to leave, and has no data any more. This does not end
// while its shards adopt a further layout, because the node may be stopped at any time.
func (pl *Planner) finishedLeaving(delivered, votes bool) bool {
	if pl.topology.Published.HasPartitions(pl.roster.Self.ID) || !pl.topology.Decisions.IsLeaving(pl.roster.Self.Disk()) {
		return false
	}
	if pl.HasLeft {
		return !slices.ContainsFunc(pl.Reports, func(r core.ShardReport) bool { return r.UnownedPartitions+int(r.Hints.Records) > 0 })
	}
	return delivered && pl.topology.Published.Phase == core.PhaseDone && (!votes || pl.mayTakeVoteAway())
}

// ownState returns this node's state in the cluster. It is active when all shards use a
// layout in which the node answers reads.
func (pl *Planner) ownState(adopted core.Stamp) core.State {
	switch {
	case pl.HasLeft:
		return core.Left
	case pl.topology.Decisions.IsLeaving(pl.roster.Self.Disk()):
		return core.Leaving
	case !adopted.IsZero() && pl.topology.Published.Reading().Has(pl.roster.Self.ID):
		return core.Active
	case pl.cfg.Spare && !pl.topology.Published.Newest().Has(pl.roster.Self.ID):
		return core.Leaving // this state also stands for a member that wants no partitions
	}
	return core.Joining
}
