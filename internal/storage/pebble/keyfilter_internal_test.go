package pebble

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// filtered is an engine with a filter for filteredKeys, whose background work takes a step when the test allows it.
type filtered struct {
	*Engine
	t     *testing.T
	steps chan struct{}
}

const filteredKeys = 2048

func testFiltered(t *testing.T, test func(f *filtered)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &filtered{t: t, steps: make(chan struct{})}
		o := storage.Options{FS: faultfs.NewDisk().FS(), CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler), Background: f}
		var err error
		if f.Engine, err = Open(Options{Options: o, Folder: "data", Create: true}); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = f.Close() }()
		f.filter.words = filteredKeys / keysPerWord
		test(f)
	})
}

func (f *filtered) Done() {}

func (f *filtered) Step(_ int, quit <-chan struct{}) bool {
	select {
	case f.steps <- struct{}{}:
		return true
	case <-quit:
		return false
	}
}

// step lets a scan take one step, and reports whether one was running.
func (f *filtered) step() bool {
	synctest.Wait()
	defer synctest.Wait()
	select {
	case <-f.steps:
		return true
	default:
		return false
	}
}

// scan lets a scan take all its steps, and reports whether one was running.
func (f *filtered) scan() (ran bool) {
	for f.step() {
		ran = true
	}
	return ran
}

func recordsOf(name string, keys, valueBytes int) (batch []kvstore.Write) {
	for i := range keys {
		key := kvstore.NewKey(fmt.Append(nil, name, i))
		storeKey := key.Data()
		if i%2 == 1 {
			storeKey = kvstore.NewGuardedKey(1, key).Data()
		}
		batch = append(batch, kvstore.Write{Key: storeKey, Value: make([]byte, valueBytes)})
	}
	return batch
}

func (f *filtered) store(batch []kvstore.Write, d kvstore.Durability) []kvstore.Write {
	done := make(chan error, 1)
	f.Commit(batch, d, func(err error) { done <- err })
	if err := <-done; err != nil {
		f.t.Fatal(err)
	}
	return batch
}

// get reads the keys of a batch, and returns how many needed a lookup that found nothing.
func (f *filtered) get(batch []kvstore.Write, want error) (misses uint64) {
	f.t.Helper()
	before := f.filter.misses.Load()
	for _, w := range batch {
		if _, err := f.Get(w.Key); !errors.Is(err, want) {
			f.t.Fatalf("the get of %q returns %v, want %v", w.Key, err, want)
		}
	}
	return f.filter.misses.Load() - before
}

func (f *filtered) getMissing() (misses uint64) {
	f.t.Helper()
	return f.get(recordsOf("missing", minMisses, 0), kvstore.ErrNotFound)
}

func (f *filtered) wantFewLookups() {
	f.t.Helper()
	if misses := f.getMissing(); misses > minMisses/20 {
		f.t.Errorf("%d of %d missing keys need a lookup", misses, minMisses)
	}
}

// Commits and ingests come before the scan, between its steps, and after it.
func TestKeyFilterHasAllKeys(t *testing.T) {
	testFiltered(t, func(f *filtered) {
		all := f.store(append(recordsOf("old", 300, scanStepBytes/100), kvstore.Write{Key: kvstore.NewKey([]byte("k")).Hint(), Value: []byte("v")}), kvstore.NoSync)
		f.getMissing()
		steps := 0
		for ; f.step(); steps++ {
			all = append(all, f.store(recordsOf(fmt.Sprint(steps, "committed"), 50, 1), kvstore.Sync)...)
			all = append(all, f.store(recordsOf(fmt.Sprint(steps, "ingested"), 50, 1), kvstore.Bulk)...)
			f.get(all, nil)
		}
		if steps < 3 {
			f.t.Errorf("the scan has taken %d steps, want at least 3", steps)
		}
		f.wantFewLookups()
	})
}

func TestKeyFilterIsBuiltDuringACommit(t *testing.T) {
	testFiltered(t, func(f *filtered) {
		batch := recordsOf("new", 10, 1)
		f.filter.addDuring(slices.Values(batch), func() {
			f.getMissing()
			f.scan()
			if _, err := f.apply(batch, kvstore.NoSync); err != nil {
				f.t.Fatal(err)
			}
		})
		f.get(batch, nil)
		f.wantFewLookups()
	})
}

func TestKeyFilterDropsRemovedKeys(t *testing.T) {
	testFiltered(t, func(f *filtered) {
		f.getMissing()
		f.scan()
		removed := f.store(recordsOf("missing", minMisses, 1), kvstore.NoSync)
		for i := range removed {
			removed[i] = kvstore.Write{Key: removed[i].Key, Delete: true}
		}
		f.store(removed, kvstore.NoSync)
		f.getMissing()
		f.scan()
		f.wantFewLookups()
	})
}

func TestKeysThatDoNotFitNeedNoFilter(t *testing.T) {
	testFiltered(t, func(f *filtered) {
		all := f.store(recordsOf("old", filteredKeys+1, 1), kvstore.NoSync)
		f.getMissing()
		if !f.scan() || f.filter.current.Load() != nil {
			f.t.Error("want a scan that leaves no filter")
		}
		f.get(all, nil)
		f.getMissing()
		if f.step() {
			f.t.Error("the next scan begins as early as the first one")
		}
	})
}
