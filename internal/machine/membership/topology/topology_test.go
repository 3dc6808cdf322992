package topology_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// nextLayouts returns the layouts after the current ones, while they are copied.
func nextLayouts(t *testing.T, current core.LayoutState) core.LayoutState {
	t.Helper()
	old := current.Newest()
	next, err := old.Plan(old.Name().Number+1, []ring.Member{{ID: "x", Weight: 1}}, 3)
	if err != nil {
		t.Fatal(err)
	}
	return core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy}
}

func TestLayoutsArePublishedWhenDurable(t *testing.T) {
	n := membertest.Start(t, "a")
	top := n.Topology
	old, next, before := top.Layouts, nextLayouts(t, top.Layouts), top.Revision
	top.AdoptLayouts(old)
	top.AdoptLayouts(core.LayoutState{Live: next.Live, Phase: core.PhaseDone})
	if top.Revision != before || n.Counters.Invalid != 1 {
		t.Fatalf("known and invalid layouts lead to %+v and %d invalid ones", top.Revision, n.Counters.Invalid)
	}
	top.AdoptLayouts(next)
	if top.IsDurable() || top.Published.Stamp() != old.Stamp() || top.Revision.Layouts == before.Layouts || top.Revision.Published != before.Published {
		t.Fatalf("before they are durable, %v is published with %+v", top.Published.Stamp(), top.Revision)
	}
	top.Publish()
	if !top.IsDurable() || top.Published.Stamp() != next.Stamp() || top.Revision.Published == before.Published {
		t.Errorf("when they are durable, %v is published with %+v", top.Published.Stamp(), top.Revision)
	}
}

func TestOtherDatacentres(t *testing.T) {
	top := membertest.Start(t, "a").Topology
	top.Join(&core.GossipState{Layouts: top.Layouts, Decisions: top.Decisions, Datacentres: []core.DatacentreVersion{{ID: "s1"}, {ID: "s2"}}})
	news := &core.GossipState{DatacentreID: "s1", Layouts: nextLayouts(t, top.Layouts), Decisions: decision.State{Number: 1, Home: "us"}}
	if askAgain, decided := top.LearnDatacentre(news); !askAgain || !decided || !top.LacksDatacentre() {
		t.Fatalf("with one of two datacentres: ask again %t, decided %t, lacks a datacentre %t", askAgain, decided, top.LacksDatacentre())
	}
	before := top.Revision
	if top.LearnDatacentre(news); top.Revision != before {
		t.Errorf("the same news change %+v to %+v", before, top.Revision)
	}
	news.Decisions = news.Decisions.WithRemovedDatacentre(decision.RemovedDatacentre{ID: "s2"})
	news.Decisions.Number++
	if top.LearnDatacentre(news); top.LacksDatacentre() || top.Revision.Others == before.Others || top.Revision.OtherLayouts != before.OtherLayouts {
		t.Errorf("after the removal of the second datacentre: lacks a datacentre %t, %+v", top.LacksDatacentre(), top.Revision)
	}
	dc, ok := top.HomeFor("us")
	if !ok {
		t.Fatal("the datacentre has no copies")
	}
	if top.Enter(dc); top.HomeID != "s1" || !top.Knows("") || top.Knows("s1") || top.IsDurable() {
		t.Errorf("in datacentre %q, with the others %+v", top.HomeID, top.Versions())
	}
}
