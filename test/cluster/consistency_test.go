//go:build long

package cluster

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// embedded starts a cluster of embedded nodes and waits until its layout is stable.
func embedded(t testing.TB, nodes int, change func(*dynamo.Config)) []*dynamo.Node {
	t.Helper()
	testnode.UseSockets(t, "this package tests nodes on the real network; test/library has the same in virtual time")
	var all []*dynamo.Node
	for i := range nodes {
		cfg := testnode.Config(3)
		cfg.LayoutDelay = 200 * time.Millisecond
		cfg.Partitions = 64
		if change != nil {
			change(cfg)
		}
		if i > 0 {
			cfg.Seeds = []string{all[0].Addr()}
		}
		all = append(all, startEmbedded(t, fmt.Sprintf("n%d", i+1), ownHost()+":0", cfg))
	}
	awaitEmbedded(t, all)
	return all
}

// startEmbedded starts an embedded node, which stops at the end of the test. While it was down, another process may
// have got its port. Then it waits until that has ended.
func startEmbedded(t testing.TB, id, addr string, cfg *dynamo.Config) *dynamo.Node {
	t.Helper()
	var n *dynamo.Node
	until(t, id+" to listen on "+addr, func() error {
		var err error
		if n, err = testnode.New(t, id, addr, cfg); err == nil {
			err = n.Start()
		}
		if err != nil && !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatal(err)
		}
		return err
	})
	return n
}

// awaitEmbedded waits until each of these nodes sees all of them alive and serving, in a stable layout.
func awaitEmbedded(t testing.TB, nodes []*dynamo.Node) {
	t.Helper()
	for _, n := range nodes {
		until(t, n.ID()+" to see a settled cluster", func() error {
			s := n.Status()
			if !s.Serving || len(s.Members) != len(nodes) || !s.Layout.Stable {
				return fmt.Errorf("it has %d members, serving %v, and a stable layout %v; it waits for %q", len(s.Members), s.Serving, s.Layout.Stable, s.WaitsFor)
			}
			for _, m := range s.Members {
				if m.State != "active" || m.Status != "alive" {
					return fmt.Errorf("%s is %s and %s", m.ID, m.Status, m.State)
				}
			}
			return nil
		})
	}
}

