package storagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// fault is a way in which a disk fails.
type fault string

const (
	failOnce   fault = "one operation fails"
	failAlways fault = "all fail from then on"
	diskFull   fault = "the disk is full from then on" // of a write, the first half may fit
)

// faultyDisk is a disk that fails from one of its operations on.
type faultyDisk struct {
	disk  *faultfs.Disk
	at    int64 // number of the first operation that fails
	fault fault

	count          atomic.Int64
	lateOperations atomic.Int64 // operations after the one that failed
	mu             sync.Mutex
	op             faultfs.Op // the operation that failed
}

func (f *faultyDisk) fs() vfs.FS {
	return faultfs.SplitWrites(faultfs.Watch(f.disk.FS(), f.onOperation))
}

func (f *faultyDisk) onOperation(op faultfs.Op) error {
	if !faultfs.Mutates(op) {
		return nil
	}
	if f.fault == diskFull && !faultfs.Fills(op) {
		if f.reached() {
			f.lateOperations.Add(1)
		}
		return nil
	}
	n := f.count.Add(1)
	switch {
	case n == f.at:
		f.mu.Lock()
		f.op = op
		f.mu.Unlock()
		return f.cause()
	case n > f.at:
		f.lateOperations.Add(1)
		if f.fault != failOnce {
			return f.cause()
		}
	}
	return nil
}

// cause returns the injected error.
func (f *faultyDisk) cause() error {
	if f.fault == diskFull {
		return syscall.ENOSPC
	}
	return faultfs.ErrInjected
}

// reached reports whether an operation has failed.
func (f *faultyDisk) reached() bool { return f.count.Load() >= f.at }

func (f *faultyDisk) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fmt.Sprintf("failure of operation %d, %v of %s: %s", f.at, f.op.Kind, f.op.Path, f.fault)
}

// removedFile reports whether the failed operation was the removal of an unused file,
// which is not a failure of the engine.
func (f *faultyDisk) removedFile() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.op.Kind == errorfs.OpRemove || f.op.Kind == errorfs.OpRemoveAll
}

// FailEverywhere runs a script many times. In each run another operation on the disk
// fails, in each of the ways of fault. A write may fail after its first half. From then
// on the engine must fail all commits, write nothing more, and not panic. After a
// restart it must have all durable data.
func FailEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	runs := make(map[fault]int)
	for _, kind := range []fault{failOnce, failAlways, diskFull} {
		runs[kind] = failEach(t, open, kind)
	}
	t.Logf("runs by fault: %v", runs)
}

// failEach makes each operation fail in a run of its own, and returns the number of
// runs.
func failEach(t *testing.T, open OpenOn, kind fault) (runs int) {
	t.Helper()
	for at := int64(1); ; at++ {
		f := &faultyDisk{disk: faultfs.NewDisk(), at: at, fault: kind}
		h := NewHistory()
		if err := runScriptWithFault(open, f, h); err != nil {
			t.Errorf("%v: %v", f, err)
		}
		if err := checkNextStart(open, f.disk, h); err != nil {
			t.Errorf("%v: next start: %v", f, err)
		}
		if !f.reached() {
			return runs
		}
		runs++
	}
}

// runScriptWithFault runs the script on a disk that fails.
func runScriptWithFault(open OpenOn, f *faultyDisk, h *History) error {
	const batches = 24
	e, _, err := open(f.fs())
	if err != nil {
		if !f.reached() {
			return fmt.Errorf("open, before anything failed: %w", err)
		}
		return nil
	}
	rng := rand.New(rand.NewPCG(5, 6))
	done := make(chan error, batches)
	var outcomes []error
	for i := range batches {
		d := core.Sync
		if i%5 == 1 {
			d = core.NoSync
		}
		h.Commit(e, rng, d, 6000, done)
		if i%3 == 2 {
			outcomes = append(outcomes, <-done, <-done, <-done)
		}
	}
	if err := checkOutcomes(outcomes, f.cause()); err != nil {
		return err
	}
	failed := outcomes[batches-1] != nil
	said := f.lateOperations.Load() // earlier operations may have been in progress when the disk failed
	if _, err := e.Get([]byte("last")); failed && !errors.Is(err, storage.ErrFailed) {
		return fmt.Errorf("get after the failure: %s, want ErrFailed", fmt.Sprint(err))
	}
	// Close waits for background work, in which the operation may fail only now.
	err = e.Close()
	switch {
	case f.reached() && !f.removedFile() && !errors.Is(err, f.cause()):
		return fmt.Errorf("close after the failure: %s, want the failure", fmt.Sprint(err))
	case (!f.reached() || f.removedFile() && f.fault == failOnce) && err != nil:
		return fmt.Errorf("close: %w", err)
	case failed && f.lateOperations.Load()-said > maxLate:
		return fmt.Errorf("%d operations reached the disk after the engine had reported the failure", f.lateOperations.Load()-said)
	}
	return nil
}

// maxLate is the number of operations that may be in progress when an engine fails.
// Each goroutine of the engine may have one (pebble: log, flush, compaction, cleaner),
// and split writes count twice.
const maxLate = 8

// checkOutcomes checks that no commit succeeds after one has failed.
func checkOutcomes(outcomes []error, cause error) error {
	failed := false
	for i, err := range outcomes {
		switch {
		case err == nil && failed:
			return fmt.Errorf("commit %d succeeded after an earlier one had failed", i)
		case err != nil && !errors.Is(err, storage.ErrFailed):
			return fmt.Errorf("completion %d: %w, want ErrFailed", i, err)
		case err != nil && !errors.Is(err, cause):
			return fmt.Errorf("completion %d: %w, which is not the injected one", i, err)
		}
		failed = failed || err != nil
	}
	return nil
}

// checkNextStart opens the engine on the repaired disk, after a restart of the process
// and after a power cut.
func checkNextStart(open OpenOn, disk *faultfs.Disk, h *History) error {
	for _, keep := range []int{0, 100} {
		p := crashPoint{disk: disk.PowerCut(rand.New(rand.NewPCG(7, 8)), keep), minBatches: h.Synced(), maxBatches: h.Committed()}
		if err := p.check(open, h); err != nil {
			return err
		}
	}
	return nil
}
