package grouped

import (
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Library is a transactional store. The engine may call its methods concurrently,
// except Apply, which it calls once at a time. Every error stops the engine.
type Library interface {
	// Get returns a copy of a key's value. It is not nil if found is true.
	Get(key []byte) (value []byte, found bool, err error)
	// Snapshot returns the current state of the store. It must not wait for an Apply that
	// waits until a snapshot is closed.
	Snapshot() (Snapshot, error)
	// Apply applies the batches in order, and returns when all of them are durable. Each
	// batch is atomic. If possible, all are one transaction.
	Apply(batches [][]kvstore.Write) error
	// Stats returns the statistics of the library. The engine adds commits, fsyncs and
	// stalls.
	Stats() storage.Stats
	// Close releases all resources. It is the last call.
	Close() error
}

// Snapshot is the state of the store at one moment.
type Snapshot interface {
	// Ascend calls f for all pairs from the key from on, in order, until f returns false.
	// The arguments of f are only valid during the call.
	Ascend(from []byte, f func(key, value []byte) bool) error
	Close()
}
