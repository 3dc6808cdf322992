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

// Site is another site of a divided cluster.
type Site struct {
	Name      string  // see Member.Site
	Owner     id.Node // see SiteOwner
	Layouts   LayoutState
	Decisions decision.State
}

// NewSite returns a site for a View.
func NewSite(name string, l LayoutState) Site {
	return Site{Name: name, Owner: SiteOwner(name), Layouts: l}
}

// SiteOwner returns the name under which hints are stored for a whole site, in place of an owner. It is a valid node
// ID, because hints have no others.
func SiteOwner(name string) id.Node {
	return id.Node(fmt.Sprintf("_site_%016x", xxhash.Sum64String(name)))
}

// SiteIn returns the other site of a datacentre, or nil.
func (s *ClusterStatus) SiteIn(datacentre string) *Site {
	for i := range slices.Backward(s.Sites) { // the removal of an earlier one may not be known yet
		if s.Sites[i].Datacentre() == datacentre {
			return &s.Sites[i]
		}
	}
	return nil
}

// IsRemovedSite reports whether any site has removed the one with this name.
func (s *ClusterStatus) IsRemovedSite(name string) bool {
	return s.Decisions.HasRemovedSite(name) || slices.ContainsFunc(s.Sites, func(o Site) bool { return o.Decisions.HasRemovedSite(name) })
}

// Datacentre returns the datacentre of a site, or nothing if its decisions are not known yet.
func (s *Site) Datacentre() string { return s.Decisions.Home }

// HintTarget returns for whom hints are, as users see it: a node, or a whole datacentre. The space tells the two
// apart, because no node ID has one.
func (s *ClusterStatus) HintTarget(owner id.Node) string {
	for i := range s.Sites {
		if s.Sites[i].Owner == owner {
			return "datacentre " + s.Sites[i].Datacentre()
		}
	}
	return string(owner)
}

// FindSite returns another site, or nil if it is not known.
func (v *View) FindSite(name string) *Site {
	i, ok := slices.BinarySearchFunc(v.Sites, name, func(s Site, name string) int { return cmp.Compare(s.Name, name) })
	if !ok {
		return nil
	}
	return &v.Sites[i]
}

// FindSiteOwner returns the site for which hints with this owner are, or nil. The owner can also be a node that has
// belonged to this site before the cluster was divided.
func (v *View) FindSiteOwner(owner id.Node) *Site {
	for i := range v.Sites {
		if v.Sites[i].Owner == owner {
			return &v.Sites[i]
		}
	}
	if p, ok := v.Peer(owner); ok && v.IsForeign(owner) {
		return v.FindSite(p.Site)
	}
	return nil
}

// IsForeign reports whether a member belongs to another site. Its stamps must not be compared with those of
// this site.
func (v *View) IsForeign(n id.Node) bool {
	if len(v.Sites) == 0 {
		return false
	}
	p, ok := v.Peer(n)
	return ok && p.Site != v.Site
}

// StampOf returns the stamp of the layouts in a member's site, as far as this node knows them.
func (v *View) StampOf(n id.Node) Stamp {
	if !v.IsForeign(n) {
		return v.Stamp()
	}
	p, _ := v.Peer(n)
	if site := v.FindSite(p.Site); site != nil {
		return site.Layouts.Stamp()
	}
	return Stamp{}
}

// OldestStamp returns the oldest stamp with which a member may send requests. That is the stamp of this node, or any stamp of
// the older live layout in a member's own site. foreign reports whether it belongs to another site than this node.
func (v *View) OldestStamp(n id.Node) (oldest Stamp, foreign bool) {
	if !v.IsForeign(n) {
		return v.Stamp(), false
	}
	p, _ := v.Peer(n)
	if site := v.FindSite(p.Site); site != nil {
		oldest.Layout = site.Layouts.Live[0].Name()
	}
	return oldest, true
}

// Fills reports whether this site still copies its data from another one. Until then its writes go to the owners there.
func (v *View) Fills(from *Site) bool {
	return len(v.Layouts.Live) == 2 && slices.ContainsFunc(from.Layouts.Live, func(l *ring.Layout) bool { return l.Name() == v.Layouts.Live[0].Name() })
}

// HasSameSites reports whether two views have the same layouts of other sites.
func (v *View) HasSameSites(o *View) bool {
	return slices.EqualFunc(v.Sites, o.Sites, func(a, b Site) bool { return a.Name == b.Name && a.Layouts.Stamp() == b.Layouts.Stamp() })
}

// HintOwners returns for whom a node stores a write that no owner has: the owners in every live layout, each once,
// and the other sites.
func (v *View) HintOwners(p ring.Partition) (owners []id.Node) {
	for _, l := range v.Layouts.Live {
		for _, n := range l.Owners(p) {
			if !slices.Contains(owners, n) {
				owners = append(owners, n)
			}
		}
	}
	for i := range v.Sites {
		owners = append(owners, v.Sites[i].Owner)
	}
	return owners
}
