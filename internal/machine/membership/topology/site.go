package topology

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Site is a site, as this node knows it.
type Site struct {
	Name      string
	Layouts   core.LayoutState
	Decisions decision.State
}

// View returns the site for the shards.
func (s *Site) View() core.Site {
	v := core.NewSite(s.Name, s.Layouts)
	v.Decisions = s.Decisions
	return v
}

// OthersView returns the other sites for the shards.
func (t *Topology) OthersView() []core.Site {
	var all []core.Site
	for i := range t.Others {
		if s := &t.Others[i]; len(s.Layouts.Live) > 0 {
			all = append(all, s.View())
		}
	}
	return all
}

// findSite returns the index of another site in Others, or the index at which to insert it.
func (t *Topology) findSite(name string) (int, bool) {
	return slices.BinarySearchFunc(t.Others, name, func(s Site, name string) int { return cmp.Compare(s.Name, name) })
}

// State returns the layouts and decisions of a site.
func (t *Topology) State(name string) (core.LayoutState, decision.State) {
	if name == t.Site {
		return t.Published, t.Decisions
	}
	if i, ok := t.findSite(name); ok {
		return t.Others[i].Layouts, t.Others[i].Decisions
	}
	return core.LayoutState{}, decision.State{}
}

// Knows reports whether this node knows another site with this name.
func (t *Topology) Knows(name string) bool {
	_, known := t.findSite(name)
	return known
}

// StampOf returns the stamp of the layouts in a site, as far as this node knows them.
func (t *Topology) StampOf(site string) core.Stamp {
	if site == t.Site {
		return t.Layouts.Stamp()
	}
	if i, ok := t.findSite(site); ok {
		return t.Others[i].Layouts.Stamp()
	}
	return core.Stamp{}
}

// findSiteIn returns the index of the other site of a datacentre: the newest one, because the removal of an earlier one may
// not be known yet.
func (t *Topology) findSiteIn(datacentre string) (int, bool) {
	for i, s := range slices.Backward(t.Others) {
		if s.Decisions.Number > 0 && s.Decisions.Home == datacentre {
			return i, true
		}
	}
	return 0, false
}

// LearnSite takes the layouts and decisions of another site, if they are newer than those that this node knows.
// askAgain means that the site is new and further ones are missing, because an answer has news of one site only.
// decided means that the decisions were newer.
func (t *Topology) LearnSite(state *core.GossipState) (askAgain, decided bool) {
	i, known := t.findSite(state.Site)
	if !known {
		if len(t.Others) >= decision.MaxSites || t.IsRemovedSite(state.Site) {
			return false, false
		}
		found := Site{Name: state.Site}
		if t.takeLayouts(&found, state.Layouts); len(found.Layouts.Live) == 0 {
			return false, false // the message has none, or invalid ones
		}
		t.Others = slices.Insert(t.Others, i, found)
		askAgain = t.LacksSite()
	}
	s := &t.Others[i]
	t.takeLayouts(s, state.Layouts)
	decided = s.Decisions.Number < state.Decisions.Number && CheckFormat(&state.Decisions) == nil
	if decided {
		s.Decisions = state.Decisions
		t.Revision.Others++
		t.dropRemovedSites()
	}
	return askAgain, decided
}

// noteSites notes the other sites of a cluster that this node joins.
func (t *Topology) noteSites(state *core.GossipState) {
	names := make([]string, 0, len(state.Sites)+1)
	for _, s := range state.Sites {
		names = append(names, s.Name)
	}
	if len(state.Members) > 0 {
		names = append(names, state.Members[0].Site) // that of the node that has answered
	}
	t.unheard = slices.DeleteFunc(names, func(name string) bool { return name == state.Site })
}

// LacksSite reports whether this node does not know the layouts of all sites since it has joined. It must not serve then,
// because its writes would not reach them (scenario unheard-site).
func (t *Topology) LacksSite() bool {
	if len(t.unheard) > 0 {
		t.unheard = slices.DeleteFunc(t.unheard, func(name string) bool { return t.Knows(name) || t.IsRemovedSite(name) })
	}
	return len(t.unheard) > 0 && !bug.On(bug.ServeWithoutSites)
}

// takeLayouts takes the layouts of another site, if they are newer and valid.
func (t *Topology) takeLayouts(s *Site, newer core.LayoutState) {
	known, stamp := s.Layouts.Stamp(), newer.Stamp()
	switch {
	case !known.Older(stamp):
	case CheckLayouts(newer) != nil || TooFarAhead(stamp.Layout.Number, max(t.MaxNumber, known.Layout.Number)),
		len(t.Layouts.Live) > 0 && newer.Live[0].Partitions() != t.Layouts.Live[0].Partitions(): // all sites have the same
		t.counters.Invalid++
	default:
		s.Layouts = newer
		t.Revision.Others++
		t.Revision.OtherLayouts++
	}
}

