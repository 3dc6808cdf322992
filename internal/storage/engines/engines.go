package engines

import (
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/compressed"
	"github.com/dynamo-kv/dynamo/internal/storage/encrypted"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// BoltAlias is another name of the engine bolt. Users may type it, but no data directory and no output has it.
const BoltAlias = "boltdb"

// Canonical returns the name that Drivers has for an engine that a user has named. It returns unknown names unchanged.
func Canonical(name string) string {
	if name == BoltAlias {
		return bolt.Name
	}
	return name
}

// Drivers returns the drivers of all engines, the default engine first.
func Drivers() []storage.Driver {
	return []storage.Driver{
		layered(pebble.Driver(), false), // it compresses its tables
		layered(lss.Driver(), true), layered(bolt.Driver(), true), layered(badger.Driver(), true),
		memory.Driver(),
	}
}

// layered adds the encrypted form to a driver, which always compresses, because encrypted data
// cannot be compressed. The plain form compresses if compress is set.
func layered(d storage.Driver, compress bool) storage.Driver {
	d = encrypted.Add(d)
	*d.Encrypted = compressed.Add(*d.Encrypted)
	if compress {
		return compressed.Add(d)
	}
	return d
}

// SetAside calls storage.SetAside with all drivers.
func SetAside(o storage.Options) (folder string, err error) {
	return storage.SetAside(o, Drivers()...)
}

// ListAside calls storage.ListAside with all drivers.
func ListAside(o storage.Options) (folders []string, err error) {
	return storage.ListAside(o, Drivers()...)
}

// OpenAside calls storage.OpenAside with all drivers.
func OpenAside(o storage.Options, folder string) (storage.Engine, error) {
	return storage.OpenAside(o, folder, Drivers()...)
}

// RemoveAside calls storage.RemoveAside with all drivers.
func RemoveAside(folder string) error {
	return storage.RemoveAside(vfs.OS(), folder, Drivers()...)
}

// Room calls storage.Room with all drivers.
func Room(o storage.Options, e storage.Engine) (kvstore.SpaceReport, error) {
	return storage.Room(o, e, Drivers()...)
}

// Open calls storage.Open with all drivers.
func Open(o storage.Options) (storage.Engine, storage.Identity, error) {
	return storage.Open(o, Drivers()...)
}

// Ingests reports whether the engine with this name accepts kvstore.Bulk.
func Ingests(name string) bool {
	d, err := storage.FindDriver(name, Drivers())
	return err == nil && d.Ingests
}
