package clientop

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// HintItem is a key with a hint or markers.
type HintItem struct {
	Key    kvstore.Key
	Owners []HintOwner
	// Set is what an owner must durably store before it can be removed from the item: the
	// siblings of the hint and, if the owner has a marker, this node's replica. It is empty if
	// nothing is left to deliver.
	Set version.Siblings
}

// HasMissed reports whether an owner has missed a write of the key, and no other node keeps it for
// this owner, as far as this node knows.
func (i *HintItem) HasMissed(n id.Node) bool {
	return slices.ContainsFunc(i.Owners, func(o HintOwner) bool { return o.Node == n && o.Since != 0 })
}

// HintOwner is an owner that has missed a write.
type HintOwner struct {
	Node id.Node
	// Data reports whether the item has siblings for the owner. They may be the only copy, so
	// they never expire.
	Data bool
	// Since is set if the owner missed a write that this node has coordinated, or has in its own
	// replica, and no other node is known to keep it for this owner. It is the time of the first
	// such write, in nanoseconds since the Unix epoch. Without Data, this is a marker.
	Since int64
}

// Expired reports whether the owner has a marker whose time is at least age away from the wall clock.
// A marker from the future was written while this node's clock was ahead.
func (o *HintOwner) Expired(wall, age time.Duration) bool {
	since := time.Duration(o.Since)
	return !o.Data && o.Since != 0 && (since <= wall-age || since >= wall+age)
}
