package lss_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// TestManyRestarts restarts and crashes a store many times. Tombstones are merged before
// the records that they delete. No deleted key may return, and no value may be lost.
func TestManyRestarts(t *testing.T) {
	long.Only(t)
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 7))
		disk, h := faultfs.NewDisk(), storagetest.NewHistory()
		var merges uint64
		least := 0
		for start := range 25 {
			e := mustOpen(t, options(disk.FS(), start == 0))
			if _, err := h.Check(e, least, h.Committed()); err != nil {
				t.Fatalf("seed %d, start %d: %v", seed, start, err)
			}
			done := make(chan error, 1)
			for range 20 + rng.IntN(60) {
				h.Commit(e, rng, kvstore.Durability(rng.IntN(2)), []int{20, 500, 8000}[rng.IntN(3)], done)
				if err := <-done; err != nil {
					t.Fatal(err)
				}
			}
			mustCommit(t, e) // syncs the history
			merges += e.Stats().Compactions
			if start%2 == 0 {
				disk = disk.PowerCut(rng, []int{0, 50, 100}[rng.IntN(3)])
			}
			least = h.Committed()
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if merges == 0 {
			t.Errorf("seed %d: nothing was merged", seed)
		}
	}
}

// TestDiskUsage checks that the size of a store follows its data, after many writes, deletes
// and restarts.
func TestDiskUsage(t *testing.T) {
	disk := faultfs.NewDisk()
	for start := range 10 {
		e := mustOpen(t, options(disk.FS(), start == 0))
		churn(t, e, 300)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	e := mustOpen(t, options(disk.FS(), false))
	var s storage.Stats
	for s = e.Stats(); s.CompactionDebt > 0 || s.DiskBytes > 8*smallSegment; s = e.Stats() {
		churn(t, e, 1) // wait for the merger; if it never merges, the test times out
	}
	if s.Keys != 0 {
		t.Errorf("%d keys, want 0 after all were deleted", s.Keys)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if n := len(names(t, disk.FS())); n > 40 {
		t.Errorf("an empty store has %d files: %q", n, names(t, disk.FS()))
	}
}

// TestKillThenPowerCut kills the process, starts the engine again, and then cuts the power. The
// third start must have everything that the second one returned, although the first one
// had not synced it.
func TestKillThenPowerCut(t *testing.T) {
	disk := faultfs.NewDisk()
	var killed atomic.Bool
	e := mustOpen(t, options(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if killed.Load() && faultfs.Mutates(op) {
			return faultfs.ErrInjected
		}
		return nil
	}), true))
	value := make([]byte, 30_000) // each fills a segment, so all segments but the last are synced
	for i := range 5 {
		if err := commit(e, kvstore.NoSync, kvstore.Write{Key: fmt.Append(nil, i), Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	if err := commit(e, kvstore.NoSync, kvstore.Write{Key: []byte("large"), Value: make([]byte, 1<<20)}); err != nil {
		t.Fatal(err)
	}
	for { // wait until the large value is written; no commit asked for a sync
		if s := e.Stats(); s.MemoryBytes < 1<<20 || s.DiskBytes > 1<<20 {
			break
		}
	}
	killed.Store(true)
	if err := commit(e, kvstore.Sync); !errors.Is(err, storage.ErrFailed) {
		t.Fatalf("commit with sync after the kill: %v, want ErrFailed", err)
	}
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Fatalf("close after the kill: %v, want ErrFailed", err)
	}
	e = mustOpen(t, options(disk.FS(), false))
	if n := e.Stats().Keys; n != 6 {
		t.Fatalf("%d keys after the restart, want 6", n)
	}
	disk = disk.PowerCut(nil, 0)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = mustOpen(t, options(disk.FS(), false))
	if v, err := e.Get([]byte("large")); err != nil || len(v) != 1<<20 {
		t.Errorf("after the power cut the large value has %d bytes, %v; the start before had all of it", len(v), err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestBackground checks that merging waits for the admission of each step, keeps its
// admission until nothing is left to merge, and reports how much it copies.
func TestBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &manualAdmission{steps: make(chan struct{})}
		o := options(faultfs.NewDisk().FS(), true)
		o.Background = g
		e := mustOpen(t, o)
		value := make([]byte, 1000)
		for i := range 300 {
			key := fmt.Append(nil, "churn ", i%50)
			if i%100 == 0 {
				key = fmt.Append(nil, "stays ", i)
			}
			mustCommit(t, e, kvstore.Write{Key: key, Value: value})
		}
		synctest.Wait()
		s := e.Stats()
		if s.CompactionDebt == 0 || g.requested.Load() != 1 || g.admitted.Load() {
			t.Fatalf("%d steps are requested with %d bytes to merge; want one that waits", g.requested.Load(), s.CompactionDebt)
		}
		before := s.Compactions
		for steps := int64(1); e.Stats().CompactionDebt > 0; steps++ {
			held := g.admitted.Load()
			g.steps <- struct{}{}
			synctest.Wait()
			switch n := g.requested.Load(); {
			case n > steps+1:
				t.Fatalf("%d steps are requested after %d were admitted", n, steps)
			case steps > 1 && !held:
				t.Error("Done was called between two steps")
			}
		}
		if g.admitted.Load() {
			t.Error("nothing is left to merge, but Done was not called")
		}
		// The three "stays" values were in the first segments, so they are copied.
		if n := g.bytes.Load(); n < 3*1000 || e.Stats().Compactions == before {
			t.Errorf("%d bytes were copied by %d merges", n, e.Stats().Compactions-before)
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	})
}
