package telemetry

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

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
		if m := &s.Members[i]; m.Status != core.Dead && m.Lag != (core.Lag{}) {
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
	return s.HasDisk(d) && s.Member(d.Node).Status != core.Dead
}

func countDisks(g *decision.Group, p ring.Partition, counts func(decision.Disk) bool) (n int) {
	for _, d := range g.Owners(p) {
		if counts(d) {
			n++
		}
	}
	return n
}

// GuardedLostWithDatacentre counts the partitions whose guarded keys would keep too few disks without this node's datacentre.
func (s *ClusterStatus) GuardedLostWithDatacentre() (lost int) {
	if s.Guard == nil {
		return 0
	}
	homeID := s.Member(s.Self).HomeID
	stays := func(d decision.Disk) bool { return s.HasDisk(d) && s.Member(d.Node).HomeID != homeID }
	for p := range ring.Partition(s.Guard.Partitions()) {
		if slices.ContainsFunc(s.Guard.Live, func(g *decision.Group) bool { return countDisks(g, p, stays) < g.Sources(p) }) {
			lost++
		}
	}
	return lost
}

// GuardedKeysMove reports whether guarded keys are not yet with the owners of the newest layouts and with their present
// disks: new owners copy them, or the guard that names these owners is not decided.
func (s *ClusterStatus) GuardedKeysMove() bool {
	if s.Guard == nil || s.Layouts.Newest() == nil {
		return false
	}
	group := s.Guard.Newest()
	follows := func(l *ring.Layout) bool {
		return slices.ContainsFunc(group.Layouts, func(o *ring.Layout) bool { return o.Name() == l.Name() }) &&
			!slices.ContainsFunc(l.Members(), func(m ring.Member) bool { return s.Member(m.ID) != nil && !s.HasDisk(group.DiskOf(m.ID)) })
	}
	return s.Guard.IsChanging() || len(group.Layouts) != 1+len(s.OtherDatacentres) || !follows(s.Layouts.Newest()) ||
		slices.ContainsFunc(s.OtherDatacentres, func(dc core.Datacentre) bool { return !follows(dc.Layouts.Newest()) })
}

// ShownPhase returns the phase that operators see. It is not core.PhaseDone before guarded keys have moved too.
func (s *ClusterStatus) ShownPhase() core.Phase {
	if s.Layouts.Phase == core.PhaseDone && s.GuardedKeysMove() {
		return core.PhaseCopy
	}
	return s.Layouts.Phase
}