// Versions says what this node knows of the other sites.
func (t *Topology) Versions() (all []core.SiteVersion) {
	for i := range t.Others {
		s := &t.Others[i]
		all = append(all, core.SiteVersion{Name: s.Name, Stamp: s.Layouts.Stamp(), Decided: s.Decisions.Number})
	}
	return all
}

// VersionOf returns what a node that sent these versions knows of a site.
func VersionOf(all []core.SiteVersion, name string) (core.Stamp, uint64) {
	for _, v := range all {
		if v.Name == name {
			return v.Stamp, v.Decided
		}
	}
	return core.Stamp{}, 0
}

// AddNews adds the layouts and decisions of another site to an answer, if the asker knows older ones and
// the answer has none. So nodes learn of a site that they cannot reach. own is what the asker knows of its own site: a node
// that was off during the division needs news of it to enter the site of its datacentre.
func (t *Topology) AddNews(answer, asked *core.GossipState, own *core.SiteVersion) {
	if len(answer.Layouts.Live) > 0 || answer.Decisions.Number > 0 {
		return
	}
	for i := range t.Others {
		s := &t.Others[i]
		stamp, decided := VersionOf(asked.Sites, s.Name)
		if s.Name == own.Name {
			stamp, decided = own.Stamp, own.Decided
		}
		if stamp.Older(s.Layouts.Stamp()) || decided < s.Decisions.Number {
			answer.Site, answer.Layouts, answer.Decisions = s.Name, s.Layouts, s.Decisions
			return
		}
	}
}

// SiteOf returns the site in which a new member begins: that of its datacentre, or the first one.
func (t *Topology) SiteOf(rec *core.Member) string {
	if rec.Datacentre == t.Decisions.Home {
		return t.Site
	}
	if i, ok := t.findSiteIn(rec.Datacentre); ok {
		return t.Others[i].Name
	}
	return t.firstSite()
}

// firstSite returns the name of the first site. It is "", unless that site was removed.
func (t *Topology) firstSite() string {
	for i := range t.Others {
		if s := &t.Others[i]; s.Name < t.Site {
			return s.Name
		}
	}
	return t.Site
}

// IsFirstSite reports whether this node's site is the first one.
func (t *Topology) IsFirstSite() bool { return t.firstSite() == t.Site }

// IsRemovedSite reports whether a site was removed from the cluster.
func (t *Topology) IsRemovedSite(name string) bool {
	return t.AnyDecisions(func(s *decision.State) bool { return s.HasRemovedSite(name) })
}

// dropRemovedSites forgets the sites that were removed.
func (t *Topology) dropRemovedSites() {
	before := len(t.Others)
	t.Others = slices.DeleteFunc(t.Others, func(s Site) bool { return t.IsRemovedSite(s.Name) })
	if len(t.Others) < before {
		t.Revision.Others++
	}
}

// FillsSite reports whether a new site may still copy its data from the owners in a layout. They must keep it until then
// (scenario fill-moved).
func (t *Topology) FillsSite(l *ring.Layout, d *decision.State) bool {
	_, fills := FilledSite(l, d, func(name string) core.LayoutState {
		layouts, _ := t.State(name)
		return layouts
	})
	return fills && !bug.On(bug.LeaveFilling)
}

// FilledSite returns a new site that may still copy its data from the owners in a layout. layoutsOf returns what is known
// of a site.
func FilledSite(l *ring.Layout, d *decision.State, layoutsOf func(site string) core.LayoutState) (decision.Site, bool) {
	for _, s := range d.Sites {
		if len(s.Founders) == 0 || s.Layout != l.Name() {
			continue
		}
		if live := layoutsOf(s.Name()).Live; len(live) == 0 || live[0].Name() == s.Layout {
			return s, true
		}
	}
	return decision.Site{}, false
}

// IsDivided reports whether this node must store to which sites the members belong.
func (t *Topology) IsDivided() bool { return t.Site != "" || len(t.Others) > 0 }

// SiteFor returns the other site to which a node of this datacentre belongs: that of the
// datacentre, or else the first one, because only it founds others.
func (t *Topology) SiteFor(datacentre string) (Site, bool) {
	i, ok := t.findSiteIn(datacentre)
	if !ok {
		i, ok = t.findSite(t.firstSite())
	}
	if !ok {
		return Site{}, false
	}
	return t.Others[i], true
}

// Enter makes another site this node's own. The present one becomes one of the others.
func (t *Topology) Enter(next Site) {
	t.Others = slices.DeleteFunc(t.Others, func(s Site) bool { return s.Name == next.Name })
	i, _ := t.findSite(t.Site)
	t.Others = slices.Insert(t.Others, i, Site{t.Site, t.Layouts, t.Decisions})
	t.Revision.Others++
	t.Start(next)
}
