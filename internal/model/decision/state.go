package decision

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// MaxRemoved is the number of removed disks that are remembered. If there are more, the
// oldest is forgotten. Its disk stamp still shows that such a disk is old.
const MaxRemoved = 1024

// State is the sum of all decisions. It is immutable, and so are its slices. The zero State
// means that nothing was decided yet, as on a disk of release 0.1.
type State struct {
	Number  uint64    // number of decisions so far
	Line    Line      // from which decisions these descend
	Voters  []Disk    // who votes on the next decision, sorted by node
	Leaving []Leaving // nodes that must not own partitions, sorted by node
	Removed []Removal // disks whose messages are refused, the oldest first
	// Replicas is N of the next layouts, with their R and W. 0: those of the current layout.
	Replicas int
	Quorums  ring.Quorums
	// Fallbacks is the limit of fallbacks in the next layouts.
	Fallbacks Fallbacks
	// Moved is the newest layout whose owners may answer reads. Until it is decided, the
	// change to a layout can be cancelled. Reads never move to a layout whose name is Cancelled
	// or lower: an operator has cancelled it, or a later plan has replaced it. Both only grow.
	Moved, Cancelled ring.Name
	Stop             Stop
	// Format is the oldest core.Format that a member may read. Nodes with older programs are
	// refused. 0: any. It only grows.
	Format uint32
	// Home is the name of this datacentre, if the cluster is divided; empty: it is not.
	Home string
	// Drain is the number of the decision since which this datacentre refuses clients, to leave the cluster; 0: it stays.
	Drain uint64
	// Datacentres are the datacentres that this one has divided off or will, sorted by name.
	Datacentres []Datacentre
	// RemovedDatacentres are the datacentres that were removed whole, the oldest first. All disks of their members are removed with
	// them, also those that no other datacentre knows.
	RemovedDatacentres []RemovedDatacentre
	// Guard says who votes on guarded keys; nil: there were none yet. Only the first datacentre decides on it.
	Guard *Guard
	// Database0 is the meaning of Redis database 0.
	Database0 Database0
}

// Fallbacks is the limit of the fallbacks of each partition.
type Fallbacks struct {
	Limit int // or ring.AllFallbacks
	// EverLimited is set with the first limit, and stays. Since then, tombstones may have been removed without asking all members.
	EverLimited bool
}

// WithLimit returns the setting with another limit.
func (f Fallbacks) WithLimit(limit int) Fallbacks {
	return Fallbacks{Limit: limit, EverLimited: f.EverLimited || limit != ring.AllFallbacks}
}

// RemovedDatacentre is a datacentre that no longer belongs to the cluster.
type RemovedDatacentre struct{ ID, Name string }

// Datacentre has its own copies of each key. Its members have their own layouts and decisions.
type Datacentre struct {
	Name     string
	Replicas int
	Quorums  ring.Quorums
	// Founders are its first members, sorted by node. Layout is the layout of the home datacentre from which theirs
	// follows. Both are empty until the datacentre has enough nodes.
	Founders []Disk
	Layout   ring.Name
}

// Disk is a data directory of a node. A node with a new directory has a new instance.
type Disk struct {
	Node     id.Node
	Instance uint64
}

// Leaving is a node that leaves the cluster.
type Leaving struct {
	Disk
	Replacement id.Node // takes over the partitions; empty: all other nodes do
}

// Removal is a disk that no longer belongs to the cluster.
type Removal struct {
	Disk
	// Forced means that fewer than half of the voters have agreed. The node may still run, with
	// others, as another cluster.
	Forced bool
	// Until is the number of the first layout without the disk, or 0 while there is none. The
	// node may be a member of later ones, with another disk.
	Until uint64
}

// Stop says which node may stop now. Until it has returned, no other node may.
type Stop struct {
	Node  id.Node // empty: none
	Start uint64  // the process that may stop
	Until int64   // in nanoseconds since the Unix epoch; after that the node must ask again
}

// ID returns the ID of a founded datacentre. Each has another one, also if the same datacentre is added again after
// its removal. The first datacentre is older than all others, and its ID is empty. A datacentre that founds another one has the
// ID that sorts first.
func (dc *Datacentre) ID() string {
	// The name is not enough. If a removed datacentre were added again with the same ID, its new nodes would count as
	// removed too.
	return fmt.Sprintf("%016x%016x", dc.Layout.Number, xxhash.Sum64(appendDatacentre(nil, *dc)))
}

func (dc *Datacentre) equal(o *Datacentre) bool {
	return dc.Name == o.Name && dc.Replicas == o.Replicas && dc.Quorums == o.Quorums && dc.Layout == o.Layout &&
		slices.Equal(dc.Founders, o.Founders)
}

// DatacentreNamed returns the datacentre with this name.
func (s *State) DatacentreNamed(datacentre string) (Datacentre, bool) {
	i, ok := slices.BinarySearchFunc(s.Datacentres, datacentre, func(s Datacentre, name string) int { return cmp.Compare(s.Name, name) })
	if !ok {
		return Datacentre{}, false
	}
	return s.Datacentres[i], true
}

