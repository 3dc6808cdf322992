package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// judgeOldDisk decides whether this node may keep its latest writes, if a member's message has exposed its disk as old.
// It returns the error with which the node stops. Other errors pass unchanged.
func (m *Machine) judgeOldDisk(failure error, e *core.Envelope, sender *core.Member, state *core.GossipState) error {
	mayHaveWrites := errors.Is(failure, core.ErrOldDisk) && !errors.Is(failure, core.ErrReverted) && m.disk.Serving
	if !mayHaveWrites {
		return failure
	}
	t := m.topology
	known := append(slices.Clone(state.Datacentres), core.DatacentreVersion{ID: sender.HomeID, Stamp: e.Stamp, Decided: state.Decided})
	stampAtSender, _ := topology.VersionOf(known, t.HomeID)
	switch {
	case t.Layouts.Stamp() == m.firstStamp && !m.firstStamp.Older(stampAtSender):
		// The layout is unchanged. The node has written as a holder, and removal rounds ask all holders, so its writes
		// are safe.
		return failure
	case t.AnyDecisions(func(s *decision.State) bool { return s.Fallbacks.EverLimited }):
		// Removal rounds may have left this node out. Its writes may be deleted and their tombstones gone, so keeping
		// them would bring deleted keys back. That it is a holder in the newest layout is not enough, because there may
		// have been other layouts in between.
		return fmt.Errorf("%w; %w", failure, core.ErrFormerHolder)
	case slices.ContainsFunc(known, m.lacksDecisions):
		return nil // the member has not confirmed the disk; its next answer has the decisions, and exposes the disk again
	}
	return failure
}

// lacksDecisions reports whether another node knows newer decisions of a datacentre.
func (m *Machine) lacksDecisions(v core.DatacentreVersion) bool {
	t := m.topology
	if v.ID == t.HomeID {
		return v.Decided > t.Decisions.Number
	}
	_, decided := topology.VersionOf(t.Versions(), v.ID)
	return v.Decided > decided && !t.IsRemovedDatacentre(v.ID)
}
