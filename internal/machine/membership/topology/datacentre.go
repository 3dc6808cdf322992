package topology

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Datacentre has what this node knows of a datacentre.
type Datacentre struct {
	ID        string
	Layouts   core.LayoutState
	Decisions decision.State
}

// View returns the datacentre for the shards.
func (dc *Datacentre) View() core.Datacentre {
	v := core.NewDatacentre(dc.ID, dc.Layouts)
	v.Decisions = dc.Decisions
	return v
}

// OthersView returns the other datacentres for the shards.
func (t *Topology) OthersView() []core.Datacentre {
	var all []core.Datacentre
	for i := range t.Others {
		if dc := &t.Others[i]; len(dc.Layouts.Live) > 0 {
			all = append(all, dc.View())
		}
	}
	return all
}

// findDatacentre returns the index of another datacentre in Others, or the index at which to insert it.
func (t *Topology) findDatacentre(id string) (int, bool) {
	return slices.BinarySearchFunc(t.Others, id, func(dc Datacentre, id string) int { return cmp.Compare(dc.ID, id) })
}

// State returns the layouts and decisions of a datacentre.
func (t *Topology) State(id string) (core.LayoutState, decision.State) {
	if id == t.HomeID {
		return t.Published, t.Decisions
	}
	if i, ok := t.findDatacentre(id); ok {
		return t.Others[i].Layouts, t.Others[i].Decisions
	}
	return core.LayoutState{}, decision.State{}
}

// Knows reports whether this node knows another datacentre with this ID.
func (t *Topology) Knows(id string) bool {
	_, known := t.findDatacentre(id)
	return known
}

// StampOf returns the stamp of the layouts in a datacentre, as far as this node knows them.
func (t *Topology) StampOf(id string) core.Stamp {
	if id == t.HomeID {
		return t.Layouts.Stamp()
	}
	if i, ok := t.findDatacentre(id); ok {
		return t.Others[i].Layouts.Stamp()
	}
	return core.Stamp{}
}

// findNamed returns the index of the other datacentre with this name: the newest one, because the removal of an earlier one may
// not be known yet.
func (t *Topology) findNamed(datacentre string) (int, bool) {
	for i, dc := range slices.Backward(t.Others) {
		if dc.Decisions.Number > 0 && dc.Decisions.Home == datacentre {
			return i, true
		}
	}
	return 0, false
}

// LearnDatacentre takes the layouts and decisions of another datacentre, if they are newer than those that this node knows.
// askAgain means that the datacentre is new and further ones are missing, because an answer has news of one datacentre only.
// decided means that the decisions were newer.
func (t *Topology) LearnDatacentre(state *core.GossipState) (askAgain, decided bool) {
	i, known := t.findDatacentre(state.DatacentreID)
	if !known {
		if len(t.Others) >= decision.MaxDatacentres || t.IsRemovedDatacentre(state.DatacentreID) {
			return false, false
		}
		found := Datacentre{ID: state.DatacentreID}
		if t.takeLayouts(&found, state.Layouts); len(found.Layouts.Live) == 0 {
			return false, false // the message has none, or invalid ones
		}
		t.Others = slices.Insert(t.Others, i, found)
		askAgain = t.LacksDatacentre()
	}
	dc := &t.Others[i]
	t.takeLayouts(dc, state.Layouts)
	decided = dc.Decisions.Number < state.Decisions.Number && CheckFormat(&state.Decisions) == nil
	if decided {
		dc.Decisions = state.Decisions
		t.Revision.Others++
		t.dropRemovedDatacentres()
	}
	return askAgain, decided
}

// noteDatacentres notes the other datacentres of a cluster that this node joins.
func (t *Topology) noteDatacentres(state *core.GossipState) {
	ids := make([]string, 0, len(state.Datacentres)+1)
	for _, dc := range state.Datacentres {
		ids = append(ids, dc.ID)
	}
	if len(state.Members) > 0 {
		ids = append(ids, state.Members[0].HomeID) // that of the node that has answered
	}
	t.unheard = slices.DeleteFunc(ids, func(id string) bool { return id == state.DatacentreID })
}

// LacksDatacentre reports whether this node does not know the layouts of all datacentres since it has joined.
func (t *Topology) LacksDatacentre() bool {
	if len(t.unheard) > 0 {
		t.unheard = slices.DeleteFunc(t.unheard, func(id string) bool { return t.Knows(id) || t.IsRemovedDatacentre(id) })
	}

	// The node must not serve until then. Its writes would not reach the unknown datacentre, and it would acknowledge
	// them even with quorum=each.
	return len(t.unheard) > 0
}

// takeLayouts takes the layouts of another datacentre, if they are newer and valid.
func (t *Topology) takeLayouts(dc *Datacentre, newer core.LayoutState) {
	known, stamp := dc.Layouts.Stamp(), newer.Stamp()
	switch {
	case !known.Older(stamp):
	case CheckLayouts(newer) != nil || TooFarAhead(stamp.Layout.Number, max(t.MaxNumber, known.Layout.Number)),
		len(t.Layouts.Live) > 0 && newer.Live[0].Partitions() != t.Layouts.Live[0].Partitions(): // all datacentres have the same
		t.counters.Invalid++
	default:
		dc.Layouts = newer
		t.Revision.Others++
		t.Revision.OtherLayouts++
	}
}

