//go:build long

package cluster

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// Tests that are not about time use these long timeouts for requests and for calls between nodes,
// because the machine may stall for a while. patience limits all waits; it is much longer than
// any wait should take.
const (
	patientRequest = time.Minute
	patientPeer    = 2 * time.Second
	patience       = 5 * time.Minute
)

// config returns the default configuration with the transport and the storage engine from the
// environment, like the configuration of processes, since all tests must pass with each of them.
// The default engine is memory.
func config() *dynamo.Config {
	cfg := dynamo.DefaultConfig()
	cfg.RequestTimeout, cfg.PeerTimeout = patientRequest, patientPeer
	cfg.StorageEngine = cmp.Or(os.Getenv("DYNAMO_ENGINE"), "memory")
	if transport := os.Getenv("DYNAMO_TRANSPORT"); transport != "" {
		cfg.Transport = transport
	}
	return cfg
}

// durableEngine returns the storage engine for nodes that restart with their data: the engine
// from the environment if it is durable, otherwise pebble.
func durableEngine() string {
	if engine := os.Getenv("DYNAMO_ENGINE"); engine != "" && engine != "memory" {
		return engine
	}
	return "pebble"
}

// durable makes a node store its data in dir, so that a restart finds it.
func durable(cfg *dynamo.Config, dir string) {
	cfg.StorageEngine, cfg.StoragePath = durableEngine(), dir
}

// newNode creates a node. If the engine needs a data directory and cfg does not name one, the
// node gets a temporary directory.
func newNode(tb testing.TB, id, addr string, cfg *dynamo.Config) *dynamo.Node {
	tb.Helper()
	if cfg.StorageEngine != "memory" && cfg.StoragePath == "" {
		cfg.StoragePath = tb.TempDir()
	}
	n, err := dynamo.NewNode(id, addr, cfg)
	if err != nil {
		tb.Fatal(err)
	}
	return n
}
