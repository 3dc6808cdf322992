package topology

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// maxLead is how far a received layout number, incarnation or heartbeat may be above the
// highest known one. These numbers only grow, and at a thousand steps per second they need
// 34 years to grow by maxLead. A higher number is damaged, and would outrank all valid ones.
const maxLead = 1 << 40

// Topology has the layouts and decisions of all datacentres. Only its methods change the fields.
type Topology struct {
	HomeID    string           // ID of the datacentre whose layouts this node uses
	Layouts   core.LayoutState // the newest ones of this datacentre; empty: this node is in no cluster
	Published core.LayoutState // the newest durable ones; only these go to the shards and to peers
	Decisions decision.State   // of this datacentre
	Others    []Datacentre     // the other datacentres, sorted by ID
	MaxNumber uint64           // highest layout number that is known in this datacentre
	// ExpelledBy is a member that has removed this node by force, with others. It counts as dead.
	ExpelledBy id.Node
	Revision   Revisions

	otherLine map[id.Node]uint64 // the instances of the nodes that have shown another line of decisions since the start
	unheard   []string           // datacentres that existed when this node joined, and whose layouts it does not know yet
	counters  *telemetry.GossipCounters
}

// Revisions count the changes of a Topology.
type Revisions struct {
	Layouts      uint64
	Published    uint64 // the value of Layouts at the latest Publish
	Decisions    uint64
	Others       uint64 // any change of another datacentre
	OtherLayouts uint64 // only new layouts of another datacentre
	OtherLine    uint64 // which nodes follow another line of decisions
}

// New returns the topology that a store has. Without layouts the node is in no cluster.
func New(own Datacentre, others []Datacentre, counters *telemetry.GossipCounters) *Topology {
	t := &Topology{Others: others, otherLine: make(map[id.Node]uint64), counters: counters}
	if len(own.Layouts.Live) > 0 {
		t.Start(own)
		t.Publish()
	}
	return t
}

// Start replaces this node's home with an ID, layouts and decisions.
func (t *Topology) Start(own Datacentre) {
	t.HomeID, t.Decisions, t.MaxNumber = own.ID, own.Decisions, 0
	t.Revision.Decisions++
	t.SetLayouts(own.Layouts)
}

// Join replaces all datacentres with those in a seed's answer.
func (t *Topology) Join(state *core.GossipState) {
	t.forgetOthers()
	t.Start(Datacentre{state.DatacentreID, state.Layouts, state.Decisions})
	t.noteDatacentres(state)
}

// Leave forgets all datacentres, because this node is in no cluster any more.
func (t *Topology) Leave() {
	t.forgetOthers()
	t.HomeID, t.Layouts, t.Published, t.Decisions = "", core.LayoutState{}, core.LayoutState{}, decision.State{}
	t.Revision.Layouts++
	t.Revision.Decisions++
}

func (t *Topology) forgetOthers() {
	if len(t.Others) > 0 {
		t.Revision.Others++
	}
	t.Others, t.unheard = nil, nil
}

// SetLayouts replaces the layouts. They are published when they are durable.
func (t *Topology) SetLayouts(l core.LayoutState) {
	t.Layouts = l
	t.Revision.Layouts++
	t.NoteLayoutNumber(l.Stamp())
}

// AdoptLayouts adopts the layouts of a member's message if they are newer and valid.
func (t *Topology) AdoptLayouts(l core.LayoutState) {
	if !t.Layouts.Stamp().Older(l.Stamp()) {
		return
	}
	if CheckLayouts(l) != nil || !t.PlausibleStamp(l.Stamp()) || l.Live[0].Partitions() != t.Layouts.Live[0].Partitions() {
		t.counters.Invalid++
		return
	}
	t.SetLayouts(l)
}

// Publish notes that the newest layouts are durable.
func (t *Topology) Publish() { t.Published, t.Revision.Published = t.Layouts, t.Revision.Layouts }

// IsDurable reports whether there are layouts, and the newest ones are published.
func (t *Topology) IsDurable() bool {
	return t.Revision.Published == t.Revision.Layouts && len(t.Layouts.Live) > 0
}

