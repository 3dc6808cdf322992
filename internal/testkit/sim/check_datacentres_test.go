package sim

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// viewOf returns the view of a node with a stable layout of one owner, which limits the fallbacks.
func (s *story) viewOf(self, owner id.Node) *core.View {
	s.t.Helper()
	l, err := ring.Form(1, 1, []ring.Member{{ID: owner, Weight: 1}})
	if err == nil {
		l, err = l.WithFallbackLimit(1)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return &core.View{Self: self, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}}
}

// The target n1 lacks a write that only n2 and n3 have. Its status names n2 as skipped.
func TestLagLeavesOutMembersThatOnlySkippedNodesKnow(t *testing.T) {
	for name, c := range map[string]struct {
		peers   []core.Peer
		skipped []id.Node
		want    []string
	}{
		"n3 is unknown":      {[]core.Peer{{ID: "n2"}}, []id.Node{"n2"}, nil},
		"n3 is known":        {[]core.Peer{{ID: "n2"}, {ID: "n3"}}, []id.Node{"n2"}, []string{"lag"}},
		"nothing is skipped": {nil, nil, []string{"lag"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.put(version.Siblings{}, nil)
			checker := newLagChecker(s.w.facts)
			checker.acks["us"] = []ack{{key: s.k, replicas: bitsOf([]id.Node{"n2", "n3"})}}
			v := s.viewOf("n1", "n1")
			v.Peers = c.peers
			checker.checkLink("lag", v, core.Link{Source: "us", Target: "eu", Skipped: c.skipped}, core.Never)
			s.expect(c.want...)
		})
	}
}

// n2 has the first layout of a new datacentre, and n1 still has the older one of the whole cluster.
func TestHolderInTheLayoutOfANewDatacentre(t *testing.T) {
	for name, c := range map[string]struct {
		datacentres []string
		owner       id.Node
		want        bool
	}{
		"owner":            {[]string{"us", "us", "eu"}, "n1", true},
		"no holder":        {[]string{"us", "us", "eu"}, "n2", false},
		"other datacentre": {[]string{"eu", "us", "eu"}, "n1", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.w.plan.Datacentres = c.datacentres
			late, first := s.w.nodes[0], s.w.nodes[1]
			late.view, first.view = s.viewOf("n1", "n3"), s.viewOf("n2", c.owner)
			first.home, first.stamp = 1, late.view.Stamp()
			first.stamp.Layout.Number++
			if got := newHolderChecker(s.w.facts).holdsAfterDivision(late, s.k); got != c.want {
				t.Errorf("holdsAfterDivision returns %v", got)
			}
		})
	}
}
