package runtime_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// TestDeletedKeysAreRemoved deletes keys while a node is isolated. The tombstones remain, and
// the status names the node that blocks removal. When the node is back, all nodes remove the
// keys completely.
func TestDeletedKeysAreRemoved(t *testing.T) {
	long.Only(t)
	synctest.Test(t, func(t *testing.T) {
		const keys, replicas = 40, 3
		c := newCluster(t, 4, nil)
		for i := range keys {
			del := &clientop.Request{Op: clientop.OpDelete, Key: kvstore.NewKey(fmt.Append(nil, i)), Options: clientop.Options{Overwrite: true, W: replicas}}
			if r := c.put(i%4, fmt.Sprint(i), "v"); r.Outcome != clientop.Written {
				t.Fatalf("put %d: %v", i, r.Code)
			}
			if r := c.nodes[i%4].Do(t.Context(), del, 2*time.Second); r.Outcome != clientop.Written {
				t.Fatalf("delete %d: %v", i, r.Code)
			}
		}
		removed := func() (n uint64) {
			for _, node := range c.nodes {
				n += node.Status().Removal.Keys
			}
			return n
		}
		const enough = id.MinTombstoneTTL + 3*time.Minute
		c.network.Isolate("n4")
		time.Sleep(enough)
		if n := removed(); n > 0 {
			t.Errorf("%d tombstones are removed while a member cannot be reached", n)
		}
		if f := c.nodes[0].Status().Removal; f.Blocker != "n4" || f.BlockedSince == 0 {
			t.Errorf("forgetting %+v; want it blocked by n4", f)
		}
		c.network.Heal()
		time.Sleep(enough)
		if n := removed(); n != keys*replicas {
			t.Errorf("%d tombstones are removed of %d keys with %d replicas each", n, keys, replicas)
		}
		if f := c.nodes[0].Status().Removal; f.Blocker != "" || f.Waiting > 0 {
			t.Errorf("forgetting %+v; want nothing left to do", f)
		}
		for i := range keys {
			if r := c.get(i%4, fmt.Sprint(i)); r.Code != contract.CodeNotFound || !r.Context.IsEmpty() {
				t.Errorf("get %d: %v with the context %v", i, r.Code, r.Context)
			}
			if r := c.put(i%4, fmt.Sprint(i), "again"); r.Outcome != clientop.Written {
				t.Errorf("put %d again: %v", i, r.Code)
			}
		}
	})
}
