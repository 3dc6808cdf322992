package storage_test

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// raisers has the functions that raise the format of an open directory.
type raisers struct{ fence, markLogged func() error }

// withRaisers opens a directory, calls use, and closes the directory.
func withRaisers(t *testing.T, o storage.Options, use func(raisers)) {
	t.Helper()
	var r raisers
	red := durable("red")
	openRed := red.Open
	red.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		r.markLogged = o.MarkLogged
		return openRed(dir, create, o)
	}
	o.OnFence = func(fence func() error) { r.fence = fence }
	e, _, err := storage.Open(o, red)
	if err != nil {
		t.Fatal(err)
	}
	use(r)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// identityAfterPowerCut returns the identity with which a node starts if the disk keeps only what was synced.
func identityAfterPowerCut(t *testing.T, o storage.Options, disk *faultfs.Disk) storage.Identity {
	t.Helper()
	o.FS = disk.PowerCut(nil, 0).FS()
	return start(t, o)
}

// TestFenceIsDurableAndFinal checks that a fence changes only the format, and that no log or migration lowers it again.
func TestFenceIsDurableAndFinal(t *testing.T) {
	disk := faultfs.NewDisk()
	o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
	want := start(t, o)
	check := func(step string, err error, format int) {
		t.Helper()
		want.Format = format
		if got := identityAfterPowerCut(t, o, disk); err != nil || got != want {
			t.Errorf("after %s the identity is %+v, want %+v: %v", step, got, want, err)
		}
	}
	withRaisers(t, o, func(r raisers) {
		check("the start", nil, storage.FormatPlain)
		check("the fence", r.fence(), storage.FormatFenced)
		check("the beginning of a log", r.markLogged(), storage.FormatFenced)
	})
	withRaisers(t, o, func(r raisers) {
		check("a restart with a log", r.markLogged(), storage.FormatFenced)
	})
	err := migrateOn(o, false)
	o.Engine, want.Engine = "blue", "blue"
	check("a migration", err, storage.FormatFenced)
}

func TestFenceOfALoggedDirectory(t *testing.T) {
	disk := faultfs.NewDisk()
	o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
	withRaisers(t, o, func(r raisers) {
		if err := errors.Join(r.markLogged(), r.fence()); err != nil {
			t.Error(err)
		}
	})
	if got := identityAfterPowerCut(t, o, disk); got.Format != storage.FormatFenced {
		t.Errorf("the format is %d, want %d", got.Format, storage.FormatFenced)
	}
}

// TestFenceFailures makes each file operation of a fence fail. After a power cut the directory must open, with its
// old format or the new one. Without a power cut, a second attempt must complete the fence.
func TestFenceFailures(t *testing.T) {
	for at, failed := int64(1), true; failed; at++ {
		disk := faultfs.NewDisk()
		o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
		before := start(t, o)
		fenced := before
		fenced.Format = storage.FormatFenced

		var untilFailure atomic.Int64
		o.FS = faultfs.SplitWrites(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Mutates(op) && untilFailure.Add(-1) == 0 {
				return faultfs.ErrInjected
			}
			return nil
		}))
		withRaisers(t, o, func(r raisers) {
			untilFailure.Store(at)
			err := r.fence()
			failed = untilFailure.Swap(0) <= 0
			if failed != errors.Is(err, faultfs.ErrInjected) || at == 1 && !failed {
				t.Errorf("operation %d has failed: %v; the fence returns %v", at, failed, err)
			}
			for _, keep := range []int{0, 50, 100} {
				crashed := o
				crashed.FS = disk.PowerCut(rand.New(rand.NewPCG(uint64(at), 9)), keep).FS()
				if got := start(t, crashed); got != before && got != fenced {
					t.Errorf("operation %d failed: the identity is %+v, and was %+v", at, got, before)
				}
			}
			err = r.fence()
			if got := identityAfterPowerCut(t, o, disk); err != nil || got != fenced {
				t.Errorf("operation %d failed: after a second attempt the identity is %+v, want %+v: %v", at, got, fenced, err)
			}
		})
	}
}
