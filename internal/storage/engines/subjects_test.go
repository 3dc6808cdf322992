//go:build long || race

package engines_test

import (
	"math/rand/v2"
	"sync/atomic"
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
	folder string
	create bool
	rng    *rand.Rand
}

// pick returns one of the values at random.
func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// buckets returns histogram bounds or nil.
func (s startOptions) buckets() []time.Duration {
	return pick(s.rng, nil, []time.Duration{time.Microsecond, time.Millisecond})
}

// openWith returns a function that opens a data directory, with an engine that open
// returns. With a key file it is encrypted.
func openWith(d storage.Driver, open func(startOptions) (storage.Engine, error), keys string) func(string, vfs.FS, *rand.Rand) (storage.Engine, error) {
	return func(dir string, fs vfs.FS, rng *rand.Rand) (storage.Engine, error) {
		d.Open = func(folder string, create bool, o storage.Options) (storage.Engine, error) {
			return open(startOptions{o, folder, create, rng})
		}
		if keys != "" {
			d = encrypted.Add(d)
		}
		e, _, err := storage.Open(storage.Options{Engine: d.Name, Dir: dir, Node: "n1", KeyFile: keys, FS: fs}, d)
		return e, err
	}
}

func openPebble(s startOptions) (storage.Engine, error) {
	s.Buckets, s.CacheBytes = s.buckets(), pick[int64](s.rng, 1, 64<<10, 1<<20, 64<<20)
	var commits atomic.Int64
	withoutLog := pick[int64](s.rng, 0, 0, 0, 5, 1<<60)
	s.MayLog = func() bool { return commits.Add(1) > withoutLog }
	return pebble.Open(pebble.Options{
		Options: s.Options, Folder: s.folder, Create: s.create,
		MemTableBytes: pick[uint64](s.rng, 16<<10, 32<<10, 256<<10, 1<<20, 0),
	})
}

func openLSS(s startOptions) (storage.Engine, error) {
	s.Buckets = s.buckets()
	segmentBytes := pick(s.rng, 4<<10, 8<<10, 32<<10, 256<<10, 1<<20)
	s.Background = storage.AtRate(pick[int64](s.rng, 64<<10, 1<<20, 1<<40))
	return lss.Open(lss.Options{Options: s.Options, Folder: s.folder, Create: s.create, SegmentBytes: segmentBytes})
}

func openBolt(s startOptions) (storage.Engine, error) {
	s.Buckets = s.buckets()
	return bolt.Open(bolt.Options{Options: s.Options, Folder: s.folder, Create: s.create, MaxBytes: pick(s.rng, 0, 1<<40)})
}

// openBadger collects garbage a random number of times at the start, and never later.
func openBadger(s startOptions) (storage.Engine, error) {
	ticks := make(chan time.Time, 10)
	for range s.rng.IntN(cap(ticks)) {
		ticks <- time.Time{}
	}
	s.Buckets, s.CacheBytes = s.buckets(), pick[int64](s.rng, 1<<20, 64<<20)
	return badger.Open(badger.Options{
		Options: s.Options, Folder: s.folder, Create: s.create,
		MemTableBytes: pick[int64](s.rng, 2<<20, 8<<20, 0), Collect: ticks,
	})
}

func openMemory(s startOptions) (storage.Engine, error) {
	return memory.Driver().Open(s.folder, s.create, s.Options)
}
