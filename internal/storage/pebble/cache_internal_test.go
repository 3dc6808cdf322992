package pebble

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestSmallCacheKeepsBlocks checks that the log leaves room in a cache that is smaller than a segment.
func TestSmallCacheKeepsBlocks(t *testing.T) {
	o := storage.Options{FS: faultfs.NewDisk().FS(), CacheBytes: minSegmentBytes, MayLog: func() bool { return true }}
	e, err := Open(Options{Options: o, Folder: "data", Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	inTable, inLog := []byte("a"), []byte("b")
	if err := e.db.Set(inTable, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	if err := e.db.Flush(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	e.Commit([]core.Write{{Key: inLog, Value: []byte("v")}}, core.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	const gets = 100
	for range gets {
		if value, err := e.Get(inTable); err != nil || string(value) != "v" {
			t.Fatalf("%q, %v", value, err)
		}
	}
	if misses := e.db.Metrics().BlockCache.Misses; misses >= gets {
		t.Errorf("%d gets of one key have missed the cache %d times", gets, misses)
	}
}
