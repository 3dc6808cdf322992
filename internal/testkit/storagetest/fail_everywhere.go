package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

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
	disk   *faultfs.Disk
	counts func(faultfs.Op) bool // selects the operations that are counted and can fail
	at     int64                 // number of the first operation that fails
	fault  fault

	count          atomic.Int64
	lateOperations atomic.Int64               // changes of the disk after the operation that failed
	op             atomic.Pointer[faultfs.Op] // the operation that failed
}

func (f *faultyDisk) fs() vfs.FS { return faultfs.Watch(f.disk.FS(), f.onOperation) }

func (f *faultyDisk) onOperation(op faultfs.Op) error {
	if f.reached() && faultfs.Mutates(op) {
		f.lateOperations.Add(1)
	}
	if !f.counts(op) {
		return nil
	}
	switch n := f.count.Add(1); {
	case n == f.at:
		f.op.Store(&op)
	case n < f.at || f.fault == failOnce:
		return nil
	}
	return f.cause()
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

// failedOp returns the operation that failed, or the zero one.
func (f *faultyDisk) failedOp() *faultfs.Op { return cmp.Or(f.op.Load(), &faultfs.Op{}) }

func (f *faultyDisk) String() string {
	return fmt.Sprintf("failure of operation %d, %v of %s: %s", f.at, f.failedOp().Kind, f.failedOp().Path, f.fault)
}

// removedFile reports whether the failed operation was the removal of an unused file,
// which is not a failure of the engine.
func (f *faultyDisk) removedFile() bool {
	return f.failedOp().Kind == errorfs.OpRemove || f.failedOp().Kind == errorfs.OpRemoveAll
}

// FailEverywhere runs a script many times. In each run another operation on the disk
// fails, in each of the ways of fault. A write may fail after its first half. From then
// on the engine must fail all commits, write nothing more, and not panic. After a
// restart it must have all durable data.
func FailEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	t.Logf("runs by fault: %v", map[fault]int64{
		failOnce:   failEach(t, open, failOnce, faultfs.Mutates),
		failAlways: failEach(t, open, failAlways, faultfs.Mutates),
		diskFull:   failEach(t, open, diskFull, faultfs.Fills),
	})
}

// failEach makes each operation that counts fail in a run of its own, and returns the number of
// runs.
func failEach(t *testing.T, open OpenOn, kind fault, counts func(faultfs.Op) bool) (runs int64) {
	t.Helper()
	for ; ; runs++ {
		f := &faultyDisk{disk: faultfs.NewDisk(), counts: counts, at: runs + 1, fault: kind}
		h := NewHistory()
		err := runScriptWithFault(open, f, h)
		check(t, f.String(), err)
		check(t, f.String()+": next start", checkNextStart(open, f.disk, h))
		if !f.reached() {
			return runs
		}
	}
}

// runScriptWithFault runs the script on a disk that fails.
func runScriptWithFault(open OpenOn, f *faultyDisk, h *History) error {
	e, _, err := open(faultfs.SplitWrites(f.fs()))
	if err != nil {
		if !f.reached() {
			return fmt.Errorf("open, before anything failed: %w", err)
		}
		return nil
	}
	outcomes := commitInGroups(e, h, rand.New(rand.NewPCG(5, 6)), 8, 3, 6000)
	if err := checkOutcomes(outcomes, f.cause()); err != nil {
		return err
	}
	failed := outcomes[len(outcomes)-1] != nil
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
