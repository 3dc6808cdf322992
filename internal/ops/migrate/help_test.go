//go:build long || race

package migrate_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// smallEngines returns the engines that can use a disk in memory. Their tables and
// segments are small.
func smallEngines() []storage.Driver {
	l, p := lss.Driver(), pebble.Driver()
	l.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		o.Background = storage.AtRate(1 << 40)
		return lss.Open(lss.Options{Options: o, Folder: dir, Create: create, SegmentBytes: 32 << 10})
	}
	p.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		o.CacheBytes = 1 << 20
		return pebble.Open(pebble.Options{Options: o, Folder: dir, Create: create, MemTableBytes: 64 << 10})
	}
	return []storage.Driver{l, p}
}

// durableEngines returns the names of all engines that support migrations.
func durableEngines() []string {
	var names []string
	for _, d := range engines.Drivers() {
		if d.Durable {
			names = append(names, d.Name)
		}
	}
	return names
}

// formatOf returns the format of a directory that was created for an engine, or migrated to it.
func formatOf(engine string) int {
	if engine == pebble.Name {
		return storage.FormatPlain
	}
	return storage.FormatLayered // its records are compressed
}

// data is the expected content of a store.
type data map[string]string

// randomWrites returns random writes, and applies them to d.
func (d data) randomWrites(rng *rand.Rand, keys int) []kvstore.Write {
	var batch []kvstore.Write
	for range keys {
		key := fmt.Sprintf("key/%03d", rng.IntN(4*keys))
		if rng.IntN(4) == 0 {
			delete(d, key)
			batch = append(batch, kvstore.Write{Key: []byte(key), Delete: true})
			continue
		}
		value := strings.Repeat(fmt.Sprintf("%x,", rng.Uint64()), rng.IntN(60))
		d[key] = value
		batch = append(batch, kvstore.Write{Key: []byte(key), Value: []byte(value)})
	}
	return batch
}

// edgeCases adds unusual keys and values, and returns the writes for them.
func (d data) edgeCases() []kvstore.Write {
	maps.Copy(d, data{
		"empty value": "", "\x00": "\x00", "\xff\xff": "\xff", "\xff\xff\x00": "last",
		strings.Repeat("k", 4096): "a long key", "large": strings.Repeat("large ", 40_000),
	})
	var batch []kvstore.Write
	for key, value := range d {
		batch = append(batch, kvstore.Write{Key: []byte(key), Value: []byte(value)})
	}
	return batch
}

// node is the data directory of a node.
type node struct {
	dir     string
	fs      vfs.FS
	drivers []storage.Driver
	data    data
}

// open opens the directory as a node does that is configured for this engine.
func (n *node) open(engine string) (storage.Engine, storage.Identity, error) {
	return storage.Open(storage.Options{Engine: engine, Dir: n.dir, Node: "n1", FS: n.fs, CacheBytes: 1 << 20}, n.drivers...)
}

// commit starts the engine, commits the batches, and stops it.
func (n *node) commit(t testing.TB, engine string, batches ...[]kvstore.Write) storage.Identity {
	t.Helper()
	e, identity, err := n.open(engine)
	if err != nil {
		t.Fatal(err)
	}
	for _, batch := range batches {
		done := make(chan error, 1)
		e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return identity
}

// check opens the directory with an engine, and compares the identity and the data.
func (n *node) check(engine string, identity storage.Identity) error {
	e, got, err := n.open(engine)
	if err != nil {
		return err
	}
	identity.Engine, identity.Format = engine, got.Format
	if got != identity {
		err = fmt.Errorf("the identity is %+v, want %+v", got, identity)
	}
	return errors.Join(err, n.data.equal(e), e.Close())
}

func (d data) equal(e storage.Engine) error {
	got := make(data)
	_, err := e.Scan(nil, nil, kvstore.Limit{Keys: math.MaxInt, Bytes: math.MaxInt}, func(k, v []byte) bool {
		got[string(k)] = string(v)
		return true
	})
	if err != nil || maps.Equal(got, d) {
		return err
	}
	for key, want := range d {
		if value, ok := got[key]; !ok || value != want {
			return fmt.Errorf("key %.20q has %d bytes (%v), want %d", key, len(value), ok, len(want))
		}
	}
	return fmt.Errorf("the store has %d keys, want %d", len(got), len(d))
}

// options returns the options of a migration of the directory.
func (n *node) options(to string) migrate.Options {
	return migrate.Options{Dir: n.dir, To: to, FS: n.fs}.Small()
}

// names returns the entries of the directory.
func (n *node) names(t testing.TB) string {
	t.Helper()
	fs := n.fs
	if fs == nil {
		fs = vfs.OS()
	}
	names, err := fs.List(n.dir)
	if err != nil {
		t.Fatal(err)
	}
	found := make(data)
	for _, name := range names {
		found[name] = ""
	}
	return strings.Join(sorted(found), " ")
}
