package testnode

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// AnyPort is the address of a node whose port does not matter.
const AnyPort = loopback + ":0"

// The timeouts of nodes in real time, where a busy machine must not fail a test.
const (
	patientRequests = time.Minute
	patientPeers    = 2 * time.Second
)

// Config returns the default settings for a small cluster in memory, with this number of replicas and majority quorums.
// DYNAMO_ENGINE and DYNAMO_TRANSPORT in the environment select another engine and transport.
func Config(replicas int, changes ...func(*dynamo.Config)) *dynamo.Config {
	c := dynamo.DefaultConfig()
	c.N, c.R, c.W = replicas, replicas/2+1, replicas/2+1
	c.Partitions = 16
	c.StorageEngine = cmp.Or(os.Getenv("DYNAMO_ENGINE"), "memory")
	c.Transport = cmp.Or(os.Getenv("DYNAMO_TRANSPORT"), c.Transport)
	for _, change := range changes {
		change(c)
	}
	return c
}

// New is dynamo.NewNode on the network of a test, for tests that start the node themselves. In memory, the host of the address is
// the name of the node's machine. A node without a data directory gets a temporary one, and the end of the test stops the node.
func New(tb testing.TB, id, addr string, c *dynamo.Config) (*dynamo.Node, error) {
	tb.Helper()
	network, config := Network(tb), *c
	if config.StorageEngine != "memory" && config.StoragePath == "" {
		config.StoragePath = tb.TempDir()
	}
	if network == nil {
		bePatient(&config)
	}
	n, err := dynamo.NewNode(id, addr, &config)
	if err != nil {
		return nil, err
	}
	if network != nil {
		host, _, _ := net.SplitHostPort(addr) // NewNode has checked it
		options := testaccess.Options(n)
		options.Listen, options.Dial = network.Listen, network.Dialer(host)
		if err := testaccess.Reconfigure(n, options); err != nil {
			return nil, err
		}
	}
	tb.Cleanup(func() { _ = n.Stop() }) // a test that starts the node itself may have made it fail
	return n, nil
}

// bePatient raises the timeouts that a test has not chosen.
func bePatient(c *dynamo.Config) {
	defaults := dynamo.DefaultConfig()
	if c.RequestTimeout == defaults.RequestTimeout {
		c.RequestTimeout = patientRequests
	}
	if c.PeerTimeout == defaults.PeerTimeout {
		c.PeerTimeout = min(patientPeers, c.RequestTimeout)
	}
}

// Start starts a node on a free port. It may still wait for other nodes. The test fails unless the node stops cleanly at its end.
func Start(tb testing.TB, id string, c *dynamo.Config) *dynamo.Node {
	tb.Helper()
	return StartAt(tb, id, AnyPort, c)
}

// StartAt is Start for an address of the test's choice.
func StartAt(tb testing.TB, id, addr string, c *dynamo.Config) *dynamo.Node {
	tb.Helper()
	n, err := New(tb, id, addr, c)
	if err != nil {
		tb.Fatal(err)
	}
	if err := n.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := n.Stop(); err != nil {
			tb.Errorf("stop %s: %v", id, err)
		}
	})
	return n
}

// StartAlone starts a cluster of one node, n1, with a changed Config, and returns when it is ready.
func StartAlone(tb testing.TB, changes ...func(*dynamo.Config)) *dynamo.Node {
	tb.Helper()
	return StartCluster(tb, 1, Config(1, changes...))[0]
}

// StartCluster starts the nodes n1, n2 and so on, and returns when all of them are ready.
func StartCluster(tb testing.TB, size int, c *dynamo.Config) []*dynamo.Node {
	tb.Helper()
	var nodes []*dynamo.Node
	for i := range size {
		n := Start(tb, fmt.Sprint("n", i+1), c)
		if i > 0 {
			if err := n.Join([]string{nodes[0].Addr()}); err != nil {
				tb.Fatal(err)
			}
		}
		nodes = append(nodes, n)
	}
	AwaitReady(tb, nodes...)
	return nodes
}

// AwaitReady waits until dynamo.Node.Ready returns for each node.
func AwaitReady(tb testing.TB, nodes ...*dynamo.Node) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), eventually.Patience)
	defer cancel()
	for _, n := range nodes {
		if err := n.Ready(ctx); err != nil {
			tb.Fatal(err)
		}
	}
}
