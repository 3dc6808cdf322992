//go:build long

package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// handoffCluster is a cluster of five nodes with durable data.
type handoffCluster struct {
	t     *testing.T
	dir   string
	nodes []*dynamo.Node
}

func newHandoffCluster(t *testing.T) *handoffCluster {
	t.Helper()
	c := &handoffCluster{t: t, dir: t.TempDir()}
	c.nodes = embedded(t, 5, func(cfg *dynamo.Config) {
		durable(cfg, filepath.Join(c.dir, fmt.Sprint("n", len(c.nodes)+1)))
		c.nodes = append(c.nodes, nil)
	})
	return c
}

// restart starts a stopped node with its old address and data.
func (c *handoffCluster) restart(i int) {
	c.t.Helper()
	cfg := testnode.Config(3)
	durable(cfg, filepath.Join(c.dir, fmt.Sprint("n", i+1)))
	c.nodes[i] = startEmbedded(c.t, c.nodes[i].ID(), c.nodes[i].Addr(), cfg)
}

// hints returns the number of keys with hints on all nodes.
func (c *handoffCluster) hints() (keys uint64) {
	for _, n := range c.nodes {
		for _, pending := range n.Status().Hints.Pending {
			keys += pending
		}
	}
	return keys
}

// TestHintsReachReturnedOwners stops two of five nodes, so that many keys have two stopped
// owners. Every put with W=2 and get with R=2 must succeed, and every get must return the last
// acknowledged put. After the restart, all hints must be delivered and the owners must have all
// keys.
func TestHintsReachReturnedOwners(t *testing.T) {
	t.Parallel()
	c := newHandoffCluster(t)
	ctx := t.Context()
	const keys = 60
	key := func(i int) string { return fmt.Sprint("key-", i) }
	contexts := make([]*dynamo.Context, keys)
	for i := range keys {
		must[*dynamo.Context](t)(c.nodes[i%5].Put(ctx, key(i), []byte("before"), nil))
		contexts[i] = readContext(t, c.nodes[i%5], key(i))
	}
	for _, gone := range []int{3, 4} {
		if err := c.nodes[gone].Stop(); err != nil {
			t.Fatal(err)
		}
	}
	hinted := 0
	for i := range keys {
		var met dynamo.QuorumMet
		through := c.nodes[i%3]
		if _, err := through.Put(ctx, key(i), fmt.Append(nil, "after-", i), contexts[i], dynamo.ReportQuorum(&met)); err != nil {
			t.Fatalf("put of %s: %v", key(i), err)
		}
		if met.Replicas < 2 || met.Required != 2 {
			t.Errorf("put of %s: %+v", key(i), met)
		}
		hinted += met.Hinted
		got := must[*dynamo.GetResult](t)(c.nodes[(i+1)%3].Get(ctx, key(i)))
		if !slices.Equal(values(got), []string{fmt.Sprint("after-", i)}) {
			t.Fatalf("get of %s: %q", key(i), values(got))
		}
	}
	if hinted == 0 {
		t.Fatal("no write used a fallback, so the test has tested nothing")
	}
	until(t, "hints in the status", func() error { return unless(c.hints() > 0, "there are none") })
	c.restart(3)
	c.restart(4)
	c.allDelivered(keys, key)
}

// allDelivered waits until there are no hints, and checks the replicas of the restarted nodes. An
// owner reads its own replica first.
func (c *handoffCluster) allDelivered(keys int, key func(i int) string) {
	c.t.Helper()
	awaitEmbedded(c.t, c.nodes)
	until(c.t, "all hints to be delivered", func() error {
		left := c.hints()
		return unless(left == 0, "%d are left", left)
	})
	for i := range keys {
		got := must[*dynamo.GetResult](c.t)(c.nodes[3+i%2].Get(c.t.Context(), key(i), dynamo.Strict(), dynamo.WithR(1)))
		if !slices.Equal(values(got), []string{fmt.Sprint("after-", i)}) {
			c.t.Errorf("%s on a restarted node: %q", key(i), values(got))
		}
		if got.Quorum.Replicas != 1 || got.Quorum.Fallbacks != 0 {
			c.t.Errorf("%s: %+v", key(i), got.Quorum)
		}
	}
}

// TestStrictQuorumNeedsOwners checks that a strict write with W=2 fails if two owners are
// stopped, and that the same write succeeds with a sloppy quorum.
func TestStrictQuorumNeedsOwners(t *testing.T) {
	t.Parallel()
	c := newHandoffCluster(t)
	for _, gone := range []int{3, 4} {
		if err := c.nodes[gone].Stop(); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 60 {
		var met dynamo.QuorumMet
		key := fmt.Sprint("key-", i)
		_, err := c.nodes[0].Put(t.Context(), key, []byte("v"), nil, dynamo.Strict(), dynamo.ReportQuorum(&met))
		if met.Hinted != 0 {
			t.Errorf("a strict put counted %+v", met)
		}
		if err == nil {
			continue // at most one of its owners is stopped
		}
		if !errors.Is(err, dynamo.ErrQuorum) && !errors.Is(err, dynamo.ErrTimeout) {
			t.Errorf("put of %s: %v", key, err)
		}
		if _, err := c.nodes[0].Put(t.Context(), key, []byte("v"), nil); err != nil {
			t.Errorf("the same put with a sloppy quorum: %v", err)
		}
		return
	}
	t.Error("every strict put succeeded, although some keys have two stopped owners")
}
