package storagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// LieEverywhere runs a script on a disk whose syncs do nothing from one of them on, and
// then cuts the power. The engine cannot keep acknowledged data then. But it must open
// or return an error, must not panic, and must not return a value that its key never
// had.
func LieEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	var sum struct{ runs, complete, less, refused int }
	for from := int64(1); ; from++ {
		d := &lyingDisk{disk: vfs.NewDisk(), from: from}
		h := NewHistory()
		if err := d.runScript(t, open, h); err != nil {
			t.Fatalf("no syncs from number %d on: %v", from, err)
		}
		if !d.lied() {
			break
		}
		for _, keep := range []int{0, 50, 90} {
			sum.runs++
			n, err := openAfterLies(open, d.disk.PowerCut(rand.New(rand.NewPCG(uint64(from), uint64(keep))), keep), h)
			switch {
			case err != nil:
				t.Errorf("no syncs from number %d on, then a power cut that keeps %d %%: %v", from, keep, err)
			case n < 0:
				sum.refused++
			case n == h.Committed():
				sum.complete++
			default:
				sum.less++
			}
		}
		if t.Failed() {
			return
		}
	}
	t.Logf("%d power cuts after skipped syncs: opened with all batches %d times, with fewer %d times, and refused %d times",
		sum.runs, sum.complete, sum.less, sum.refused)
	if sum.less+sum.refused == 0 {
		t.Error("no data was lost, so this test is useless")
	}
}

// lyingDisk is a disk whose syncs do nothing from one of them on.
type lyingDisk struct {
	disk  *vfs.Disk
	from  int64
	syncs atomic.Int64
}

func (d *lyingDisk) lies() bool { return d.syncs.Add(1) >= d.from }

func (d *lyingDisk) lied() bool { return d.syncs.Load() >= d.from }

// runScript runs the script on the disk, and closes the engine.
func (d *lyingDisk) runScript(t *testing.T, open OpenOn, h *History) error {
	e, _, err := open(vfs.SplitWrites(vfs.LieAboutSyncs(d.disk.FS(), d.lies)))
	if err != nil {
		return err
	}
	script(t, e, h, rand.New(rand.NewPCG(9, 10)))
	return e.Close()
}

// openAfterLies opens the engine, and returns the number of its last batch, or -1 if it
// does not open.
func openAfterLies(open OpenOn, disk *vfs.Disk, h *History) (n int, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	e, _, err := open(disk.FS())
	if err != nil {
		return -1, nil // the engine may refuse to open
	}
	n, err = h.checkGiven(e)
	if closeErr := e.Close(); err == nil && !errors.Is(closeErr, storage.ErrFailed) {
		err = closeErr
	}
	return n, err
}

// checkGiven checks that the engine fails, or returns only values that a batch has
// written to their key. It returns the number of the last batch that is partly there.
func (h *History) checkGiven(e storage.Engine) (n int, err error) {
	given := h.given()
	found := make(map[string]string)
	if _, err := e.Scan(nil, nil, everything(), func(k, v []byte) bool {
		found[string(k)] = string(v)
		return true
	}); err != nil {
		return 0, ignoreErrors(err, storage.ErrFailed)
	}
	for key, value := range found {
		if !given[pair{key, value}] {
			return 0, fmt.Errorf("%q has the value %s, which was never written", key, quoteShort(value))
		}
	}
	for p := range given {
		v, err := e.Get([]byte(p.key))
		want, shown := found[p.key]
		switch {
		case errors.Is(err, storage.ErrFailed):
			return 0, nil
		case errors.Is(err, core.ErrDamaged) && !shown, errors.Is(err, core.ErrNotFound) && !shown:
		case err != nil || !shown || string(v) != want:
			return 0, fmt.Errorf("%q reads %s, %w, but a scan returns %s, %v", p.key, quoteShort(string(v)), err, quoteShort(want), shown)
		}
	}
	_, err = fmt.Sscan(found["last"]+" 0", &n)
	return n, err
}

// given returns all pairs that were ever written.
func (h *History) given() map[pair]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	given := make(map[pair]bool)
	for _, state := range h.states {
		for key, value := range state {
			given[pair{key, value}] = true
		}
	}
	return given
}

// ignoreErrors returns err, or nil if it is one of these.
func ignoreErrors(err error, these ...error) error {
	for _, this := range these {
		if errors.Is(err, this) {
			return nil
		}
	}
	return err
}
