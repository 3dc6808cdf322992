package layouts

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// WaitsForFilled reports whether the change from old to next must wait until the members of next are filled. The removal
// or replacement of a node does not wait.
func WaitsForFilled(old, next *ring.Layout, d *decision.State) bool {
	isGone := func(m ring.Member) bool { return d.IsGone(m.ID, old.Name()) }
	if slices.ContainsFunc(old.Members(), isGone) {
		return false
	}

	// While a member is not filled, some writes already lack a copy. A node that leaves by choice may have the last one,
	// so it keeps its partitions until then.
	leavesByChoice := func(l decision.Leaving) bool { return l.Replacement == "" && old.Has(l.Node) && !next.Has(l.Node) }
	return slices.ContainsFunc(d.Leaving, leavesByChoice)
}