// CheckLayouts returns an error if the layouts and their phase do not fit together.
func CheckLayouts(l core.LayoutState) error {
	switch {
	case len(l.Live) == 1 && l.Phase == core.PhaseDone:
		return nil
	case len(l.Live) == 2 && (l.Phase == core.PhaseCopy || l.Phase == core.PhaseMoved):
	default:
		return fmt.Errorf("%d live layouts in phase %v; stable needs 1, copying and moved need 2", len(l.Live), l.Phase)
	}
	older, newer := l.Live[0], l.Live[1]
	if newer.Parent() != older.Name() || newer.Name().Number <= older.Name().Number {
		return fmt.Errorf("layout %v does not follow %v", newer.Name(), older.Name())
	}
	if newer.Partitions() != older.Partitions() {
		return fmt.Errorf("layout %v has %d partitions, but %v has %d", newer.Name(), newer.Partitions(), older.Name(), older.Partitions())
	}
	return nil
}

// TooFarAhead reports whether a number is more than maxLead above the known one.
func TooFarAhead(number, known uint64) bool { return number > known && number-known > maxLead }

// PlausibleStamp reports whether the layout number of a stamp may be valid.
func (t *Topology) PlausibleStamp(s core.Stamp) bool {
	return !TooFarAhead(s.Layout.Number, t.Layouts.Stamp().Layout.Number)
}

// NoteLayoutNumber remembers the highest layout number, so that this node plans with a
// higher one.
func (t *Topology) NoteLayoutNumber(s core.Stamp) { t.MaxNumber = max(t.MaxNumber, s.Layout.Number) }

// Forming reports whether this node's cluster waits for its first members. Until then only the
// founder's disk votes, and no layout may answer reads.
func (t *Topology) Forming() bool {
	first, d := t.Layouts.Newest(), &t.Decisions
	return first != nil && first.Name().Number == 1 && len(first.Members()) > 1 && d.Moved == (ring.Name{}) && len(d.Voters) == 1
}

// Founder returns the disk that has formed this node's cluster, while the cluster is forming.
func (t *Topology) Founder() decision.Disk { return t.Decisions.Voters[0] }

// Learn takes newer decisions of this node's datacentre.
func (t *Topology) Learn(s *decision.State) {
	t.Decisions = *s
	t.Revision.Decisions++
	t.dropRemovedDatacentres()
}

// Agreed returns the oldest format that a member may read.
func (t *Topology) Agreed() core.Format { return max(t.DecidedFormat(), core.FormatOldest) }

// DecidedFormat returns the newest format that a datacentre has decided on. On the disks of older releases it is below core.FormatOldest.
func (t *Topology) DecidedFormat() core.Format {
	f := core.Format(t.Decisions.Format)
	for i := range t.Others {
		f = max(f, core.Format(t.Others[i].Decisions.Format))
	}
	return f
}

// Database0 returns the newest decision of all datacentres on Redis database 0.
func (t *Topology) Database0() decision.Database0 {
	newest := t.Decisions.Database0
	for i := range t.Others {
		newest = newest.Newer(t.Others[i].Decisions.Database0)
	}
	return newest
}

// AnyDecisions reports whether something holds for the decisions of this datacentre or of another one.
func (t *Topology) AnyDecisions(holds func(*decision.State) bool) bool {
	found := holds(&t.Decisions)
	for i := 0; i < len(t.Others) && !found; i++ {
		found = holds(&t.Others[i].Decisions)
	}
	return found
}

// Removes reports whether decisions have removed a member's disk, alone or with its datacentre.
func Removes(s *decision.State, rec *core.Member) bool {
	if _, removed := s.FindRemoved(rec.Disk()); removed {
		return true
	}

	// The removal of a datacentre cannot name all its disks: one may have joined while the link was cut. That disk could
	// otherwise return, and bring back values whose tombstones are gone.
	return s.HasRemovedDatacentre(rec.HomeID)
}

