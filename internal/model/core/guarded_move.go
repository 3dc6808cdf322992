package core

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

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
		slices.ContainsFunc(s.OtherDatacentres, func(dc Datacentre) bool { return !follows(dc.Layouts.Newest()) })
}

// ShownPhase returns the phase that operators see. It is not PhaseDone before guarded keys have moved too.
func (s *ClusterStatus) ShownPhase() Phase {
	if s.Layouts.Phase == PhaseDone && s.GuardedKeysMove() {
		return PhaseCopy
	}
	return s.Layouts.Phase
}
