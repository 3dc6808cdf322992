package upkeep

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/guarding"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/voting"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// unfinishedAfter is how long an accepted value may stay undecided. Then its proposer has
// probably stopped, and a voter completes the decision.
const unfinishedAfter = 3 * time.Second

// Upkeep has the change that is needed. Only its methods change the fields.
type Upkeep struct {
	Wanted voting.Wanted

	topology *topology.Topology
	health   *health.Monitor
	roster   *roster.Roster
	disk     *diskage.Disk
	planner  *layouts.Planner
	voting   *voting.Voting
	guarding *guarding.Guarding

	kind      kind          // of Wanted
	occasions uint64        // revision: counts the requests that wait for a guard, and the rounds after the trial period
	inputs    revision.Seen // of Wanted
}

// kind is the kind of a change.
type kind uint8

const (
	nothing         kind = iota
	completeValue        // a value was accepted, and its proposer has stopped
	moveReads            // all members have copied the new layout, so its owners may answer reads
	updateVoters         // the voters are not the members of the layout
	admitDisk            // this node is a voter, but with a disk that it has lost
	allowPlan            // this node has planned the next layout
	removeFinished       // a node without partitions has stopped
	foundDatacentre      // a datacentre has enough nodes for copies of its own
	raiseFormat          // the decisions come from the disks of a cluster that had not agreed on core.FormatOldest
	firstGuard           // a request waits for a guard
	changeGuard          // the guard needs another second group, or none
	finishGuard          // the second group has copied its partitions
	endUpgrade           // all members run this program, and have not agreed on its format
	recordDatabase0      // this datacentre has not recorded the meaning of Redis database 0
)

// New returns an Upkeep that wants nothing yet.
func New(t *topology.Topology, h *health.Monitor, r *roster.Roster, d *diskage.Disk, pl *layouts.Planner, v *voting.Voting, g *guarding.Guarding) *Upkeep {
	return &Upkeep{topology: t, health: h, roster: r, disk: d, planner: pl, voting: v, guarding: g}
}

// Reset forgets the change, because this node has another cluster or datacentre.
func (u *Upkeep) Reset() { u.kind, u.Wanted = nothing, voting.Wanted{} }

// RequestWaits notes that a request of a shard waits until the members agree on a guard.
func (u *Upkeep) RequestWaits() { u.occasions++ }

// Advance computes which change is needed, and when this node proposes it. While the cluster is
// forming it does so each time, because heartbeats decide when it is complete.
func (u *Upkeep) Advance(now core.Now) {
	t := &u.topology.Revision
	changed := u.inputs.Update(t.Layouts, t.Published, t.Decisions, t.Others, u.health.Revision, u.roster.Revision.Records, u.disk.Revision, u.guarding.Revision, u.planner.Revision, u.occasions)
	if !changed && now.Mono < u.Next() && !u.topology.Forming() {
		return
	}
	kind, apply := u.neededChange(now)
	switch kind {
	case nothing:
		u.Reset()
		return
	case u.kind:
	case firstGuard, allowPlan, admitDisk:
		u.Wanted.At = now.Mono // perhaps only this node knows of the request, plan or disk
	default:
		u.Wanted.At = now.Mono + time.Duration(u.rank())*voting.Timeout
	}
	u.kind = kind
	u.Wanted.Apply = func(s decision.State) (decision.State, []string, string) { return apply(s), nil, "" }
}

// Next returns when Advance is due: when this node completes a value that it has accepted.
func (u *Upkeep) Next() time.Duration {
	if !u.voting.HasAccepted() || u.kind == completeValue || !u.mayPropose() {
		return core.Never
	}
	return u.voting.AcceptedAt + unfinishedAfter
}

// rank returns how many voters that are alive come before this node. A node that does not
// vote comes last.
func (u *Upkeep) rank() int {
	voters := u.topology.Decisions.Voters
	if len(voters) == 0 {
		voters = u.roster.DisksOf(u.topology.Published.Newest())
	}
	before := 0
	for _, v := range voters {
		if v == u.roster.Self.Disk() {
			return before
		}
		if v.Node != u.roster.Self.ID && u.roster.IsAlive(v.Node) {
			before++
		}
	}
	return len(voters)
}

// mayPropose reports whether this node may propose changes by itself.
func (u *Upkeep) mayPropose() bool {
	return u.roster.IsDurable() && u.disk.Serving && (!u.topology.Forming() || u.mayComplete())
}

// mayComplete reports whether this node may decide that the cluster has all its first members.
func (u *Upkeep) mayComplete() bool {
	return u.topology.Founder() == u.roster.Self.Disk() && (u.voting.HasAccepted() || len(u.roster.Missing()) == 0)
}

