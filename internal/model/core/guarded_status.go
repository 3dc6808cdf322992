package core

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Acceptor returns the disk with which a member votes on guarded keys.
func (m *Member) Acceptor() decision.Disk {
	return decision.Disk{Node: m.ID, Instance: cmp.Or(m.Renewed, m.Instance)}
}

// GuardedReport is what a shard tells Control about guarded keys.
type GuardedReport struct {
	// Copied is the digest of the guard whose partitions the shard has all copied, and Disk the disk that has them.
	Copied, Disk uint64
	// Needs is the lowest number of a guard for which a request waits; 0: none waits.
	Needs uint64
	// Damaged is a disk that has lost a record, and so must not vote any more; 0: none.
	Damaged uint64
	Lag     Lag
}

// Lag says which guarded keys an owner has missed.
type Lag struct {
	Keys      uint64 // of which other owners have a newer value
	Comparing bool   // it was away, and has not compared all its keys since
}

// Plus returns the sum of l and o.
func (l Lag) Plus(o Lag) Lag {
	return Lag{Keys: l.Keys + o.Keys, Comparing: l.Comparing || o.Comparing}
}

// GuardedCounters count the work for guarded keys.
type GuardedCounters struct {
	Rounds    uint64 // rounds that have ended with a result, reads included
	Conflicts uint64 // tries that have lost against a higher ballot
	Short     uint64 // rounds that have decided with one question
	FellBack  uint64 // short rounds that have failed, and were repeated with two questions
	Forwarded uint64 // requests that this node has passed to another one
	Repeated  uint64 // times that it has asked a further node, because one has not answered
	Copied    uint64 // keys that it has copied as a new owner
	Erased    uint64 // records of keys that do not exist, which it has removed
}

// Plus returns the sum of c and o.
func (c GuardedCounters) Plus(o GuardedCounters) GuardedCounters {
	return GuardedCounters{
		Rounds: c.Rounds + o.Rounds, Conflicts: c.Conflicts + o.Conflicts, Forwarded: c.Forwarded + o.Forwarded,
		Repeated: c.Repeated + o.Repeated, Copied: c.Copied + o.Copied, Erased: c.Erased + o.Erased,
		Short: c.Short + o.Short, FellBack: c.FellBack + o.FellBack,
	}
}

// GuardedStatus says how guarded keys are doing, as one node sees it. It is zero until the cluster has had one.
type GuardedStatus struct {
	Partitions int
	// Unavailable counts the partitions in which this node reaches no majority, so that it refuses their guarded keys.
	Unavailable int
	// Lost counts those of them that have lost too many disks to copy from. They stay unavailable until an operator accepts
	// the loss.
	Lost     int
	Changing bool      // new owners copy guarded keys
	Copying  []id.Node // those that have not finished
	// Lacking counts the copies that live owners have missed, and Behind has these owners, and those that do not know yet.
	Lacking uint64
	Behind  []id.Node
}

// Guarded returns the state of guarded keys.
func (s *ClusterStatus) Guarded() (g GuardedStatus) {
	if s.Guard == nil {
		return g
	}
	g.Partitions, g.Changing = s.Guard.Partitions(), s.Guard.IsChanging()
	for p := range ring.Partition(g.Partitions) {
		if slices.ContainsFunc(s.Guard.Live, func(group *decision.Group) bool { return countDisks(group, p, s.canVote) < group.Majority(p) }) {
			g.Unavailable++
		}
		if old := s.Guard.Live[0]; countDisks(old, p, s.HasDisk) < old.Sources(p) {
			g.Lost++
		}
	}
	for _, d := range s.Guard.Copiers {
		if m := s.Member(d.Node); m == nil || m.Copied != s.Guard.Name.Digest {
			g.Copying = append(g.Copying, d.Node)
		}
	}
	for i := range s.Members {
		if m := &s.Members[i]; m.Status != Dead && m.Lag != (Lag{}) {
			g.Lacking, g.Behind = g.Lacking+m.Lag.Keys, append(g.Behind, m.ID)
		}
	}
	return g
}

// HasDisk reports whether a disk of a guard may still exist: its node is a member, and is not known to have another one.
func (s *ClusterStatus) HasDisk(d decision.Disk) bool {
	m := s.Member(d.Node)
	return m != nil && d.Instance != 0 && (m.Acceptor() == d || m.Stamp.IsZero()) // a record from this node's disk lacks both
}

func (s *ClusterStatus) canVote(d decision.Disk) bool {
	return s.HasDisk(d) && s.Member(d.Node).Status != Dead
}

func countDisks(g *decision.Group, p ring.Partition, counts func(decision.Disk) bool) (n int) {
	for _, d := range g.Owners(p) {
		if counts(d) {
			n++
		}
	}
	return n
}
