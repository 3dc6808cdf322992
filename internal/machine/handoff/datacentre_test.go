package handoff

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// viewWithDatacentre sends a view with the other datacentre us.
func (f *fallback) viewWithDatacentre(phase core.Phase, live ...*ring.Layout) {
	v := &core.View{
		Self: "d", Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{f.layout}, Phase: core.PhaseDone}, Peers: f.peers,
		OtherDatacentres: []core.Datacentre{core.NewDatacentre("us", core.LayoutState{Live: live, Phase: phase})},
	}
	for _, n := range []id.Node{"u", "v", "x", "y"} {
		v.Peers = append(v.Peers, core.Peer{ID: n, Addr: string(n), HomeID: "us", Start: 1, Status: core.Alive})
	}
	f.SetView(f.now, v, &f.out)
	f.collect()
}

// A marker for another datacentre goes to an owner there: in the newest layout, because the older one of a new datacentre has the
// owners of this one. When the owners change, the next one gets it.
func TestMarkersFollowTheOwnersOfDatacentre(t *testing.T) {
	small, large := setOf("a", "1"), largeSet(id.LargeBytes+1)
	for name, tt := range map[string]struct {
		set   version.Siblings
		owner id.Node // y has owned the key before the cluster was divided
	}{"small": {small, core.DatacentreOwner("us")}, "large": {large, core.DatacentreOwner("us")}, "small, for y": {small, "y"}, "large, for y": {large, "y"}} {
		set, owner := tt.set, tt.owner
		f := newFallback(t)
		first, err := f.layout.Plan(2, members("x", "y"), 2)
		if err != nil {
			t.Fatal(err)
		}
		second, err := first.Plan(3, members("u", "v"), 2)
		if err != nil {
			t.Fatal(err)
		}
		f.viewWithDatacentre(core.PhaseCopy, f.layout, first)
		f.storeMarker(f.key(0), set, owner)
		f.advance(2 * time.Second)
		if len(f.sent) == 0 || f.sent[0].To != "x" && f.sent[0].To != "y" {
			t.Fatalf("%s: the marker is delivered with %v", name, f.sent)
		}
		f.reply(f.sent[0], &core.Refused{Why: core.RefusedNotOwner})
		f.sent = nil
		f.viewWithDatacentre(core.PhaseDone, second)
		f.advance(time.Minute)
		f.answerAll(func(e core.Envelope) core.Message {
			if e.To != "u" && e.To != "v" {
				t.Errorf("%s: %s gets a write that it does not own any more", name, e.To)
			}
			return &core.Relayed{}
		})
		f.expectNoHints()
	}
}
