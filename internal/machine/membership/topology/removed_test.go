package topology_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// A member with an old disk may still gossip about a datacentre that was removed. If the datacentre came back, the removal of
// tombstones would wait for its nodes for ever.
func TestRemovedDatacentreStaysForgotten(t *testing.T) {
	for name, learn := range map[string]func(*topology.Topology, decision.State){
		"removed by this datacentre": func(top *topology.Topology, removal decision.State) { top.Learn(&removal) },
		"removed by a third datacentre": func(top *topology.Topology, removal decision.State) {
			top.LearnDatacentre(&core.GossipState{DatacentreID: "s2", Layouts: top.Layouts, Decisions: removal})
		},
	} {
		t.Run(name, func(t *testing.T) {
			top := membertest.Start(t, "a").Topology
			old := &core.GossipState{DatacentreID: "s1", Layouts: top.Layouts, Decisions: decision.State{Number: 1, Home: "us"}}
			if top.LearnDatacentre(old); !top.Knows("s1") {
				t.Fatal("the datacentre is unknown before its removal")
			}
			removal := top.Decisions.WithRemovedDatacentre(decision.RemovedDatacentre{ID: "s1"})
			removal.Number++
			if learn(top, removal); top.Knows("s1") {
				t.Fatal("the datacentre is still known after its removal")
			}
			if top.LearnDatacentre(old); top.Knows("s1") {
				t.Error("old layouts and decisions bring the datacentre back")
			}
			if top.LearnDatacentre(&core.GossipState{DatacentreID: "s1", Layouts: old.Layouts}); top.Knows("s1") {
				t.Error("old layouts without decisions bring the datacentre back")
			}
		})
	}
}
