package memory

import "github.com/dynamo-kv/dynamo/internal/storage"

// Name is the engine's name in the configuration.
const Name = "memory"

// Driver describes this engine for storage.Open.
func Driver() storage.Driver {
	return storage.Driver{
		Name: Name,
		Open: func(_ string, _ bool, o storage.Options) (storage.Engine, error) {
			return NewLimited(o.MemoryBytes), nil
		},
	}
}
