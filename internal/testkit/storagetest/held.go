package storagetest

import (
	"sync"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// CommitDoesNotWait blocks the syncs of a disk. New batches must be visible at once,
// and must not complete before the syncs.
func CommitDoesNotWait(t *testing.T, open OpenOn) {
	t.Helper()
	var gate sync.RWMutex // held while syncs are blocked
	e, _, err := open(faultfs.Watch(faultfs.NewDisk().FS(), func(op faultfs.Op) error {
		if faultfs.Syncs(op) {
			gate.RLock()
			defer gate.RUnlock()
		}
		return nil
	}))
	must(t, "open", err)
	put(t, e, set("a", "0"))
	gate.Lock()
	done := make(chan error, 3)
	for i, batch := range [][]kvstore.Write{{set("a", "1")}, {set("b", "2")}, {set("a", "3"), remove("b")}} {
		d := kvstore.Sync
		if i == 1 {
			d = kvstore.NoSync
		}
		e.Commit(batch, d, func(err error) { done <- err })
	}
	check(t, "before the sync", equal(all(t, e), []pair{{"a", "3"}}))
	if n := len(done); n != 0 {
		t.Errorf("%d completions before the sync", n)
	}
	gate.Unlock()
	for range cap(done) {
		check(t, "completion", <-done)
	}
	mustClose(t, e)
}
