package dynamotest

import (
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// host is the name of the node's machine. The domain is reserved, so a client that is given the address reaches no real node.
const host = "dynamotest.invalid"

// StartNode starts an empty cluster of one node in memory, and stops it when the test ends. Under [testing/synctest], call it
// inside the bubble, with the t of the bubble.
//
// Use the node through its methods, or as a client.Store: clients and other nodes cannot connect to it.
// The functions in configure may change its settings, such as MaxValueBytes.
func StartNode(t testing.TB, configure ...func(*dynamo.Config)) *dynamo.Node {
	t.Helper()
	cfg := defaultConfig()
	for _, change := range configure {
		change(cfg)
	}
	node, err := newNode(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(); err != nil {
			t.Error(err)
		}
	})
	return node
}

// defaultConfig returns the settings of a single node in memory.
func defaultConfig() *dynamo.Config {
	cfg := dynamo.DefaultConfig()
	cfg.StorageEngine = "memory"
	cfg.N = 1
	cfg.R = 1
	cfg.W = 1

	// Each timer that fires during a virtual sleep costs real time, so the node does little background work.
	cfg.Partitions = 16
	cfg.Shards = 1
	cfg.Console = false
	return cfg
}

// newNode returns a node on a network in memory.
func newNode(cfg *dynamo.Config) (*dynamo.Node, error) {
	inMemory := *cfg
	inMemory.Insecure = cfg.Insecure || cfg.SecretFile == "" // no other process can reach this network
	node, err := dynamo.NewNode("test", host+":7171", &inMemory)
	if err != nil {
		return nil, err
	}
	network := memconn.New()
	options := testaccess.Options(node)
	options.Runtime.Node.FixedAddr = false // no cluster can call the node on its new network
	options.Open = false
	options.Listen = network.Listen
	options.Dial = network.Dialer(host)
	return node, testaccess.Reconfigure(node, options)
}
