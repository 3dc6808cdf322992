package storagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Restart tests an engine over several starts and clean shutdowns.
func Restart(t *testing.T, s Subject) {
	for name, test := range map[string]func(*testing.T, func() storage.Engine, bool){
		"CloseMakesDurable":  testCloseMakesDurable,
		"ClosedIsNotApplied": testClosedIsNotApplied,
		"StatsBeginAnew":     testStatsStartAtZero,
	} {
		t.Run(name, func(t *testing.T) {
			dir, rng := t.TempDir(), rand.New(rand.NewPCG(15, 16))
			test(t, func() storage.Engine {
				e, err := s.Open(dir, vfs.OS(), rng)
				must(t, "open", err)
				return e
			}, s.Durable)
		})
	}
}

// testCloseMakesDurable closes an engine directly after commits without a sync.
func testCloseMakesDurable(t *testing.T, open func() storage.Engine, durable bool) {
	want := make(model)
	for start := range 5 {
		e := open()
		must(t, fmt.Sprintf("start %d", start), equal(all(t, e), want.pairs(nil, nil)))
		for i := range 50 {
			batch := []kvstore.Write{set(fmt.Sprintf("key %02d", (start*7+i*3)%60), fmt.Sprintf("%d/%d", start, i)), remove(fmt.Sprintf("key %02d", i))}
			want = want.apply(batch)
			e.Commit(batch, kvstore.NoSync, func(err error) { check(t, "completion", err) })
		}
		mustClose(t, e)
		if !durable {
			want = make(model)
		}
	}
}

// testClosedIsNotApplied closes an engine while several callers commit. At the next
// start, commits that failed with ErrClosed must be missing, and all others must exist.
func testClosedIsNotApplied(t *testing.T, open func() storage.Engine, durable bool) {
	const callers = 4
	for range 5 {
		e := open()
		var mu sync.Mutex // guards taken and refused
		var taken, refused []string
		var running sync.WaitGroup
		begun := make(chan struct{}, callers)
		for c := range callers {
			running.Go(func() {
				for i, done := 0, false; !done; i++ {
					key := fmt.Sprintf("%d/%d", c, i)
					err := storage.Commit(e, kvstore.Durability(i%2), set(key, "v"))
					if i == 0 {
						begun <- struct{}{}
					}
					mu.Lock()
					switch {
					case err == nil:
						taken = append(taken, key)
					case errors.Is(err, storage.ErrClosed):
						refused = append(refused, key)
						done = true
					default:
						t.Errorf("commit while the engine closes: %v", err)
						done = true
					}
					mu.Unlock()
				}
			})
		}
		for range callers {
			<-begun
		}
		mustClose(t, e)
		running.Wait()
		e = open()
		for _, key := range taken {
			if _, ok := get(t, e, key); ok != durable {
				t.Errorf("%q, whose commit succeeded, exists after a restart: %v", key, ok)
			}
		}
		for _, key := range refused {
			if _, ok := get(t, e, key); ok {
				t.Errorf("%q exists, although its commit was refused", key)
			}
		}
		put(t, e, removals(slices.Concat(taken, refused))...)
		mustClose(t, e)
	}
}

func removals(keys []string) []kvstore.Write {
	var batch []kvstore.Write
	for _, key := range keys {
		batch = append(batch, remove(key))
	}
	return batch
}

// testStatsStartAtZero checks the counters over two starts.
func testStatsStartAtZero(t *testing.T, open func() storage.Engine, durable bool) {
	for start := range 2 {
		e := open()
		if n := e.Stats().Commits; n != 0 {
			t.Errorf("start %d: %d commits counted before the first", start, n)
		}
		before := e.Stats().Fsyncs
		for i := range 10 {
			put(t, e, set(fmt.Sprintf("%d/%d", start, i), "value"))
		}
		s := e.Stats()
		if s.Commits != 10 {
			t.Errorf("start %d: %d commits counted, want 10", start, s.Commits)
		}
		if s.Keys != -1 && s.Keys != int64(len(all(t, e))) {
			t.Errorf("start %d: %d keys counted, want %d", start, s.Keys, len(all(t, e)))
		}
		if synced := s.Fsyncs > before; synced != durable {
			t.Errorf("start %d: ten synced commits changed the fsyncs from %d to %d", start, before, s.Fsyncs)
		}
		if (s.DiskBytes > 0) != durable || s.LogBytes > s.DiskBytes {
			t.Errorf("start %d: %d bytes on the disk, and %d in a log", start, s.DiskBytes, s.LogBytes)
		}
		mustClose(t, e)
	}
}
