//go:build long

package cluster

import (
	"os"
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
