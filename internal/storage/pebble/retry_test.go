package pebble_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// Pebble repeats failed background work until the engine is closed. It must pause between its tries, and Close must end the pause.
func TestFailedWorkPauses(t *testing.T) {
	for name, c := range map[string]struct {
		damage  []int // offsets in a table
		failing []errorfs.OpKind
	}{
		"a compaction meets a damaged block": {damage: []int{50_000}},
		"statistics meet a damaged footer":   {damage: []int{-20}},
		"a table cannot be read":             {failing: []errorfs.OpKind{errorfs.OpFileReadAt}},
		"a table cannot be opened":           {failing: []errorfs.OpKind{errorfs.OpOpen}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFailedWork(t, c.damage, c.failing) })
		})
	}
}

func testFailedWork(t *testing.T, damage []int, failing []errorfs.OpKind) {
	const wait, mostAccesses = 550 * time.Millisecond, 100 // the wait ends in the middle of a pause
	disk, table := twoLayers(t)
	flip(t, disk.FS(), table, damage...)
	var accesses atomic.Int64
	var closing atomic.Bool // from then on, pebble may try again without pauses
	opened := make(chan struct{})
	o := options(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if op.Path != table {
			return nil
		}
		if op.Kind == errorfs.OpOpen {
			<-opened // after an earlier failure, Open would close the engine
		}
		if accesses.Add(1) > mostAccesses && !closing.Load() {
			time.Sleep(wait) // virtual time does not pass during a busy loop
		}
		if slices.Contains(failing, op.Kind) {
			return faultfs.ErrInjected
		}
		return nil
	}), false)
	o.MayLog = nil
	e := mustOpen(t, o)
	close(opened)
	// Each batch becomes a table that overlaps the others, so a compaction gets due. Commits fail once the engine has.
	for range 4 {
		time.Sleep(time.Millisecond)
		_ = commit(e, kvstore.Sync, kvstore.Write{Key: layeredKey(0)}, kvstore.Write{Key: layeredKey(layeredKeys), Value: make([]byte, smallMemTable)})
	}
	time.Sleep(wait)
	if n := accesses.Load(); n > mostAccesses {
		t.Errorf("pebble has accessed the table more than %d times in %v", mostAccesses, wait)
	}
	closing.Store(true)
	began := time.Now()
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("the engine ends with %v, want ErrFailed", err)
	}
	if took := time.Since(began); took > 0 {
		t.Errorf("Close has waited for %v", took)
	}
}
