package runtime

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestDistanceTo(t *testing.T) {
	r := new(Runtime)
	r.view.Store(&core.View{HomeID: "us", Peers: []core.Peer{{Addr: "a:1"}, {Addr: "b:1", HomeID: "us"}, {Addr: "c:1", HomeID: "us", SameZone: true}}})
	for addr, want := range map[string]core.Distance{"a:1": core.OtherDatacentre, "b:1": core.OtherZone, "c:1": core.SameZone, "d:1": core.OtherZone} {
		if got := r.DistanceTo(addr); got != want {
			t.Errorf("the distance to %s is %d, want %d", addr, got, want)
		}
	}
}
