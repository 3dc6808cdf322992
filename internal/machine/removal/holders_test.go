package removal

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func holderScenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "release-unaware", Bug: "release-unaware", Run: releaseUnaware}}
}

func TestHolderScenarios(t *testing.T) { coretest.RunScenarios(t, holderScenarios()) }

// releaseUnaware plays the scenario release-unaware: the leader knows layout 3 of another datacentre, where F still has layout 1. Both
// layouts have the same holders.
func releaseUnaware(t *testing.T) string {
	t.Helper()
	must := func(l *ring.Layout, err error) *ring.Layout {
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	eu := must(ring.Form(1, 1, []ring.Member{{ID: "eu", Weight: 1}}))
	first := must(must(ring.Form(1, 1, []ring.Member{{ID: "us", Weight: 1}})).WithFallbackLimit(1))
	third := must(first.Plan(3, first.Members(), 1))
	leader := nodeOfDatacentre("eu", eu, "us", third)
	request := &core.Envelope{From: "eu", Stamp: leader.view.Stamp(), Msg: &core.Track{Members: leader.holdersOf(0).digest}}
	if why := nodeOfDatacentre("us", third, "eu", eu).refuse(request); why != 0 {
		t.Fatalf("a member with the leader's layouts refuses the round: %v", why)
	}
	if nodeOfDatacentre("us", first, "eu", eu).refuse(request) == 0 {
		return "a member with an earlier layout takes part in the round"
	}
	return ""
}

// nodeOfDatacentre returns the machine of a node whose only peer is in another datacentre. Both have the names of their datacentres.
func nodeOfDatacentre(self id.Node, own *ring.Layout, peer id.Node, other *ring.Layout) *Remover {
	stable := func(l *ring.Layout) core.LayoutState {
		return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	}
	v := &core.View{
		Self: self, HomeID: string(self), Layouts: stable(own),
		OtherDatacentres: []core.Datacentre{core.NewDatacentre(string(peer), stable(other))}, Peers: []core.Peer{{ID: peer, HomeID: string(peer), Start: 1}},
	}
	return &Remover{view: v, layout: own, layouts: digestOfLayouts(v), starts: startsOf(v, 1), holders: map[ring.Partition]*holders{}}
}
