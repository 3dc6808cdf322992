package pebble

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// fixedSpaceFS always reports the same free space.
type fixedSpaceFS struct {
	vfs.FS
	free uint64
}

func (f fixedSpaceFS) GetDiskUsage(string) (pebblefs.DiskUsage, error) {
	return pebblefs.DiskUsage{AvailBytes: f.free, TotalBytes: 1 << 40}, nil
}

// Deletes all over the ring must not share a table if the disk has no space for its compaction.
func TestTablesAreSplitOnNearlyFullDisk(t *testing.T) {
	long.Only(t)
	const storeBytes = 32 << 20
	for _, useLog := range []bool{true, false} {
		if got := widestTableAfterDeletes(t, storeBytes, storeBytes, useLog); got > storeBytes/4 {
			t.Errorf("with little space (log: %v), one table spans %d bytes", useLog, got)
		}
	}
	if got := widestTableAfterDeletes(t, storeBytes, 100*storeBytes, true); got < storeBytes/2 {
		t.Errorf("with ample space, the widest table spans only %d bytes", got)
	}
}

// widestTableAfterDeletes fills a store, deletes all keys, and returns the most bytes that a table of these deletes overlaps.
func widestTableAfterDeletes(t *testing.T, storeBytes, free uint64, useLog bool) uint64 {
	const keys = 32
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	e, err := Open(Options{
		Folder: t.TempDir(), Create: true,
		FS: fixedSpaceFS{vfs.OS(), free}, Logger: slog.New(slog.DiscardHandler), MayLog: func() bool { return useLog },
	})
	check(err)
	defer func() { check(e.Close()) }()
	commit := func(batch []kvstore.Write, d kvstore.Durability) {
		done := make(chan error, 1)
		e.Commit(batch, d, func(err error) { done <- err })
		check(<-done)
	}
	value := make([]byte, storeBytes/keys)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	var deletes []kvstore.Write
	for n := range ring.Position(keys) {
		key, _ := kvstore.DataRange(n*(^ring.Position(0)/keys+1), 0)
		commit([]kvstore.Write{{Key: key, Value: value}}, kvstore.Bulk)
		deletes = append(deletes, kvstore.Write{Key: key, Value: []byte("tombstone")})
	}
	commit(deletes, kvstore.Sync)
	_, err = e.reclaimer.measure()
	check(err)
	check(e.log.Settle(nil, nil))
	check(e.db.Flush())

	levels, err := e.db.SSTables()
	check(err)
	last := len(levels) - 1
	return largestOverlap(append(levels[:1:1], slices.Concat(levels[:last]...), levels[last]))
}