// Versions says what this node knows of the other datacentres.
func (t *Topology) Versions() (all []core.DatacentreVersion) {
	for i := range t.Others {
		dc := &t.Others[i]
		all = append(all, core.DatacentreVersion{ID: dc.ID, Stamp: dc.Layouts.Stamp(), Decided: dc.Decisions.Number, Line: dc.Decisions.Line})
	}
	return all
}

// VersionOf returns what a node that sent these versions knows of a datacentre.
func VersionOf(all []core.DatacentreVersion, id string) (core.Stamp, uint64) {
	for _, v := range all {
		if v.ID == id {
			return v.Stamp, v.Decided
		}
	}
	return core.Stamp{}, 0
}

// AddNews adds the layouts and decisions of another datacentre to an answer, if the asker knows older ones and
// the answer has none. So nodes learn of a datacentre that they cannot reach. own is what the asker knows of its own datacentre: a
// node that was off during the division needs news of it to enter the datacentre in its settings.
func (t *Topology) AddNews(answer, asked *core.GossipState, own *core.DatacentreVersion) {
	if len(answer.Layouts.Live) > 0 || answer.Decisions.Number > 0 {
		return
	}
	for i := range t.Others {
		dc := &t.Others[i]
		stamp, decided := VersionOf(asked.Datacentres, dc.ID)
		if dc.ID == own.ID {
			stamp, decided = own.Stamp, own.Decided
		}
		if stamp.Older(dc.Layouts.Stamp()) || decided < dc.Decisions.Number {
			answer.DatacentreID, answer.Layouts, answer.Decisions = dc.ID, dc.Layouts, dc.Decisions
			return
		}
	}
}

// HomeOf returns the ID of the datacentre in which a new member begins: its own, or the first one.
func (t *Topology) HomeOf(rec *core.Member) string {
	if rec.Datacentre == t.Decisions.Home {
		return t.HomeID
	}
	if i, ok := t.findNamed(rec.Datacentre); ok {
		return t.Others[i].ID
	}
	return t.firstDatacentre()
}

// firstDatacentre returns the ID of the first datacentre. It is "", unless that datacentre was removed.
func (t *Topology) firstDatacentre() string {
	for i := range t.Others {
		if dc := &t.Others[i]; dc.ID < t.HomeID {
			return dc.ID
		}
	}
	return t.HomeID
}

// IsFirstDatacentre reports whether this node's datacentre is the first one.
func (t *Topology) IsFirstDatacentre() bool { return t.firstDatacentre() == t.HomeID }

// IsRemovedDatacentre reports whether a datacentre was removed from the cluster.
func (t *Topology) IsRemovedDatacentre(id string) bool {
	return t.AnyDecisions(func(s *decision.State) bool { return s.HasRemovedDatacentre(id) })
}

// dropRemovedDatacentres forgets the datacentres that were removed.
func (t *Topology) dropRemovedDatacentres() {
	before := len(t.Others)
	t.Others = slices.DeleteFunc(t.Others, func(dc Datacentre) bool { return t.IsRemovedDatacentre(dc.ID) })
	if len(t.Others) < before {
		t.Revision.Others++
	}
}

// FillsDatacentre reports whether a new datacentre may still copy its data from the owners in a layout.
func (t *Topology) FillsDatacentre(l *ring.Layout, d *decision.State) bool {
	// The layout must stay until then. Otherwise the new datacentre could copy from a former owner that has given its
	// keys away, and would miss these keys.
	_, fills := FilledDatacentre(l, d, func(id string) core.LayoutState {
		layouts, _ := t.State(id)
		return layouts
	})
	return fills
}

// FilledDatacentre returns a new datacentre that may still copy its data from the owners in a layout. layoutsOf returns what is known
// of a datacentre.
func FilledDatacentre(l *ring.Layout, d *decision.State, layoutsOf func(id string) core.LayoutState) (decision.Datacentre, bool) {
	for _, dc := range d.Datacentres {
		if len(dc.Founders) == 0 || dc.Layout != l.Name() {
			continue
		}
		if live := layoutsOf(dc.ID()).Live; len(live) == 0 || live[0].Name() == dc.Layout {
			return dc, true
		}
	}
	return decision.Datacentre{}, false
}

// IsDivided reports whether this node must store to which datacentres the members belong.
func (t *Topology) IsDivided() bool { return t.HomeID != "" || len(t.Others) > 0 }

// HomeFor returns the other datacentre to which a node with this setting belongs: the named
// datacentre, or else the first one, because only it founds others.
func (t *Topology) HomeFor(datacentre string) (Datacentre, bool) {
	i, ok := t.findNamed(datacentre)
	if !ok {
		i, ok = t.findDatacentre(t.firstDatacentre())
	}
	if !ok {
		return Datacentre{}, false
	}
	return t.Others[i], true
}

// Enter makes another datacentre this node's own. The present one becomes one of the others.
func (t *Topology) Enter(next Datacentre) {
	t.Others = slices.DeleteFunc(t.Others, func(dc Datacentre) bool { return dc.ID == next.ID })
	i, _ := t.findDatacentre(t.HomeID)
	t.Others = slices.Insert(t.Others, i, Datacentre{t.HomeID, t.Layouts, t.Decisions})
	t.Revision.Others++
	t.Start(next)
}
