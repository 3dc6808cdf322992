package client_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// memoryConfig returns a configuration for fast tests. It uses the memory engine unless the
// environment names another one.
func memoryConfig() *dynamo.Config {
	c := dynamo.DefaultConfig()
	c.Partitions = 16
	c.StorageEngine = cmp.Or(os.Getenv("DYNAMO_ENGINE"), "memory")
	c.GossipInterval = 20 * time.Millisecond
	c.RequestTimeout, c.PeerTimeout = time.Minute, 2*time.Second // the machine may be slow
	c.LayoutDelay = 0
	return c
}

// startNode starts a node until the test ends. If there is a seed, the node joins its
// cluster.
func startNode(tb testing.TB, id, seed string, c *dynamo.Config) *dynamo.Node {
	tb.Helper()
	if c.StorageEngine != "memory" {
		own := *c
		own.StoragePath = tb.TempDir()
		c = &own
	}
	n, err := dynamo.NewNode(id, "127.0.0.1:0", c)
	if err != nil {
		tb.Fatal(err)
	}
	if err := n.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := n.Stop(); err != nil {
			tb.Errorf("Stop: %v", err)
		}
	})
	if seed != "" {
		if err := n.Join([]string{seed}); err != nil {
			tb.Fatal(err)
		}
	}
	return n
}

// startCluster returns nodes that are ready. With fewer than three nodes, each of them owns
// all keys.
func startCluster(tb testing.TB, nodes int, c *dynamo.Config) []*dynamo.Node {
	tb.Helper()
	c.N = min(c.N, nodes)
	c.R, c.W = c.N/2+1, c.N/2+1
	var out []*dynamo.Node
	for i := range nodes {
		seed := ""
		if i > 0 {
			seed = out[0].Addr()
		}
		out = append(out, startNode(tb, fmt.Sprintf("n%d", i+1), seed, c))
	}
	for _, n := range out {
		waitReady(tb, n)
	}
	return out
}

func waitReady(tb testing.TB, n *dynamo.Node) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := n.Ready(ctx); err != nil {
		tb.Fatal(err)
	}
}

// connect returns a client that gets the addresses of these nodes. It is closed at the end
// of the test. A nil cfg means patient.
func connect(tb testing.TB, cfg *client.Config, nodes ...*dynamo.Node) *client.Client {
	tb.Helper()
	if cfg == nil {
		cfg = patient()
	}
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := client.New(ctx, addrs, cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}
