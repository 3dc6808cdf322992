package dynamo

import (
	"context"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// LayoutProgress says how far a layout change is.
type LayoutProgress struct {
	Version uint64 // of the newest layout
	// Phase is "copying" while new owners copy their partitions or guarded keys, "moved" while the last nodes
	// begin to use the new layout, and "stable" otherwise.
	Phase    string
	WaitsFor []LayoutWait // the nodes that the change waits for, and those that refill
}

// LayoutWait is a node that a layout change waits for.
type LayoutWait struct {
	Node string
	Why  string // a text that follows the node's name
}

// AwaitLayout waits until all changes of the cluster are complete, as far as this node knows: the
// layout has the nodes and replicas that were asked for, all partitions are copied in all datacentres,
// guarded keys have moved, empty disks are refilled, and nodes that leave have delivered everything, so that
// they can be stopped.
// Call it on the node that made the change or has the empty disk, because the others learn of it a little
// later.
//
// It calls progress, which may be nil, at the beginning and when something has changed. If ctx ends
// before, the error says what is missing.
func (n *Node) AwaitLayout(ctx context.Context, progress func(LayoutProgress)) error {
	var last LayoutProgress
	return n.await(ctx, "await layout", func(st core.ClusterStatus) string {
		p := progressOf(&st)
		if progress != nil && (p.Version != last.Version || p.Phase != last.Phase || !slices.Equal(p.WaitsFor, last.WaitsFor)) {
			progress(p)
		}
		last = p
		switch {
		case len(p.WaitsFor) > 1:
			return "waiting for " + p.WaitsFor[0].Node + ": " + p.WaitsFor[0].Why + ", and for others"
		case len(p.WaitsFor) == 1:
			return "waiting for " + p.WaitsFor[0].Node + ": " + p.WaitsFor[0].Why
		case st.ShownPhase() != core.PhaseDone:
			return "the phase of the layout is " + p.Phase
		}
		return unstableDatacentre(&st)
	})
}

// unstableDatacentre names a datacentre whose own copies are not complete, or returns "".
func unstableDatacentre(st *core.ClusterStatus) string {
	if st.Decisions.Home == "" {
		return ""
	}
	for _, d := range nodestatus.DatacentresOf(st) {
		if d.Phase != core.PhaseDone.String() {
			return "the phase of datacentre " + d.Name + " is " + d.Phase
		}
	}
	return ""
}

func progressOf(st *core.ClusterStatus) LayoutProgress {
	p := LayoutProgress{Phase: st.ShownPhase().String()}
	if newest := st.Layouts.Newest(); newest != nil {
		p.Version = newest.Name().Number
	}
	for _, w := range operator.Waits(st) {
		p.WaitsFor = append(p.WaitsFor, LayoutWait{string(w.Node), w.Why})
	}
	for i := range st.Members {
		if m := &st.Members[i]; m.Fill.IsFilling() {
			p.WaitsFor = append(p.WaitsFor, LayoutWait{string(m.ID), "it " + nodestatus.RefillOf(m).Doing()})
		}
	}
	return p
}
