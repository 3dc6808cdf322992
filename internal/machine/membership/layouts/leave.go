package layouts

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// WaitsForFilled reports whether the change from old to next must wait until the members of next are filled. This is so
// if a node leaves by choice, because its copies are still needed. The removal or replacement of a node does not wait.
func WaitsForFilled(old, next *ring.Layout, d *decision.State) bool {
	if slices.ContainsFunc(old.Members(), func(m ring.Member) bool { return d.IsGone(m.ID, old.Name()) }) || bug.On(bug.LeaveBesideUnfilled) {
		return false
	}
	return slices.ContainsFunc(d.Leaving, func(l decision.Leaving) bool { return l.Replacement == "" && old.Has(l.Node) && !next.Has(l.Node) })
}
