package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// ReadFailEverywhere opens a store and reads all keys, many times. In each run another
// read of the disk fails, once or from then on. The engine must not open, or each
// answer must be correct or an ErrFailed. When the disk works again, nothing may be missing.
func ReadFailEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	disk, h := faultfs.NewDisk(), NewHistory()
	e, _, err := open(disk.FS())
	must(t, "open", err)
	script(t, e, h, rand.New(rand.NewPCG(11, 12)))
	var sum struct{ runs, refused, failed int }
	for at := int64(1); ; at++ {
		d := failRead(disk.PowerCut(rand.New(rand.NewPCG(13, 14)), 100), at, []fault{failAlways, failOnce}[at%2])
		opened, err := d.readAll(open, h)
		if err == nil {
			err = d.checkRepaired(open, h)
		}
		must(t, d.String(), err)
		if !d.reached() {
			break
		}
		sum.runs++
		switch {
		case !opened:
			sum.refused++
		case d.failed:
			sum.failed++
		}
	}
	t.Logf("%d failing reads: did not open %d times, failed %d times", sum.runs, sum.refused, sum.failed)
	if sum.refused == 0 || sum.failed == 0 {
		t.Error("no start failed, or no read was affected")
	}
}

// failingReads is a disk whose reads fail.
type failingReads struct {
	faultyDisk
	failed bool // the engine has failed
}

// failRead returns a disk whose read with the number at fails.
func failRead(disk *faultfs.Disk, at int64, kind fault) *failingReads {
	return &failingReads{disk: disk, counts: faultfs.Reads, at: at, fault: kind}
}

// readAll starts the engine, reads all data, and stops it.
func (d *failingReads) readAll(open OpenOn, h *History) (opened bool, err error) {
	e, _, err := open(d.fs())
	if err != nil {
		if !d.reached() {
			return false, fmt.Errorf("open failed, but no read did: %w", err)
		}
		return false, nil
	}
	err = d.compareAll(e, h.states[h.Committed()])
	closeErr := e.Close()
	if errors.Is(closeErr, storage.ErrFailed) && d.reached() {
		d.failed, closeErr = true, nil
	}
	return true, cmp.Or(err, closeErr)
}

// checkRepaired starts the engine when the disk works again.
func (d *failingReads) checkRepaired(open OpenOn, h *History) error {
	works := failRead(d.disk, math.MaxInt64, failOnce) // no run has so many reads
	_, err := works.readAll(open, h)
	if works.failed {
		err = errors.Join(err, errors.New("the engine has failed"))
	}
	if err != nil {
		return fmt.Errorf("after the repair of the disk: %w", err)
	}
	return nil
}

// compareAll reads each key, and then scans all.
func (d *failingReads) compareAll(e storage.Engine, want model) error {
	for _, p := range want.pairs(nil, nil) {
		switch v, err := e.Get([]byte(p.key)); {
		case errors.Is(err, storage.ErrFailed):
			d.failed = true
		case err != nil || string(v) != p.value:
			return fmt.Errorf("%q reads %s, %w; want %s", p.key, quoteShort(string(v)), err, quoteShort(p.value))
		}
	}
	pairs, err := readAll(e)
	if err != nil {
		d.failed = true
		return unlessFailed(err)
	}
	if !maps.Equal(modelOf(pairs), want) {
		return fmt.Errorf("a scan returns %d pairs, which differ from the %d that were written", len(pairs), len(want))
	}
	return nil
}
