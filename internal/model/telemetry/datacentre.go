package telemetry

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// DatacentreNamed returns the other datacentre with this name, or nil.
func (s *ClusterStatus) DatacentreNamed(datacentre string) *core.Datacentre {
	for i := range slices.Backward(s.OtherDatacentres) { // the removal of an earlier one may not be known yet
		if s.OtherDatacentres[i].Name() == datacentre {
			return &s.OtherDatacentres[i]
		}
	}
	return nil
}

// IsRemovedDatacentre reports whether any datacentre has removed the one with this ID.
func (s *ClusterStatus) IsRemovedDatacentre(datacentreID string) bool {
	return s.Decisions.HasRemovedDatacentre(datacentreID) || slices.ContainsFunc(s.OtherDatacentres, func(o core.Datacentre) bool { return o.Decisions.HasRemovedDatacentre(datacentreID) })
}

// HintTarget returns for whom hints are, as users see it: a node, or a whole datacentre. The space tells the two
// apart, because no node ID has one.
func (s *ClusterStatus) HintTarget(owner id.Node) string {
	for i := range s.OtherDatacentres {
		if s.OtherDatacentres[i].Owner == owner {
			return "datacentre " + s.OtherDatacentres[i].Name()
		}
	}
	return string(owner)
}

// DecisionsOf returns the decisions of this or another datacentre, or nil if the datacentre is not known.
func (s *ClusterStatus) DecisionsOf(datacentreID string) *decision.State {
	if self := s.Member(s.Self); self != nil && self.HomeID == datacentreID {
		return &s.Decisions
	}
	for i := range s.OtherDatacentres {
		if s.OtherDatacentres[i].ID == datacentreID {
			return &s.OtherDatacentres[i].Decisions
		}
	}
	return nil
}
