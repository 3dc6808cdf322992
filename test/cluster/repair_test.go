//go:build long

package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// TestReadsRepairAnOwnerThatLostWrites restarts a node with a copy of its disk from before some writes, without hints for
// it and without anti-entropy. Reads with blocking repair must restore its replicas.
func TestReadsRepairAnOwnerThatLostWrites(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	var dir string // of the last node
	nodes := embedded(t, 3, func(cfg *dynamo.Config) {
		dir, cfg.AntiEntropyInterval = t.TempDir(), 0
		durable(cfg, dir)
	})
	restart := func(dir string, meanwhile func() error) {
		if err := errors.Join(nodes[2].Stop(), meanwhile()); err != nil {
			t.Fatal(err)
		}
		cfg := testnode.Config(3)
		cfg.AntiEntropyInterval = 0
		durable(cfg, dir)
		nodes[2] = startEmbedded(t, nodes[2].ID(), nodes[2].Addr(), cfg)
		awaitEmbedded(t, nodes)
	}
	copied := t.TempDir()
	restart(dir, func() error { return os.CopyFS(copied, os.DirFS(dir)) })
	key := func(i int) string { return fmt.Sprint("key-", i) }
	const keys = 20
	for i := range keys { // the node that is replaced coordinates them, so no other one keeps a marker for it
		must[*dynamo.Context](t)(nodes[2].Put(ctx, key(i), fmt.Append(nil, "value-", i), nil, dynamo.WithW(3)))
	}
	restart(copied, func() error { return nil })
	reverted := nodes[2]
	// Old connections and open breakers may still make requests fail.
	for _, n := range nodes {
		until(t, "a read from three replicas through "+n.ID(), func() error {
			_, err := n.Get(ctx, "no key", dynamo.WithR(3))
			return unless(errors.Is(err, dynamo.ErrKeyNotFound), "%v", err)
		})
	}
	// own reads the node's own replica, which answers first with R=1.
	own := func(i int) []string {
		res, err := reverted.Get(ctx, key(i), dynamo.WithR(1), dynamo.Strict())
		if err != nil {
			return nil
		}
		return values(res)
	}
	for i := range keys {
		if found := own(i); len(found) > 0 {
			t.Fatalf("the reverted node has %s: %q", key(i), found)
		}
	}
	for i := range keys {
		through, want := nodes[i%2], []string{fmt.Sprint("value-", i)}
		if i < keys/2 {
			through = reverted // the coordinator repairs its own replica
		}
		got := must[*dynamo.GetResult](t)(through.Get(ctx, key(i), dynamo.WithR(3), dynamo.BlockingRepair()))
		if !slices.Equal(values(got), want) || got.Quorum.Replicas != 3 {
			t.Errorf("a blocking read of %s: %q, %+v", key(i), values(got), got.Quorum)
		}
		if found := own(i); !slices.Equal(found, want) {
			t.Errorf("after a blocking read of %s from three replicas, the owner has %q", key(i), found)
		}
	}
	until(t, "the counters of read repairs", func() error {
		sent := nodes[0].Status().ReadRepair.Sent + nodes[1].Status().ReadRepair.Sent
		own := reverted.Status().ReadRepair.Own
		return unless(sent >= keys/2 && own >= keys/2, "%d are sent, and %d are of the node itself", sent, own)
	})
}
