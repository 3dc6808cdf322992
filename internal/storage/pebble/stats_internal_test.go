package pebble

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// TestStalls checks that a stall is counted when it begins, and that its duration
// includes a stall that still lasts.
func TestStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s stallCounter
		want := func(count uint64, spent time.Duration) {
			t.Helper()
			var got storage.Stats
			s.addTo(&got, func() storage.Stalls { return storage.Stalls{} })
			if got.Stalls != count || got.Stalled != spent {
				t.Errorf("%d stalls of %v; want %d of %v", got.Stalls, got.Stalled, count, spent)
			}
			if by := got.StallsBy; by[storage.StallMemory].Count+by[storage.StallTables].Count != count {
				t.Errorf("%d stalls for memory and %d for tables; want %d together", by[0].Count, by[1].Count, count)
			}
		}
		want(0, 0)
		s.begin(pebble.WriteStallBeginInfo{Reason: "memtable count limit reached"})
		time.Sleep(time.Second)
		want(1, time.Second)
		s.end()
		time.Sleep(time.Second)
		want(1, time.Second)
		s.begin(pebble.WriteStallBeginInfo{Reason: "L0 file count limit exceeded"})
		time.Sleep(time.Minute)
		s.end()
		want(2, time.Second+time.Minute)
	})
}
