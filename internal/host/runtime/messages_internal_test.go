package runtime

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestIsRemote(t *testing.T) {
	r := new(Runtime)
	r.view.Store(&core.View{Site: "us", Peers: []core.Peer{{ID: "n1", Addr: "a:1"}, {ID: "n2", Addr: "b:1", Site: "us"}}})
	for addr, want := range map[string]bool{"a:1": true, "b:1": false, "c:1": false} {
		if r.IsRemote(addr) != want {
			t.Errorf("the node at %s is in another datacentre: %v, want %v", addr, !want, want)
		}
	}
}
