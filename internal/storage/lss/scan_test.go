package lss

import (
	"log/slog"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// TestScanOutlivesSegment checks a scan that finds a value in the flusher's queue, and
// continues only after the segment of that value was written, merged and removed.
func TestScanOutlivesSegment(t *testing.T) {
	e, err := Open(Options{
		FS: faultfs.NewDisk().FS(), Logger: slog.New(slog.DiscardHandler), Background: admitAll{},
		Folder: "data", Create: true, SegmentBytes: 32 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{{Key: []byte("a"), Value: []byte("1")}}, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	e.mu.Lock()
	found, _ := e.index.Get("a")
	set := e.segments.acquire()
	e.mu.Unlock()
	for e.hasSegment(found.seg) {
		overwrite(t, e, 100, 10)
		SettleMerged(e)
	}
	e.mu.RLock()
	value, buffered := e.bufferedValue(set.byID[found.seg], found)
	e.mu.RUnlock()
	if buffered {
		t.Errorf("the flusher's queue still has %q", value)
	}
	if value, err := e.read(set, indexEntry{key: "a", location: found}); err != nil || string(value) != "1" {
		t.Errorf("the scan reads %q, %v; want 1", value, err)
	}
	set.release()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

func (e *Engine) hasSegment(id uint32) bool {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.segments.byID[id] != nil
}
