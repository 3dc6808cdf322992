//go:build changes

package cluster

import (
	"flag"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// changeTTL is at least seven minutes, so only `make changes` runs this test.
var changeTTL = flag.Duration("changes.ttl", 7*time.Minute, "time after which deleted keys are forgotten; the test takes twice as long")

// TestRemovalWithoutLostNode removes a lost node, and deletes a key. It is removed as soon as in a
// cluster that has lost none.
func TestRemovalWithoutLostNode(t *testing.T) {
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost=", lost), func(t *testing.T) {
			t.Parallel()
			nodes, _ := startMembers(t, 5, "--tombstone-ttl", changeTTL.String(), "--tombstone-interval", "10s")
			if code, body, err := nodes[0].put("key", "value", ""); err != nil || code != http.StatusNoContent {
				t.Fatal(code, body, err)
			}
			if lost {
				nodes[4].kill()
			}
			if a, err := nodes[0].do(http.MethodDelete, "/v1/kv/key?overwrite=true", nil); err != nil || a.Status != http.StatusNoContent {
				t.Fatal(a.Status, err)
			}
			began := time.Now()
			if lost {
				until(t, "n5 to be removed", func() error { return nodes[0].refuses("/v1/remove", node("n5")) })
				nodes = nodes[:4]
				for _, p := range nodes {
					p.awaitMembers(4)
					s, err := p.status()
					if err != nil || len(s.Transition.Blocked) > 0 || slices.ContainsFunc(s.Members, func(m nodestatus.Member) bool { return m.Status != "alive" || m.State != "active" }) {
						t.Errorf("the status of %s is not clean: %+v %v", p.ID, s, err)
					}
				}
			}
			eventually.SucceedsWithin(t, 3**changeTTL, time.Second, "the key to be forgotten", func() error {
				removed := 0.0
				for _, p := range nodes {
					removed += p.metric("dynamo_tombstones_reaped_total")
				}
				return atLeast(removed, 3)
			})
			t.Logf("forgotten after %v", time.Since(began).Round(time.Second))
		})
	}
}
