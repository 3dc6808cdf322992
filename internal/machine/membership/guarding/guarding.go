// Package guarding decides which disks vote on guarded keys, and with which one this node does.
//
// The first datacentre decides on each decision.Guard, and every node goes by the newest one that it has heard of. There is
// none until a request needs one, or until the other datacentres could do without the first one. From then on it follows
// the newest layouts of all datacentres and the disks of their members:
//
//  1. A guard gets the wanted group as its second one. A later wish replaces this group, or removes it again.
//  2. When the new owners have copied their partitions, the next guard has only the second group.
//
// A disk that has lost votes gets a new name (core.Member.Renewed), so that it counts as another disk and copies.
// A guard and a name are durable before the shards use them.
package guarding

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// takeoverGap is by how much the number grows when another datacentre has become the first. The removed one may have decided on
// guards that no other has heard of.
const takeoverGap = 16

// Guarding has the newest guard. Only its methods change the fields.
type Guarding struct {
	Newest, Published stored.Guard // Published is durable
	// Stored counts the changes of Newest, and Revision those that concern the view or the next guard.
	Stored, Revision uint64

	topology *topology.Topology
	roster   *roster.Roster
	disk     *diskage.Disk
	renewals uint64 // since the start
	inputs   revision.Seen
}

// New returns a Guarding with what a store has.
func New(s stored.Guard, t *topology.Topology, r *roster.Roster, d *diskage.Disk) *Guarding {
	return &Guarding{Newest: s, Published: s, topology: t, roster: r, disk: d}
}

// Reset forgets the guard, because this node has another cluster.
func (g *Guarding) Reset() {
	if g.Newest.Guard != nil {
		g.Newest.Guard, g.Published.Guard = nil, nil
		g.Stored++
	}
}

// Advance adopts a newer guard, and updates this node's record from the reports of its shards.
func (g *Guarding) Advance(reports []core.ShardReport) {
	t := g.topology
	if g.inputs.Update(t.Revision.Decisions, t.Revision.Others, g.roster.Revision.Records) {
		t.AnyDecisions(func(s *decision.State) bool {
			if s.Guard.NameOrZero().Compare(g.Newest.Guard.NameOrZero()) > 0 {
				g.Newest.Guard = s.Guard
				g.Stored++
			}
			return false
		})
		if g.Newest.Guard != nil {
			g.Revision++
		}
	}
	if g.Newest.Guard == nil {
		return
	}
	self := g.roster.Self
	if g.hasLostVotes(reports) {
		g.renewals++
		g.Newest.Renewed = max(1, self.Start+g.renewals)
		g.Stored++
		g.Revision++
	}
	self.Renewed = g.Published.Renewed
	self.Copied = 0
	self.Lag = core.Lag{}
	for i := range reports {
		self.Lag = self.Lag.Plus(reports[i].Guarded.Lag)
	}
	name := g.Newest.Guard.Name
	isCopying := func(r core.ShardReport) bool {
		return r.Guarded.Copied != name.Digest || r.Guarded.Disk != g.Acceptor()
	}
	if !slices.ContainsFunc(reports, isCopying) {
		self.Copied = name.Digest
	}
	g.roster.SetSelf(self)
}

// hasLostVotes reports whether this node must become another voter, which copies the guarded keys before it counts.
func (g *Guarding) hasLostVotes(reports []core.ShardReport) bool {
	// An old copy of a disk lacks votes that the node has cast, and so does a damaged disk. If it kept its vote, a
	// majority could miss a decided value and decide another one.
	if g.disk.Reverted && g.renewals == 0 {
		return true
	}
	own := cmp.Or(g.Newest.Renewed, g.roster.Self.Instance)
	return slices.ContainsFunc(reports, func(r core.ShardReport) bool { return r.Guarded.Damaged == own })
}

// Publish notes that Newest is durable.
func (g *Guarding) Publish() {
	g.Published = g.Newest
	g.Revision++
}

// Acceptor returns the disk with which this node votes, or 0 if it must not.
func (g *Guarding) Acceptor() uint64 {
	if g.Published.Guard == nil || !g.disk.MayVote || g.Newest.Renewed != g.Published.Renewed {
		return 0
	}

	// The node votes as the disk that it has, even if the guard names an earlier one. An empty disk in that one's place
	// could form a majority with an owner that has missed a decided value, and the value would be lost.
	return cmp.Or(g.Published.Renewed, g.roster.Self.Instance)
}

