package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// LieEverywhere runs a script on a disk whose syncs do nothing from one of them on, and
// then cuts the power. The engine cannot keep acknowledged data then. But it must open
// or return an error, must not panic, and must not return a value that its key never
// had.
func LieEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	var sum struct{ runs, complete, less, refused int }
	for from := int64(1); ; from++ {
		disk, h := faultfs.NewDisk(), NewHistory()
		var syncs atomic.Int64
		e, _, err := open(faultfs.SplitWrites(faultfs.LieAboutSyncs(disk.FS(), func() bool { return syncs.Add(1) >= from })))
		must(t, fmt.Sprintf("no syncs from number %d on", from), err)
		script(t, e, h, rand.New(rand.NewPCG(9, 10)))
		if syncs.Load() < from {
			break
		}
		for _, keep := range []int{0, 50, 90} {
			sum.runs++
			n, err := openAfterLies(open, disk.PowerCut(rand.New(rand.NewPCG(uint64(from), uint64(keep))), keep), h)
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

// openAfterLies opens the engine, and returns the number of its last batch, or -1 if it
// does not open.
func openAfterLies(open OpenOn, disk *faultfs.Disk, h *History) (n int, err error) {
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
	return n, cmp.Or(err, unlessFailed(e.Close()))
}

// checkGiven checks that the engine fails, or returns only values that a batch has
// written to their key. It returns the number of the last batch that is partly there.
func (h *History) checkGiven(e storage.Engine) (n int, err error) {
	given := h.given()
	pairs, err := readAll(e)
	if err != nil {
		return 0, unlessFailed(err)
	}
	found := modelOf(pairs)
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
		case errors.Is(err, kvstore.ErrDamaged) && !shown, errors.Is(err, kvstore.ErrNotFound) && !shown:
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

// unlessFailed returns err, or nil if it says that the engine has failed.
func unlessFailed(err error) error {
	if errors.Is(err, storage.ErrFailed) {
		return nil
	}
	return err
}
