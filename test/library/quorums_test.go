//go:build long || race || simbugs

package library

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/store"
)

// While another datacentre is down, requests with a local quorum succeed and those with one in each datacentre fail,
// whatever the nodes are configured for.
func TestVirtualLocalAndEachQuorum(t *testing.T) {
	for _, configured := range []string{dynamo.QuorumSloppy, dynamo.QuorumEach} {
		configure := func(c *dynamo.Config) {
			c.N, c.R, c.W, c.Quorum, c.Datacentre = 1, 1, 1, configured, "eu"
			if len(c.Seeds) > 0 {
				c.Datacentre = "us"
			}
		}
		t.Run(configured, func(t *testing.T) {
			onBothInLab(t, 2, configure, func(t *testing.T, l *lab, c database) {
				ctx, eu := t.Context(), l.hosts[0].node
				must(eu.SetDatacentreReplicas(ctx, map[string]int{"eu": 1, "us": 1}))(t)
				if err := eu.AwaitLayout(ctx, nil); err != nil {
					t.Fatal(err)
				}
				must(c.Put(ctx, "k", []byte("both"), nil, store.EachQuorum()))(t)
				l.powerOff(1)
				l.pass(time.Minute)
				wantValues(t, must(c.Get(ctx, "k", store.LocalQuorum()))(t), "both")
				must(c.Put(ctx, "k", []byte("eu"), nil, store.LocalQuorum()))(t)
				wantError(t, errorOf(c.Get(ctx, "k", store.EachQuorum())), store.ErrQuorum)
				wantError(t, errorOf(c.Put(ctx, "k", nil, nil, store.EachQuorum())), store.ErrQuorum)
			})
		})
	}
}
