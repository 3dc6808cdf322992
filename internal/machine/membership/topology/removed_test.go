package topology_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// A member with an old disk may still gossip about a site that was removed. If the site came back, the removal of
// tombstones would wait for its nodes for ever.
func TestRemovedSiteStaysForgotten(t *testing.T) {
	for name, learn := range map[string]func(*topology.Topology, decision.State){
		"removed by this site": func(top *topology.Topology, removal decision.State) { top.Learn(&removal) },
		"removed by a third site": func(top *topology.Topology, removal decision.State) {
			top.LearnSite(&core.GossipState{Site: "s2", Layouts: top.Layouts, Decisions: removal})
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := membertest.Start(t, "a").Topology
			old := &core.GossipState{Site: "s1", Layouts: top.Layouts, Decisions: decision.State{Number: 1, Home: "us"}}
			if top.LearnSite(old); !top.Knows("s1") {
				t.Fatal("the site is unknown before its removal")
			}
			removal := top.Decisions.WithRemovedSite(decision.RemovedSite{Name: "s1"})
			removal.Number++
			if learn(top, removal); top.Knows("s1") {
				t.Fatal("the site is still known after its removal")
			}
			if top.LearnSite(old); top.Knows("s1") {
				t.Error("old layouts and decisions bring the site back")
			}
			if top.LearnSite(&core.GossipState{Site: "s1", Layouts: old.Layouts}); top.Knows("s1") {
				t.Error("old layouts without decisions bring the site back")
			}
		})
	}
}
