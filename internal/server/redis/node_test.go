package redis_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// startNode returns a node that serves, with all data in memory.
func startNode(t testing.TB, change func(*dynamo.Config)) *dynamo.Node {
	t.Helper()
	n := start(t, "n1", change)
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// start returns a node that may still wait for others.
func start(t testing.TB, id string, change func(*dynamo.Config)) *dynamo.Node {
	t.Helper()
	c := dynamo.DefaultConfig()
	c.N, c.R, c.W, c.Partitions, c.StorageEngine = 1, 1, 1, 16, "memory"
	c.RequestTimeout, c.PeerTimeout = patience, 2*time.Second // so that a slow machine does not matter
	c.StopDelay = time.Nanosecond
	c.RedisDatabase0 = dynamo.RedisDatabase0Ordinary // database0_test.go has the tests of the default
	if change != nil {
		change(c)
	}
	n, err := dynamo.NewNode(id, "127.0.0.1:0", c)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
	})
	return n
}

// startCluster returns three nodes, each with all keys. Writes need two of them.
func startCluster(t *testing.T, changes ...func(*dynamo.Config)) (nodes []*dynamo.Node) {
	t.Helper()
	for _, id := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, start(t, id, func(c *dynamo.Config) {
			c.N, c.R, c.W, c.GossipInterval, c.LayoutDelay = 3, 2, 2, 20*time.Millisecond, 0
			for _, change := range changes {
				change(c)
			}
			if len(nodes) > 0 {
				c.Seeds = []string{nodes[0].Addr()}
			}
		}))
	}
	for _, n := range nodes {
		if err := n.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}
