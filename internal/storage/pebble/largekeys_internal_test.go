package pebble

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

func TestLargeValueHasATableOfItsOwn(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	e, err := Open(Options{
		Folder: t.TempDir(), Create: true,
		FS: vfs.OS(), Logger: slog.New(slog.DiscardHandler), MayLog: func() bool { return true },
	})
	check(err)
	defer func() { check(e.Close()) }()
	large := []byte("m")
	wantOwnTables := func(after string) {
		t.Helper()
		levels, err := e.db.SSTables()
		check(err)
		tables := slices.Concat(levels...)
		for _, table := range tables {
			first, last := table.Smallest.UserKey, table.Largest.UserKey
			if bytes.Compare(first, large) <= 0 && bytes.Compare(large, last) <= 0 && !bytes.Equal(first, last) || len(tables) < 3 {
				t.Errorf("after %s, one of %d tables has the keys %q to %q", after, len(tables), first, last)
			}
		}
	}
	for range 2 {
		done := make(chan error, 1)
		batch := []kvstore.Write{{Key: []byte("a"), Value: large}, {Key: large, Value: make([]byte, largeValueBytes)}, {Key: []byte("z"), Value: large}}
		e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
		check(<-done)
		check(e.log.Settle(nil, nil))
	}
	wantOwnTables("a write-back")
	check(e.db.Compact(t.Context(), []byte("a"), []byte("zz"), false))
	wantOwnTables("a compaction")
}
