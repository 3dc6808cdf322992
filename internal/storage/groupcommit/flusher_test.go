package groupcommit_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/groupcommit"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// disk is an engine whose syncs take some virtual time.
type disk struct {
	*groupcommit.Flusher[struct{}]
	mu    sync.Mutex
	syncs atomic.Int64
}

// newDisk returns a disk whose speed the flusher knows.
func newDisk(t *testing.T, syncTime time.Duration) *disk {
	t.Helper()
	d := new(disk)
	d.Flusher = groupcommit.New(groupcommit.Options[struct{}]{
		Lock: &d.mu, FlushBytes: 100, GroupBytes: 1000, Failed: func() error { return nil },
		New: func() struct{} { return struct{}{} }, Written: func(*groupcommit.Group[struct{}]) {},
		Write: func(*groupcommit.Group[struct{}]) {
			d.syncs.Add(1)
			time.Sleep(syncTime)
		},
	})
	go d.Run()
	t.Cleanup(d.Close)
	for range 20 {
		if err := <-d.commit(1); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
	d.syncs.Store(0)
	return d
}

func (d *disk) commit(size int) chan error {
	d.mu.Lock()
	defer d.mu.Unlock()
	done, err := make(chan error, 1), d.WaitForSpace(size, nil)
	d.Add(size)
	d.Complete(kvstore.Sync, err, func(err error) { done <- err })
	return done
}

func TestFlushSyncsFastDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, 100*time.Microsecond)
		d.Hold()
		first := d.commit(1)
		synctest.Wait()
		second := d.commit(1)
		if d.Flush(); len(first)+len(second) != 2 || d.syncs.Load() != 1 {
			t.Errorf("%d commits have completed with %d syncs, want 2 with 1", len(first)+len(second), d.syncs.Load())
		}
	})
}

func TestFlushLeavesLongWorkToFlusher(t *testing.T) {
	for syncTime, size := range map[time.Duration]int{time.Millisecond: 1, 100 * time.Microsecond: 500} {
		synctest.Test(t, func(t *testing.T) {
			d := newDisk(t, syncTime)
			d.Hold()
			began, done := time.Now(), d.commit(size)
			if d.Flush(); time.Since(began) > 0 {
				t.Errorf("Flush waits for %d bytes and a sync of %v", size, syncTime)
			}
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
	}
}

// A commit that waits for space would otherwise wait for its own goroutine.
func TestWaitForSpaceEndsHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, 100*time.Microsecond)
		d.Hold()
		d.commit(1 << 30)
		if err := <-d.commit(1); err != nil {
			t.Error(err)
		}
	})
}