// Next returns the guard that must follow, or nil. needed is the lowest number that a request waits for.
func (g *Guarding) Next(needed uint64) *decision.Guard {
	now := g.Newest.Guard
	number := now.NameOrZero().Number + 1
	unused := now == nil && needed == 0 && !g.mustPrepare()
	if unused || !g.topology.IsFirstDatacentre() || g.topology.LacksDatacentre() {
		return nil
	}
	if now.NameOrZero() != g.topology.Decisions.Guard.NameOrZero() {
		number += takeoverGap
	}
	if now == nil && len(g.topology.Decisions.Line) > 0 {
		// The lost voters may have used guarded keys.
		number += decision.LossGap
	}
	urgent := needed > now.NameOrZero().Number
	if number = max(number, needed); number > decision.MaxGuardNumber {
		return nil
	}
	if now.IsChanging() && !slices.ContainsFunc(now.Copiers, g.isCopying) {
		return decision.NewGuard(number, false, now.Newest())
	}
	switch wanted := g.wanted(); {
	case wanted == nil, now != nil && wanted.Equal(now.Newest()) && !urgent:
		return nil
	case now == nil || wanted.Equal(now.Live[0]):
		return decision.NewGuard(number, false, wanted)
	default:
		return decision.NewGuard(number, false, now.Live[0], wanted)
	}
}

// mustPrepare reports whether the first guard is due before any request needs it.
func (g *Guarding) mustPrepare() bool {
	t := g.topology
	if len(t.Others) < 2 {
		// Two datacentres wait for a request. With a guard, each cut would fail the backups of clusters that never use
		// guarded keys.
		return false
	}

	// The other datacentres cannot decide on the first guard once this one is down. They would then grant no lock, even
	// if they have a majority of the owners.
	others := 0
	for _, dc := range t.OthersView() {
		others += dc.Layouts.Newest().OwnerCount()
	}
	return others > t.Published.Newest().OwnerCount()
}

// Change returns the change of the decisions by which a guard follows the newest one, unless another node was faster.
func (g *Guarding) Change(next *decision.Guard) func(decision.State) decision.State {
	known := g.Newest.Guard.NameOrZero()
	return func(s decision.State) decision.State {
		if s.Guard.NameOrZero().Compare(known) <= 0 {
			s.Guard = next
		}
		return s
	}
}

// isCopying reports whether a disk has yet to report that it has copied the guarded keys for the newest guard.
func (g *Guarding) isCopying(d decision.Disk) bool {
	rec, ok := g.roster.Record(d.Node)
	if !ok || rec.Acceptor() != d {
		return true
	}

	// The next group must not decide alone until then. A majority with a new owner that has not copied could miss a
	// decided value.
	return rec.Copied != g.Newest.Guard.Name.Digest
}

// wanted returns the group of the newest layouts, or nil if a member's record has not arrived yet.
func (g *Guarding) wanted() *decision.Group {
	t := g.topology
	layouts := []*ring.Layout{t.Published.Newest()}
	for _, dc := range t.OthersView() {
		layouts = append(layouts, dc.Layouts.Newest())
	}
	var disks []decision.Disk
	for _, l := range layouts {
		for _, member := range l.Members() {
			rec, ok := g.roster.Record(member.ID)
			switch {
			case !ok && !t.AnyDecisions(func(s *decision.State) bool { return s.HasRemoved(member.ID) }):
				return nil
			case ok && rec.Stamp.IsZero() && g.Newest.Guard != nil && g.Newest.Guard.Newest().DiskOf(rec.ID).Instance != 0:
				disks = append(disks, g.Newest.Guard.Newest().DiskOf(rec.ID)) // a stored record lacks Renewed
			case ok:
				disks = append(disks, rec.Acceptor())
			}
		}
	}
	slices.SortFunc(disks, func(a, b decision.Disk) int { return cmp.Compare(a.Node, b.Node) })
	return decision.NewGroup(layouts, slices.Compact(disks))
}
