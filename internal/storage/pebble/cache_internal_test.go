package pebble

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestSmallCacheKeepsBlocks checks that the log and the memtables leave room in a cache that is smaller than a segment.
func TestSmallCacheKeepsBlocks(t *testing.T) {
	o := storage.Options{FS: faultfs.NewDisk().FS(), CacheBytes: minSegmentBytes, MayLog: func() bool { return true }}
	e, err := Open(Options{Options: o, Folder: "data", Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	inTable, inLog := []byte("a"), []byte("b")
	for range 8 { // the memtables reach their full size, as after the replay of a segment
		if err := e.replay(slices.Values([]kvstore.Write{{Key: inTable, Value: make([]byte, 1<<20)}}), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := e.db.Set(inTable, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	if err := e.db.Flush(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: inLog, Value: []byte("v")}}, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	const gets = 100
	before := e.db.Metrics().BlockCache.Misses
	for range gets {
		if value, err := e.Get(inTable); err != nil || string(value) != "v" {
			t.Fatalf("%q, %v", value, err)
		}
	}
	if misses := e.db.Metrics().BlockCache.Misses - before; misses >= gets {
		t.Errorf("%d gets of one key have missed the cache %d times", gets, misses)
	}
}
