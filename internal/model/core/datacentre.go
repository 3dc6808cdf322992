package core

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Datacentre is another datacentre of a divided cluster.
type Datacentre struct {
	ID        string  // see Member.HomeID
	Owner     id.Node // see DatacentreOwner
	Layouts   LayoutState
	Decisions decision.State
}

// NewDatacentre returns a datacentre for a View.
func NewDatacentre(datacentreID string, l LayoutState) Datacentre {
	return Datacentre{ID: datacentreID, Owner: DatacentreOwner(datacentreID), Layouts: l}
}

// DatacentreOwner returns the name under which hints are stored for a whole datacentre, in place of an owner. It is a valid node
// ID, because hints have no others.
func DatacentreOwner(datacentreID string) id.Node {
	return id.Node(fmt.Sprintf("_site_%016x", xxhash.Sum64String(datacentreID)))
}

// Name returns the name of a datacentre, or nothing if its decisions are not known yet.
func (dc *Datacentre) Name() string { return dc.Decisions.Home }

// FindDatacentre returns another datacentre, or nil if it is not known.
func (v *View) FindDatacentre(datacentreID string) *Datacentre {
	i, ok := slices.BinarySearchFunc(v.OtherDatacentres, datacentreID, func(s Datacentre, datacentreID string) int { return cmp.Compare(s.ID, datacentreID) })
	if !ok {
		return nil
	}
	return &v.OtherDatacentres[i]
}

// FindDatacentreOwner returns the datacentre for which hints with this owner are, or nil. The owner can also be a node that has
// belonged to this datacentre before the cluster was divided.
func (v *View) FindDatacentreOwner(owner id.Node) *Datacentre {
	for i := range v.OtherDatacentres {
		if v.OtherDatacentres[i].Owner == owner {
			return &v.OtherDatacentres[i]
		}
	}
	if p, ok := v.Peer(owner); ok && v.IsForeign(owner) {
		return v.FindDatacentre(p.HomeID)
	}
	return nil
}

// IsForeign reports whether a member belongs to another datacentre. Its stamps must not be compared with those of
// this datacentre.
func (v *View) IsForeign(n id.Node) bool {
	if len(v.OtherDatacentres) == 0 {
		return false
	}
	p, ok := v.Peer(n)
	return ok && p.HomeID != v.HomeID
}

// StampOf returns the stamp of the layouts in a member's datacentre, as far as this node knows them.
func (v *View) StampOf(n id.Node) Stamp {
	if !v.IsForeign(n) {
		return v.Stamp()
	}
	p, _ := v.Peer(n)
	if dc := v.FindDatacentre(p.HomeID); dc != nil {
		return dc.Layouts.Stamp()
	}
	return Stamp{}
}

// OldestStamp returns the oldest stamp with which a member may send requests. That is the stamp of this node, or any stamp of
// the older live layout in a member's own datacentre. foreign reports whether it belongs to another datacentre than this node.
func (v *View) OldestStamp(n id.Node) (oldest Stamp, foreign bool) {
	if !v.IsForeign(n) {
		return v.Stamp(), false
	}
	p, _ := v.Peer(n)
	if dc := v.FindDatacentre(p.HomeID); dc != nil {
		oldest.Layout = dc.Layouts.Live[0].Name()
	}
	return oldest, true
}

// Fills reports whether this datacentre still copies its data from another one. Until then its writes go to the owners there.
func (v *View) Fills(from *Datacentre) bool {
	return len(v.Layouts.Live) == 2 && slices.ContainsFunc(from.Layouts.Live, func(l *ring.Layout) bool { return l.Name() == v.Layouts.Live[0].Name() })
}

// HasSameDatacentres reports whether two views have the same layouts of other datacentres.
func (v *View) HasSameDatacentres(o *View) bool {
	return slices.EqualFunc(v.OtherDatacentres, o.OtherDatacentres, func(a, b Datacentre) bool { return a.ID == b.ID && a.Layouts.Stamp() == b.Layouts.Stamp() })
}

// HintOwners returns for whom a node stores a write that no owner has: the owners in every live layout, each once,
// and the other datacentres.
func (v *View) HintOwners(p ring.Partition) (owners []id.Node) {
	for _, l := range v.Layouts.Live {
		for _, n := range l.Owners(p) {
			if !slices.Contains(owners, n) {
				owners = append(owners, n)
			}
		}
	}
	for i := range v.OtherDatacentres {
		owners = append(owners, v.OtherDatacentres[i].Owner)
	}
	return owners
}