// IsRemoved reports whether a member's disk was removed from the cluster.
func (t *Topology) IsRemoved(rec *core.Member) bool {
	// Tombstones are removed without asking such a disk. If members accepted its messages or records, however new, it
	// could return and bring deleted keys back.
	return t.AnyDecisions(func(s *decision.State) bool { return Removes(s, rec) })
}

// NewlyRemoved returns the nodes of the disks that s has removed, and the known decisions have not.
func (t *Topology) NewlyRemoved(s *decision.State) (nodes []id.Node) {
	for _, r := range s.Removed {
		if !t.AnyDecisions(func(known *decision.State) bool { _, ok := known.FindRemoved(r.Disk); return ok }) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// MayHaveMissedRemoval reports whether the sender of a message lacks decisions of a datacentre that has removed a disk of node n.
func (t *Topology) MayHaveMissedRemoval(sender *core.Member, state *core.GossipState, n id.Node) bool {
	missed := func(datacentreID string, s *decision.State) bool {
		decided := state.Decided
		if datacentreID != sender.HomeID {
			_, decided = VersionOf(state.Datacentres, datacentreID)
		}
		return decided < s.Number && s.HasRemoved(n)
	}
	return missed(t.HomeID, &t.Decisions) || slices.ContainsFunc(t.Others, func(s Datacentre) bool { return missed(s.ID, &s.Decisions) })
}

// RemovalOf returns the decisions that have removed a member, and their datacentre.
func (t *Topology) RemovalOf(rec *core.Member) (name string, d decision.State) {
	for i := range t.Others {
		if s := &t.Others[i]; Removes(&s.Decisions, rec) {
			return s.ID, s.Decisions
		}
	}
	return t.HomeID, t.Decisions
}

// RemoverOfSource returns a datacentre that has removed one of a disk's sources before the cluster knew the disk.
func (t *Topology) RemoverOfSource(d decision.Disk, sources []uint64) (Datacentre, bool) {
	if len(sources) == 0 || t.AnyDecisions(func(s *decision.State) bool { return s.Names(d) }) {
		return Datacentre{}, false
	}
	for _, dc := range append([]Datacentre{{ID: t.HomeID, Decisions: t.Decisions}}, t.Others...) {
		if _, found := dc.Decisions.FindRemovedSource(d, sources); found {
			return dc, true
		}
	}
	return Datacentre{}, false
}

// ObeyRemoval returns an error if decisions have removed this node's disk, alone or with its datacentre. If they did so by
// force, this node goes on with those that were removed with it.
func (t *Topology) ObeyRemoval(self *core.Member, from id.Node, s *decision.State) (expelled bool, err error) {
	if !Removes(s, self) {
		return false, nil
	}

	// The members refuse all messages of a removed disk, so a node that went on with it could never return. After
	// core.ErrRemoved it sets its data aside, and joins as an empty node.
	r, _ := s.FindRemoved(self.Disk())
	dc, whole := s.FindRemovedDatacentre(t.HomeID)
	switch {
	case r.Forced:
		t.ExpelledBy = from
		return true, nil
	case whole:
		return false, fmt.Errorf("%w: it belongs to a layout that no longer exists, because datacentre %s was removed; its data is an old copy", core.ErrRemoved, dc.Name)
	}
	return false, core.ErrRemoved
}

// RemovedInstances returns the disks that the decisions of any datacentre have removed, and those of another line, sorted.
func (t *Topology) RemovedInstances() []uint64 {
	all := slices.Collect(maps.Values(t.otherLine))
	for _, s := range append([]Datacentre{{Decisions: t.Decisions}}, t.Others...) {
		for _, r := range s.Decisions.Removed {
			all = append(all, r.Instance)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// RefusesSender reports whether the disk of a message's sender was removed. If its decisions s
// remove this node too, two datacentres have removed each other.
func (t *Topology) RefusesSender(self, sender *core.Member, s *decision.State) bool {
	removed := t.IsRemoved(sender)
	if removed && Removes(s, self) {
		t.ExpelledBy = sender.ID
	}
	return removed
}
