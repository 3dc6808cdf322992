package pebble_test

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// smallMemTable is so small that memtables are flushed, logs reused and tables
// compacted after a few dozen writes.
const smallMemTable = 32 << 10

// options returns the options of an engine with small memtables, whose log begins with the third commit.
func options(fs vfs.FS, create bool) pebble.Options {
	return pebble.Options{
		FS: fs, CacheBytes: 1 << 20, MayLog: logAfter(2), Logger: slog.New(slog.DiscardHandler),
		Folder: "data", Create: create, MemTableBytes: smallMemTable,
	}
}

func mustOpen(t testing.TB, o pebble.Options) *pebble.Engine {
	t.Helper()
	e, err := pebble.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestEngine(t *testing.T) {
	t.Run("memory", func(t *testing.T) { storagetest.Run(t, openMemory) })
	t.Run("os", func(t *testing.T) { storagetest.Run(t, openOS) })
}

func TestModel(t *testing.T) { storagetest.Model(t, openMemory) }

func openMemory(t testing.TB) storage.Engine {
	return mustOpen(t, options(faultfs.NewDisk().FS(), true))
}

func openOS(t testing.TB) storage.Engine {
	return mustOpen(t, pebble.Options{
		FS: vfs.OS(), CacheBytes: storage.DefaultCacheBytes, MayLog: logAfter(0), Logger: slog.New(slog.DiscardHandler),
		Folder: t.TempDir(), Create: true,
	})
}

func BenchmarkEngine(b *testing.B) { storagetest.Bench(b, openOS) }

// crashDisk implements storagetest.CrashDisk.
type crashDisk struct {
	disk   *faultfs.Disk
	engine storage.Engine // nil when none is open
	made   bool
}

func (m *crashDisk) Open(t testing.TB) storage.Engine {
	t.Helper()
	m.engine = mustOpen(t, options(m.disk.FS(), !m.made))
	m.made = true
	return m.engine
}

// Crash replaces the disk by what a power cut leaves of it. The engine is closed on the
// old disk.
func (m *crashDisk) Crash(t testing.TB, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	keep := []int{0, 30, 70, 100}[rng.IntN(4)]
	m.disk = m.disk.PowerCut(rng, keep)
	if m.engine != nil {
		if err := m.engine.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		m.engine = nil
	}
}

func TestCrash(t *testing.T) {
	storagetest.Crash(t, func(testing.TB) storagetest.CrashDisk {
		return &crashDisk{disk: faultfs.NewDisk()}
	})
}
