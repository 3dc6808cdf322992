package lss_test

import (
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// smallSegment is so small that segments are sealed, merged and reused after a few
// dozen writes.
const smallSegment = 32 << 10

// options returns the options of an engine with small segments.
func options(fs vfs.FS, create bool) lss.Options {
	return lss.Options{
		FS: fs, Logger: slog.New(slog.DiscardHandler), Background: admitAll{},
		Folder: "data", Create: create, SegmentBytes: smallSegment,
	}
}

// admitAll admits all background work at once.
type admitAll struct{}

func (admitAll) Step(int, <-chan struct{}) bool { return true }
func (admitAll) Done()                          {}

// manualAdmission admits one step of background work for each element of steps. It admits none if
// steps is nil.
type manualAdmission struct {
	steps     chan struct{}
	requested atomic.Int64 // steps that were requested
	bytes     atomic.Int64 // sum of the sizes of admitted steps
	admitted  atomic.Bool  // a step was admitted, and Done was not called since
}

func (g *manualAdmission) Step(bytes int, quit <-chan struct{}) bool {
	g.requested.Add(1)
	select {
	case <-quit:
		return false
	case <-g.steps:
		g.bytes.Add(int64(bytes))
		g.admitted.Store(true)
		return true
	}
}

func (g *manualAdmission) Done() { g.admitted.Store(false) }

func mustOpen(t testing.TB, o lss.Options) *lss.Engine {
	t.Helper()
	e, err := lss.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestEngine(t *testing.T) {
	t.Run("memory", func(t *testing.T) { storagetest.Run(t, openMemory) })
	t.Run("os", func(t *testing.T) {
		long.Only(t)
		storagetest.Run(t, openOS)
	})
}

func TestModel(t *testing.T) { storagetest.Model(t, openMemory) }

func openMemory(t testing.TB) storage.Engine {
	o := options(faultfs.NewDisk().FS(), true)
	o.ScrubInterval = time.Millisecond // scrubs all the time, to provoke races
	return mustOpen(t, o)
}

func openOS(t testing.TB) storage.Engine {
	return mustOpen(t, lss.Options{
		FS: vfs.OS(), Logger: slog.New(slog.DiscardHandler),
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
