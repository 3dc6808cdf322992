package pebble

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestFiltersOfLevels checks that filters exclude missing keys in all levels. In the
// last one they do so only while many keys are missing.
func TestFiltersOfLevels(t *testing.T) {
	e, err := Open(Options{
		FS: faultfs.NewDisk().FS(), CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler),
		Folder: "data", Create: true, MemTableBytes: 4 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	const keys = 512 // fit into the first memtable
	for range 2 {    // create two overlapping tables, so that neither can move to the next level unchanged
		for i := range keys {
			e.Commit([]kvstore.Write{{Key: fmt.Appendf(nil, "key-%04d", i), Value: make([]byte, 100)}}, kvstore.NoSync, func(error) {})
		}
		if err := e.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if m := e.db.Metrics(); m.Levels[0].TablesCount == 0 {
		t.Fatal("the first level has no table")
	}
	if hits, misses := readMissing(t, e, keys); hits < 2*keys*9/10 || misses > keys/10 {
		t.Errorf("%d missing keys in two tables of the first level: the filters excluded %d reads, and did not exclude %d", keys, hits, misses)
	}
	if err := e.db.Compact(context.Background(), []byte("a"), []byte("z"), false); err != nil {
		t.Fatal(err)
	}
	m := e.db.Metrics()
	if last := m.Levels[len(m.Levels)-1]; last.TablesCount == 0 || m.ReadAmp() != 1 {
		t.Errorf("the last level has %d tables, and a read checks %d", last.TablesCount, m.ReadAmp())
	}
	for range 2 { // the first round begins after missing keys, the second one after existing keys
		if hits, _ := readMissing(t, e, keys); hits < keys*9/10 {
			t.Errorf("the filter of the last level excluded %d of %d missing keys", hits, keys)
		}
		for i := range keys {
			if value, err := e.Get(fmt.Appendf(nil, "key-%04d", i)); len(value) != 100 || err != nil {
				t.Fatalf("key %d has %d bytes: %v", i, len(value), err)
			}
		}
		if hits, misses := readMissing(t, e, 1); hits+misses > 0 {
			t.Error("a get uses the filter of the last level, although few keys are missing")
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// readMissing reads keys that do not exist. It returns how many reads the filters
// excluded, and how many they did not.
func readMissing(t *testing.T, e *Engine, keys int64) (hits, misses int64) {
	t.Helper()
	before := e.db.Metrics().Filter
	for i := range keys {
		if _, err := e.Get(fmt.Appendf(nil, "key-%04d-", i)); !errors.Is(err, kvstore.ErrNotFound) {
			t.Fatalf("get: %v", err)
		}
	}
	after := e.db.Metrics().Filter
	return after.Hits - before.Hits, after.Misses - before.Misses
}