// WithoutDatacentre returns the state without the datacentre with this name.
func (s State) WithoutDatacentre(datacentre string) State {
	s.Datacentres = slices.DeleteFunc(slices.Clone(s.Datacentres), func(o Datacentre) bool { return o.Name == datacentre })
	if len(s.Datacentres) == 0 {
		s.Datacentres = nil
	}
	return s
}

// WithDatacentre returns the state with a datacentre. An earlier entry with its name is replaced.
func (s State) WithDatacentre(dc Datacentre) State {
	s = s.WithoutDatacentre(dc.Name)
	i, _ := slices.BinarySearchFunc(s.Datacentres, dc.Name, func(s Datacentre, name string) int { return cmp.Compare(s.Name, name) })
	s.Datacentres = slices.Insert(s.Datacentres, i, dc)
	return s
}

// FindRemovedDatacentre returns a datacentre that was removed whole.
func (s *State) FindRemovedDatacentre(datacentreID string) (RemovedDatacentre, bool) {
	i := slices.IndexFunc(s.RemovedDatacentres, func(r RemovedDatacentre) bool { return r.ID == datacentreID })
	if i < 0 {
		return RemovedDatacentre{}, false
	}
	return s.RemovedDatacentres[i], true
}

// HasRemovedDatacentre reports whether a datacentre was removed whole.
func (s *State) HasRemovedDatacentre(datacentreID string) bool {
	_, removed := s.FindRemovedDatacentre(datacentreID)
	return removed
}

// WithRemovedDatacentre returns the state in which a datacentre is removed whole.
func (s State) WithRemovedDatacentre(r RemovedDatacentre) State {
	if s.HasRemovedDatacentre(r.ID) {
		return s
	}
	first := max(0, len(s.RemovedDatacentres)+1-MaxDatacentres)
	s.RemovedDatacentres = append(slices.Clone(s.RemovedDatacentres[first:]), r)
	return s
}

// WithRemovalsOf returns the state in which all is removed that other decisions have removed.
func (s State) WithRemovalsOf(o *State) State {
	for _, r := range o.Removed {
		s = s.WithRemoved(r)
	}
	for _, r := range o.RemovedDatacentres {
		s = s.WithRemovedDatacentre(r)
	}
	return s
}

// WithPlan returns the state in which nodes may use a planned layout, and all plans with lower names are cancelled.
// It needs no field of its own, so releases that plan without a decision keep it too.
func (s State) WithPlan(plan ring.Name) State {
	s.Cancelled = previous(plan)
	return s
}

// AllowsPlan reports whether a layout is the latest plan that was decided.
func (s *State) AllowsPlan(plan ring.Name) bool { return s.Cancelled == previous(plan) }

// HasReplaced reports whether a later plan was decided.
func (s *State) HasReplaced(plan ring.Name) bool { return plan.Compare(s.Cancelled) < 0 }

// HasMovedPast reports whether reads have moved to a later layout.
func (s *State) HasMovedPast(layout ring.Name) bool { return layout.Compare(s.Moved) < 0 }

// IsOpen reports whether reads may still move to a planned layout.
func (s *State) IsOpen(plan ring.Name) bool {
	isCancelled := s.Cancelled.Compare(plan) >= 0
	if isCancelled {
		// The voters may have allowed a later plan, which starts from the old owners. If reads moved to this layout and
		// the later plan then won, reads would return to the old owners, and miss the writes in between.
		return false
	}
	return s.Moved.Compare(plan) < 0
}

// previous returns the highest name below n.
func previous(n ring.Name) ring.Name {
	if n.Digest == 0 {
		n.Number--
	}
	n.Digest--
	return n
}

// compareNodes orders disks by their nodes.
func compareNodes(a, b Disk) int { return cmp.Compare(a.Node, b.Node) }

// FindLeaving returns the entry of a node that leaves.
func (s *State) FindLeaving(n id.Node) (Leaving, bool) {
	i, ok := slices.BinarySearchFunc(s.Leaving, n, func(l Leaving, n id.Node) int { return cmp.Compare(l.Node, n) })
	if !ok {
		return Leaving{}, false
	}
	return s.Leaving[i], true
}

// IsLeaving reports whether a disk's node leaves.
func (s *State) IsLeaving(d Disk) bool {
	l, ok := s.FindLeaving(d.Node)
	return ok && l.Disk == d
}

// FindRemoved returns the entry of a removed disk.
func (s *State) FindRemoved(d Disk) (Removal, bool) {
	i := slices.IndexFunc(s.Removed, func(r Removal) bool { return r.Disk == d })
	if i < 0 {
		return Removal{}, false
	}
	return s.Removed[i], true
}

// Names reports whether a disk votes or leaves, so that the cluster knows it.
func (s *State) Names(d Disk) bool { return s.IsVoter(d) || s.IsLeaving(d) }

