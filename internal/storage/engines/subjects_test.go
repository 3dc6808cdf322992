package engines_test

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/encrypted"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// subjects returns all engines, each in a data directory like that of a node. Each
// start gets random options. Most of them are small, so that compactions happen after a
// few dozen writes.
func subjects() []storagetest.Subject {
	all := []storagetest.Subject{{Name: memory.Name, Open: openWith(memory.Driver(), openMemory, "")}}
	for _, e := range []struct {
		driver  storage.Driver
		crashes bool
		open    func(startOptions) (storage.Engine, error)
	}{
		{pebble.Driver(), true, openPebble},
		{lss.Driver(), true, openLSS},
		{bolt.Driver(), false, openBolt},
		{badger.Driver(), false, openBadger},
	} {
		all = append(all,
			storagetest.Subject{Name: e.driver.Name, Durable: true, Crashes: e.crashes, Open: openWith(e.driver, e.open, "")},
			storagetest.Subject{Name: storage.EncryptedName(e.driver.Name), Durable: true, Crashes: e.crashes, Open: openWith(e.driver, e.open, keyFile)})
	}
	return all
}

// keyFile is the key file of encrypted stores.
const keyFile = "testdata/disk.key"

// startOptions are the options for one start of an engine.
type startOptions struct {
	storage.Options
	folder         string
	create         bool
	storeRand, rng *rand.Rand // storeRand is the same for all starts of a directory
}

// pick returns one of the values at random.
func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// buckets returns histogram bounds or nil.
func (s startOptions) buckets() []time.Duration {
	return pick(s.rng, nil, []time.Duration{time.Microsecond, time.Millisecond})
}

// openWith returns a function that opens a data directory, with an engine that open
// returns. With a key file it is encrypted.
func openWith(d storage.Driver, open func(startOptions) (storage.Engine, error), keys string) func(string, vfs.FS, *rand.Rand, *rand.Rand) (storage.Engine, error) {
	return func(dir string, fs vfs.FS, store, rng *rand.Rand) (storage.Engine, error) {
		d.Open = func(folder string, create bool, o storage.Options) (storage.Engine, error) {
			return open(startOptions{o, folder, create, store, rng})
		}
		if keys != "" {
			d = encrypted.Add(d)
		}
		e, _, err := storage.Open(storage.Options{Engine: d.Name, Dir: dir, Node: "n1", KeyFile: keys, FS: fs}, d)
		return e, err
	}
}

func openPebble(s startOptions) (storage.Engine, error) {
	return pebble.Open(pebble.Options{
		Dir: s.folder, Create: s.create, FS: s.FS, Logger: s.Logger, OnFailure: s.OnFailure,
		Buckets:       s.buckets(),
		CacheBytes:    pick[int64](s.rng, 0, 64<<10, 1<<20, 64<<20),
		MemTableBytes: pick[uint64](s.rng, 16<<10, 32<<10, 256<<10, 1<<20, 0),
	})
}

func openLSS(s startOptions) (storage.Engine, error) {
	return lss.Open(lss.Options{
		Dir: s.folder, Create: s.create, FS: s.FS, Logger: s.Logger, OnFailure: s.OnFailure,
		Buckets:      s.buckets(),
		SegmentBytes: pick(s.rng, 4<<10, 8<<10, 32<<10, 256<<10, 1<<20),
		Background:   storage.AtRate(pick[int64](s.rng, 64<<10, 1<<20, 1<<40)),
	})
}

func openBolt(s startOptions) (storage.Engine, error) {
	return bolt.Open(bolt.Options{
		Dir: s.folder, Create: s.create, Logger: s.Logger, OnFailure: s.OnFailure,
		Buckets:  s.buckets(),
		MaxBytes: pick(s.rng, 0, 1<<40),
	})
}

// openBadger collects garbage a random number of times at the start, and never later.
func openBadger(s startOptions) (storage.Engine, error) {
	ticks := make(chan time.Time, 10)
	for range s.rng.IntN(cap(ticks)) {
		ticks <- time.Time{}
	}
	return badger.Open(badger.Options{
		Dir: s.folder, Create: s.create, Logger: s.Logger, OnFailure: s.OnFailure,
		Buckets:       s.buckets(),
		CacheBytes:    pick[int64](s.rng, 1<<20, 64<<20),
		MemTableBytes: pick[int64](s.rng, 2<<20, 8<<20, 0),
		EncryptionKey: bytes.Repeat([]byte("k"), pick(s.storeRand, 0, 16, 24, 32)),
		Collect:       ticks,
	})
}

func openMemory(s startOptions) (storage.Engine, error) {
	return memory.Driver().Open(s.folder, s.create, s.Options)
}
