package pebble_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestStats checks that the statistics change when pebble flushes and compacts.
func TestStats(t *testing.T) {
	o := options(faultfs.NewDisk().FS(), true)
	o.Buckets = []time.Duration{time.Millisecond, time.Second}
	e := mustOpen(t, o)
	value := make([]byte, 1<<10)
	commit := func(i int) {
		t.Helper()
		done := make(chan error, 1)
		batch := []kvstore.Write{{Key: fmt.Append(nil, i%512), Value: value}}
		e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	moved := func(s storage.Stats) bool {
		return s.Flushes > 0 && s.Compactions > 0 && s.Levels > 0 && s.CacheMisses > 0 && s.CacheHits > 0
	}
	const most = 1 << 16 // writes; enough for pebble to compact in any case
	n := 0
	for ; n < 8; n++ { // few enough to be only in the first log
		commit(n)
	}
	if s := e.Stats(); s.LogBytes < 8<<10 || s.DiskBytes < s.LogBytes {
		t.Errorf("after %d commits the log has %d bytes, and all files %d", n, s.LogBytes, s.DiskBytes)
	}
	for ; n < most && (n < 1024 || !moved(e.Stats())); n++ {
		commit(n)
		for range 2 { // read a key that is in a table
			if _, err := e.Get(fmt.Append(nil, (n+1)%512)); n >= 512 && err != nil {
				t.Fatal(err)
			}
		}
	}
	s := e.Stats()
	if !moved(s) || s.Commits != uint64(n) || s.Keys != -1 {
		t.Errorf("after %d commits: %+v", n, s)
	}
	if s.Fsyncs == 0 || s.FsyncTimes.Count() == 0 || s.LogBytes == 0 || s.DiskBytes < s.LogBytes || s.MemoryBytes == 0 {
		t.Errorf("%d syncs, %d of them timed, log %d, disk %d, memory %d",
			s.Fsyncs, s.FsyncTimes.Count(), s.LogBytes, s.DiskBytes, s.MemoryBytes)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
