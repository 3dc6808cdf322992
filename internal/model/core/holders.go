package core

import (
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ErrFormerHolder accompanies ErrOldDisk if removal rounds may have left the node out while it has served the old disk.
// What it has written meanwhile may be deleted elsewhere, and its tombstone removed, so it must keep nothing.
var ErrFormerHolder = errors.New("the writes since its start are set aside too, because the layout has changed and the cluster has had a limit of fallbacks")

// IsHolder reports whether a member may store keys of a partition: it is an owner or a permitted fallback in a live layout
// of its datacentre. Without a limit of fallbacks, or if its datacentre is not known, every member may.
func (v *View) IsHolder(n id.Node, p ring.Partition) bool {
	live := v.Layouts.Live
	if v.IsForeign(n) {
		peer, _ := v.Peer(n)
		dc := v.FindDatacentre(peer.HomeID)
		if dc == nil {
			return true
		}
		live = dc.Layouts.Live
	}
	return len(live) == 0 || slices.ContainsFunc(live, func(l *ring.Layout) bool { return l.IsHolder(n, p) })
}

// LimitsFallbacks reports whether a live layout of any datacentre limits fallbacks.
func (v *View) LimitsFallbacks() bool {
	return v.Layouts.limitsFallbacks() || slices.ContainsFunc(v.OtherDatacentres, func(s Datacentre) bool { return s.Layouts.limitsFallbacks() })
}

func (l LayoutState) limitsFallbacks() bool {
	return slices.ContainsFunc(l.Live, (*ring.Layout).LimitsFallbacks)
}

// KnowsHolders reports whether this node would hear of a layout with other holders. Each layout needs the votes of a
// majority of its datacentre. So in each datacentre with a limit, a majority must be alive, and must not have allowed a later layout.
func (v *View) KnowsHolders() bool {
	for i := range v.OtherDatacentres {
		s := &v.OtherDatacentres[i]
		if !v.knowsHoldersIn(s.Layouts, s.Decisions.HasReplaced(s.Layouts.Stamp().Layout)) {
			return false
		}
	}
	return v.knowsHoldersIn(v.Layouts, v.Superseded)
}

func (v *View) knowsHoldersIn(l LayoutState, superseded bool) bool {
	if !l.limitsFallbacks() {
		return true
	}
	members, reached := l.Newest().Members(), 0
	for _, m := range members {
		if p, known := v.Peer(m.ID); m.ID == v.Self || known && p.Status != Dead {
			reached++
		}
	}
	return !superseded && 2*reached > len(members)
}