// neededChange returns the most urgent change that is needed.
func (u *Upkeep) neededChange(now core.Now) (kind, func(decision.State) decision.State) {
	if !u.mayPropose() {
		return nothing, nil
	}
	t, d, newest := u.topology, &u.topology.Decisions, u.topology.Published.Newest()
	switch {
	case u.kind == completeValue && u.voting.Votes.Number == d.Number+1, now.Mono >= u.Next():
		return completeValue, func(s decision.State) decision.State { return s }
	case d.Number == 0 && t.Layouts.Phase != core.PhaseDone:
		return nothing, nil // release 0.1 has begun this change without a vote, and the members may differ on who votes
	case t.Layouts.Phase == core.PhaseCopy && d.IsOpen(newest.Name()) && u.planner.AllSynced(newest) && !t.FillsDatacentre(t.Layouts.Live[0], d):
		return moveReads, u.moveFrom(t.Layouts.Live[0], newest)
	case u.needsAdmission():
		return admitDisk, func(s decision.State) decision.State { return s.WithNewDisk(u.roster.Self.Disk()) }
	case t.Layouts.Phase == core.PhaseDone && !d.HasMovedPast(newest.Name()) && (!u.votersAreMembers(newest) || !d.HasTakenOver(newest)):
		return updateVoters, u.moveTo(newest)
	case u.planner.Proposed != nil:
		return allowPlan, u.allow(u.planner.Proposed)
	}
	if kind, apply := u.guardChange(); kind != nothing {
		return kind, apply
	}
	if dc, ok := u.planner.DatacentreToFound(newest); ok {
		before, _ := d.DatacentreNamed(dc.Name)
		return foundDatacentre, func(s decision.State) decision.State {
			if known, ok := s.DatacentreNamed(dc.Name); !ok || known.ID() != before.ID() {
				return s // the operator or another node was faster
			}
			return s.WithDatacentre(dc)
		}
	}
	if disk, ok := u.finished(); ok {
		return removeFinished, func(s decision.State) decision.State {
			return s.WithoutLeaving(disk.Node).WithRemoved(decision.Removal{Disk: disk}).WithTakenOver(newest)
		}
	}
	if core.Format(d.Format) < core.FormatOldest {
		return raiseFormat, requireFormat(core.FormatOldest)
	}
	if u.upgradeComplete(now) {
		return endUpgrade, requireFormat(core.FormatNewest)
	}
	if needed, ok := u.neededDatabase0(); ok {
		return recordDatabase0, u.recordDatabase0(needed)
	}
	return nothing, nil
}

// needsAdmission reports whether this node is a voter with an earlier disk.
func (u *Upkeep) needsAdmission() bool {
	// The admission cannot wait until a layout change has ended and all voters are updated. The change may wait for this
	// node's refill, and the refill for its admission, so neither would ever end.
	self := u.roster.Self.Disk()
	return slices.ContainsFunc(u.topology.Decisions.Voters, func(voter decision.Disk) bool { return voter.Node == self.Node && voter != self })
}

// guardChange returns the change to the next guard, if one is needed.
func (u *Upkeep) guardChange() (kind, func(decision.State) decision.State) {
	needed := uint64(0)
	for i := range u.planner.Reports {
		needed = max(needed, u.planner.Reports[i].Guarded.Needs)
	}
	switch next := u.guarding.Next(needed); {
	case next == nil:
		return nothing, nil
	case needed > u.guarding.Newest.Guard.NameOrZero().Number:
		return firstGuard, u.guarding.Change(next)
	case next.IsChanging():
		return changeGuard, u.guarding.Change(next)
	default:
		return finishGuard, u.guarding.Change(next)
	}
}

// allow returns the change by which nodes may use a plan, unless this node has given it up meanwhile.
func (u *Upkeep) allow(plan *ring.Layout) func(decision.State) decision.State {
	return func(s decision.State) decision.State {
		if u.planner.Proposed != plan {
			return s
		}
		return s.WithPlan(plan.Name())
	}
}

// moveFrom returns the change by which the owners in the next layout may answer reads, unless a new datacentre copies from the old ones.
func (u *Upkeep) moveFrom(old, next *ring.Layout) func(decision.State) decision.State {
	move := u.moveTo(next)
	return func(s decision.State) decision.State {
		if !s.IsOpen(next.Name()) || u.topology.FillsDatacentre(old, &s) {
			return s
		}
		return move(s)
	}
}

// moveTo returns the change by which a layout's owners may answer reads, and its members
// vote. It also forgets lost nodes whose partitions others have taken over.
func (u *Upkeep) moveTo(l *ring.Layout) func(decision.State) decision.State {
	voters := u.roster.DisksOf(l)
	return func(s decision.State) decision.State {
		if s.HasMovedPast(l.Name()) {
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
func (u *Upkeep) votersAreMembers(l *ring.Layout) bool {
	voters := u.topology.Decisions.Voters
	i := 0
	for _, member := range l.Members() {
		rec, ok := u.roster.Record(member.ID)
		if !ok && u.roster.IsGone(member.ID, l) {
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
func (u *Upkeep) finished() (decision.Disk, bool) {
	if u.topology.Layouts.Phase != core.PhaseDone {
		return decision.Disk{}, false
	}
	for _, l := range u.topology.Decisions.Leaving {
		if rec, ok := u.roster.Record(l.Node); ok && rec.Instance != l.Instance {
			return l.Disk, true
		}
	}
	for _, p := range u.roster.Peers {
		rec := &p.Record
		if rec.HomeID != u.roster.Self.HomeID {
			continue
		}
		left := rec.State == core.Left && p.Health.Status == core.Dead
		spare := rec.State == core.Leaving && rec.Delivered && rec.Stopped && !u.topology.Decisions.IsLeaving(rec.Disk())
		if (left || spare) && !u.topology.Layouts.Live[0].Has(rec.ID) {
			return rec.Disk(), true
		}
	}
	return decision.Disk{}, false
}