// values returns the different values of a key. There may be equal ones: see readContext.
func values(res *dynamo.GetResult) []string {
	var all []string
	for _, v := range res.Values {
		all = append(all, string(v.Data))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func must[T any](t *testing.T) func(v T, err error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// readContext returns the context of a read from all replicas. The context of a put may not be
// enough: if an owner is slow to answer a forwarded put, a second owner may execute the put as
// well. That leaves two siblings with the same value, and the context of the put covers only one.
func readContext(t *testing.T, n *dynamo.Node, key string) *dynamo.Context {
	t.Helper()
	return must[*dynamo.GetResult](t)(n.Get(t.Context(), key, dynamo.WithR(3))).Context
}

func TestBlindPutsThroughTwoNodesAreSiblings(t *testing.T) {
	t.Parallel()
	nodes := embedded(t, 3, nil)
	ctx := t.Context()
	put, get := must[*dynamo.Context](t), must[*dynamo.GetResult](t)
	put(nodes[0].Put(ctx, "cart", []byte("bread"), nil))
	put(nodes[1].Put(ctx, "cart", []byte("milk"), nil))
	res := get(nodes[2].Get(ctx, "cart", dynamo.WithR(3)))
	if got := values(res); !slices.Equal(got, []string{"bread", "milk"}) {
		t.Fatalf("read %q", got)
	}
	if o := res.Values[0].VectorClock.Compare(res.Values[1].VectorClock); o != dynamo.Concurrent {
		t.Errorf("the siblings' clocks are %v", o)
	}
	put(nodes[2].Put(ctx, "cart", []byte("bread, milk"), res.Context))
	if got := values(get(nodes[0].Get(ctx, "cart", dynamo.WithR(3)))); !slices.Equal(got, []string{"bread, milk"}) {
		t.Errorf("after the merge: %q", got)
	}
}

func TestStaleContextDeletesOnlyCoveredVersions(t *testing.T) {
	t.Parallel()
	nodes := embedded(t, 3, nil)
	ctx := t.Context()
	put, get := must[*dynamo.Context](t), must[*dynamo.GetResult](t)
	put(nodes[0].Put(ctx, "k", []byte("old"), nil))
	seen := get(nodes[0].Get(ctx, "k")).Context
	put(nodes[1].Put(ctx, "k", []byte("unseen"), nil))
	put(nodes[0].Delete(ctx, "k", seen))
	res := get(nodes[2].Get(ctx, "k", dynamo.WithR(3)))
	if got := values(res); !slices.Equal(got, []string{"unseen"}) {
		t.Fatalf("after a delete whose context covers only the old value: %q", got)
	}
	put(nodes[2].Delete(ctx, "k", res.Context))
	gone, err := nodes[1].Get(ctx, "k", dynamo.WithR(3))
	if !errors.Is(err, dynamo.ErrKeyNotFound) || gone == nil || gone.Context == nil {
		t.Errorf("a deleted key: %v, %v", gone, err)
	}
}

func TestReadModifyWritesLeaveOneVersion(t *testing.T) {
	t.Parallel()
	nodes := embedded(t, 1, func(c *dynamo.Config) { c.N, c.R, c.W = 1, 1, 1 })
	ctx := t.Context()
	var seen *dynamo.Context
	for i := range 5 {
		must[*dynamo.Context](t)(nodes[0].Put(ctx, "k", fmt.Append(nil, i), seen))
		seen = must[*dynamo.GetResult](t)(nodes[0].Get(ctx, "k")).Context
	}
	res := must[*dynamo.GetResult](t)(nodes[0].Get(ctx, "k"))
	if len(res.Values) != 1 {
		t.Fatalf("%d versions", len(res.Values))
	}
	counters := res.Values[0].VectorClock.Counters()
	if len(counters) != 1 {
		t.Fatalf("clock %v", counters)
	}
	for actor, n := range counters {
		if n != 5 {
			t.Errorf("%s is at %d, want 5", actor, n)
		}
	}
}

// TestReadsBelowAQuorumMayBeStale checks that reads with R=W=1 sometimes miss an acknowledged
// write, and that reads with R=W=2 never do.
func TestReadsBelowAQuorumMayBeStale(t *testing.T) {
	t.Parallel()
	nodes := embedded(t, 3, nil)
	ctx := t.Context()
	stale := 0
	for i := 0; stale == 0 && i < 20_000; i++ {
		key := fmt.Sprint("weak-", i)
		must[*dynamo.Context](t)(nodes[0].Put(ctx, key, []byte("v"), nil, dynamo.WithW(1)))
		if _, err := nodes[1+i%2].Get(ctx, key, dynamo.WithR(1)); errors.Is(err, dynamo.ErrKeyNotFound) {
			stale++
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if stale == 0 {
		t.Error("no stale read in 20,000 tries with R=W=1; requests may wait for more replicas than they should")
	}
	for i := range 2000 {
		key := fmt.Sprint("strong-", i)
		must[*dynamo.Context](t)(nodes[i%3].Put(ctx, key, []byte("v"), nil, dynamo.WithW(2)))
		must[*dynamo.GetResult](t)(nodes[(i+1)%3].Get(ctx, key, dynamo.WithR(2)))
	}
}

func TestNodesThatDoNotOwnAKeyServeIt(t *testing.T) {
	t.Parallel()
	nodes := embedded(t, 6, nil)
	ctx, strict := t.Context(), dynamo.Strict() // a fallback would not have what another one has
	for i := range 60 {
		key := fmt.Sprint("key-", i)
		must[*dynamo.Context](t)(nodes[i%6].Put(ctx, key, []byte("v1"), nil, strict))
		must[*dynamo.Context](t)(nodes[(i+1)%6].Put(ctx, key, []byte("v2"), readContext(t, nodes[i%6], key), strict))
		for _, n := range nodes {
			if got := values(must[*dynamo.GetResult](t)(n.Get(ctx, key, strict))); !slices.Equal(got, []string{"v2"}) {
				t.Fatalf("%s reads %s as %q", n.ID(), key, got)
			}
		}
		if _, err := nodes[(i+2)%6].Delete(ctx, key, nil, dynamo.Overwrite(), strict); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[(i+3)%6].Get(ctx, key, strict); !errors.Is(err, dynamo.ErrKeyNotFound) {
			t.Fatalf("%s after its delete: %v", key, err)
		}
	}
}
