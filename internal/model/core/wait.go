package core

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Wait is a member that the cluster waits for, and why.
type Wait struct {
	Node id.Node
	Why  string // a text that follows the node's name
}

// HasPartitions reports whether a node owns partitions in a live layout.
func (l LayoutState) HasPartitions(n id.Node) bool {
	return slices.ContainsFunc(l.Live, func(live *ring.Layout) bool { return live.Has(n) })
}
