package pebble_test

import (
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// mustCommit commits one pair and waits for its completion.
func mustCommit(t *testing.T, e *pebble.Engine, key string, value []byte, d kvstore.Durability) {
	t.Helper()
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte(key), Value: value}}, d, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// stallsWhile commits while the disk blocks the operations for which held returns true,
// until commits stall. Then it unblocks the disk. It returns the statistics during the
// stall, and after it.
func stallsWhile(t *testing.T, held func(op faultfs.Op) bool) (during, after storage.Stats) {
	t.Helper()
	hold := make(chan struct{})
	release := sync.OnceFunc(func() { close(hold) })
	var opened atomic.Bool
	disk := faultfs.Watch(faultfs.NewDisk().FS(), func(op faultfs.Op) error {
		if opened.Load() && held(op) {
			<-hold
		}
		return nil
	})
	e := mustOpen(t, options(disk, true))
	opened.Store(true)
	stop, stopped := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() {
		release()
		<-stopped
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	go func() {
		defer close(stopped)
		value := make([]byte, 1<<10)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				e.Commit([]kvstore.Write{{Key: fmt.Append(nil, i%64), Value: value}}, kvstore.NoSync, func(error) {})
			}
		}
	}()
	for during = e.Stats(); during.Stalls == 0; during = e.Stats() {
		runtime.Gosched()
	}
	close(stop)
	release()
	<-stopped
	return during, e.Stats()
}

// TestStallForMemory checks that a stall for memory is reported while the disk cannot
// write tables, and that its duration is counted.
func TestStallForMemory(t *testing.T) {
	during, after := stallsWhile(t, func(op faultfs.Op) bool {
		// A write-back creates its tables under temporary names. If it could end, so could the stall, before the test has seen it.
		kind := filepath.Ext(op.Path)
		return op.Kind == errorfs.OpCreate && (kind == ".sst" || kind == ".dbtmp")
	})
	if by := during.StallsBy[storage.StallMemory]; by.Count == 0 || during.Stalls != by.Count {
		t.Errorf("while no table can be written there are %d stalls, %d of them for memory", during.Stalls, by.Count)
	}
	by := after.StallsBy[storage.StallMemory]
	if by.Spent <= during.StallsBy[storage.StallMemory].Spent || after.Stalled < by.Spent {
		t.Errorf("the stall took %v of %v in total; during the stall the total was %v", by.Spent, after.Stalled, during.Stalled)
	}
}

// TestCacheBytes checks that a larger cache avoids reads.
func TestCacheBytes(t *testing.T) {
	long.Only(t)
	const keys, size = 4096, 1 << 10
	misses := func(cacheBytes int64) uint64 {
		o := options(faultfs.NewDisk().FS(), true)
		o.CacheBytes = cacheBytes
		e := mustOpen(t, o)
		for i := range keys {
			mustCommit(t, e, fmt.Sprintf("key-%04d", i), make([]byte, size), kvstore.NoSync)
		}
		readAll := func() storage.Stats {
			for i := range keys {
				if _, err := e.Get(fmt.Appendf(nil, "key-%04d", i)); err != nil {
					t.Fatal(err)
				}
			}
			return e.Stats()
		}
		moved := func(a, b storage.Stats) bool { return a.Flushes != b.Flushes || a.Compactions != b.Compactions }
		before, once, again := e.Stats(), readAll(), readAll()
		for moved(before, again) { // flushes and compactions create new blocks
			before, once, again = again, readAll(), readAll()
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		return again.CacheMisses - once.CacheMisses
	}
	small, large := misses(1<<20), misses(64<<20)
	if small < keys/64 || large > small/10 {
		t.Errorf("reading 4 MiB again misses %d blocks with a cache of 1 MiB, and %d with 64 MiB", small, large)
	}
}