// FindRemovedSource returns the removal of one of a disk's sources, if the cluster may have removed tombstones without asking either disk.
func (s *State) FindRemovedSource(d Disk, sources []uint64) (Removal, bool) {
	// No tombstone is removed until a layout has taken over the partitions of the removed disk. The same decision makes the disks
	// of that layout voters.
	i := slices.IndexFunc(s.Removed, func(r Removal) bool { return r.Until != 0 && slices.Contains(sources, r.Instance) })
	if i < 0 || s.Names(d) {
		return Removal{}, false
	}
	return s.Removed[i], true
}

// IsGone reports whether the member of a layout was removed. It may have returned since.
func (s *State) IsGone(n id.Node, layout ring.Name) bool {
	return slices.ContainsFunc(s.Removed, func(r Removal) bool {
		return r.Node == n && (r.Until == 0 || layout.Number < r.Until)
	})
}

// HasRemoved reports whether a disk of this node was removed.
func (s *State) HasRemoved(n id.Node) bool {
	return slices.ContainsFunc(s.Removed, func(r Removal) bool { return r.Node == n })
}

// WithLeaving returns the state in which a node leaves. An earlier entry of the node is
// replaced.
func (s State) WithLeaving(l Leaving) State {
	s = s.WithoutLeaving(l.Node)
	i, _ := slices.BinarySearchFunc(s.Leaving, l.Node, func(l Leaving, n id.Node) int { return cmp.Compare(l.Node, n) })
	s.Leaving = slices.Insert(slices.Clone(s.Leaving), i, l)
	return s
}

// WithoutLeaving returns the state in which a node no longer leaves.
func (s State) WithoutLeaving(n id.Node) State {
	if _, ok := s.FindLeaving(n); ok {
		s.Leaving = slices.DeleteFunc(slices.Clone(s.Leaving), func(l Leaving) bool { return l.Node == n })
	}
	return s
}

// WithRemoved returns the state in which a disk is removed, and is no voter any more.
func (s State) WithRemoved(r Removal) State {
	if _, ok := s.FindRemoved(r.Disk); ok {
		return s
	}
	first := max(0, len(s.Removed)+1-MaxRemoved)
	s.Removed = append(slices.Clone(s.Removed[first:]), r)
	s.Voters = slices.DeleteFunc(slices.Clone(s.Voters), func(d Disk) bool { return d == r.Disk })
	return s
}

// HasTakenOver reports whether all removed disks without partitions in a layout are known as such.
func (s *State) HasTakenOver(l *ring.Layout) bool {
	return !slices.ContainsFunc(s.Removed, func(r Removal) bool { return r.Until == 0 && !l.Has(r.Node) })
}

// WithTakenOver returns the state in which a layout has taken over the partitions of the removed
// disks that it does not have.
func (s State) WithTakenOver(l *ring.Layout) State {
	if s.HasTakenOver(l) {
		return s
	}
	s.Removed = slices.Clone(s.Removed)
	for i, r := range s.Removed {
		if r.Until == 0 && !l.Has(r.Node) {
			s.Removed[i].Until = l.Name().Number
		}
	}
	return s
}

// WithVoters returns the state with other voters. It sorts the slice and keeps it.
func (s State) WithVoters(voters []Disk) State {
	slices.SortFunc(voters, compareNodes)
	s.Voters = voters
	return s
}

// WithoutVoter returns the state in which a node votes with none of its disks.
func (s State) WithoutVoter(n id.Node) State {
	s.Voters = slices.DeleteFunc(slices.Clone(s.Voters), func(d Disk) bool { return d.Node == n })
	return s
}

// IsVoter reports whether a disk votes on the next decision.
func (s *State) IsVoter(d Disk) bool {
	i, found := slices.BinarySearchFunc(s.Voters, d, compareNodes)
	return found && s.Voters[i] == d
}

// WithNewDisk returns the state in which a node votes with this disk, if it has voted with another one.
func (s State) WithNewDisk(d Disk) State {
	if i, found := slices.BinarySearchFunc(s.Voters, d, compareNodes); found {
		s.Voters = slices.Clone(s.Voters)
		s.Voters[i] = d
	}
	return s
}

// Equal reports whether both states are the same.
func (s *State) Equal(o *State) bool {
	return s.Number == o.Number && slices.Equal(s.Line, o.Line) && s.Replicas == o.Replicas && s.Quorums == o.Quorums && s.Fallbacks == o.Fallbacks &&
		s.Moved == o.Moved && s.Cancelled == o.Cancelled && s.Stop == o.Stop && s.Format == o.Format && s.Home == o.Home && s.Drain == o.Drain &&
		slices.EqualFunc(s.Datacentres, o.Datacentres, func(a, b Datacentre) bool { return a.equal(&b) }) &&
		slices.Equal(s.RemovedDatacentres, o.RemovedDatacentres) && s.Database0 == o.Database0 && s.Guard.NameOrZero() == o.Guard.NameOrZero() &&
		slices.Equal(s.Voters, o.Voters) && slices.Equal(s.Leaving, o.Leaving) && slices.Equal(s.Removed, o.Removed)
}
