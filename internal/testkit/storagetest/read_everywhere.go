package storagetest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// ReadFailEverywhere opens a store and reads all keys, many times. In each run another
// read of the disk fails, once or from then on. The engine must not open, or each
// answer must be correct or an error: ErrFailed or core.ErrDamaged. A scan may skip
// only damaged keys. When the disk works again, only keys that were reported as damaged
// may be missing.
func ReadFailEverywhere(t *testing.T, open OpenOn) {
	t.Helper()
	disk, h := faultfs.NewDisk(), NewHistory()
	e, _, err := open(disk.FS())
	must(t, "open", err)
	script(t, e, h, rand.New(rand.NewPCG(11, 12)))
	var sum struct{ runs, refused, failed, damaged int }
	for at := int64(1); ; at++ {
		d := failRead(disk.PowerCut(rand.New(rand.NewPCG(13, 14)), 100), at, []fault{failAlways, failOnce}[at%2])
		opened, damaged, err := d.readAll(open, h)
		if err == nil {
			err = d.checkRepaired(open, h, damaged)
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
		case len(damaged) > 0:
			sum.damaged++
		}
	}
	t.Logf("%d failing reads: did not open %d times, failed %d times, reported damage %d times", sum.runs, sum.refused, sum.failed, sum.damaged)
	if sum.refused == 0 || sum.failed+sum.damaged == 0 {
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
	return &failingReads{faultyDisk: faultyDisk{disk: disk, counts: faultfs.Reads, at: at, fault: kind}}
}

// readAll starts the engine, reads all data, and stops it.
func (d *failingReads) readAll(open OpenOn, h *History) (opened bool, damaged map[string]bool, err error) {
	e, _, err := open(d.fs())
	if err != nil {
		if !d.reached() {
			return false, nil, fmt.Errorf("open failed, but no read did: %w", err)
		}
		return false, nil, nil
	}
	damaged, err = d.compareAll(e, h.states[h.Committed()])
	closeErr := e.Close()
	if errors.Is(closeErr, storage.ErrFailed) && d.reached() {
		d.failed, closeErr = true, nil
	}
	return true, damaged, cmp.Or(err, closeErr)
}

// checkRepaired starts the engine when the disk works again. Keys that were reported as
// damaged must still be damaged, unless the engine failed before it could store that.
// One failing read may damage only one record.
func (d *failingReads) checkRepaired(open OpenOn, h *History, before map[string]bool) error {
	works := failRead(d.disk, math.MaxInt64, failOnce) // no run has so many reads
	_, damaged, err := works.readAll(open, h)
	if works.failed {
		err = errors.Join(err, errors.New("the engine has failed"))
	}
	if err != nil {
		return fmt.Errorf("after the repair of the disk: %w", err)
	}
	for key := range before {
		if !damaged[key] && !d.failed {
			return fmt.Errorf("after the repair of the disk, %q has a value, but was reported as damaged", key)
		}
	}
	if len(damaged) > 1 && d.fault == failOnce {
		return fmt.Errorf("one failing read has damaged the keys %v", damaged)
	}
	return nil
}

// compareAll reads each key, and then scans all.
func (d *failingReads) compareAll(e storage.Engine, want model) (damaged map[string]bool, err error) {
	damaged = make(map[string]bool)
	for _, p := range want.pairs(nil, nil) {
		v, err := e.Get([]byte(p.key))
		switch {
		case errors.Is(err, core.ErrDamaged):
			damaged[p.key] = true
		case errors.Is(err, storage.ErrFailed):
			d.failed = true
		case err != nil || string(v) != p.value:
			return nil, fmt.Errorf("%q reads %s, %w; want %s", p.key, quoteShort(string(v)), err, quoteShort(p.value))
		}
	}
	pairs, err := readAll(e)
	if err != nil {
		d.failed = true
		return damaged, unlessFailed(err)
	}
	found := modelOf(pairs)
	before, unknown := maps.Clone(damaged), false
	for key := range want { // the scan or these gets may have hit another failing read
		if _, err := e.Get([]byte(key)); errors.Is(err, core.ErrDamaged) {
			damaged[key] = true
		} else if errors.Is(err, storage.ErrFailed) {
			d.failed, unknown = true, true
		}
	}
	for key, value := range want {
		got, ok := found[key]
		if before[key] && ok || !ok && !damaged[key] && !unknown || ok && got != value {
			return nil, fmt.Errorf("a scan returns %s, %v for %q; damaged before and after the scan: %v, %v; want %s",
				quoteShort(got), ok, key, before[key], damaged[key], quoteShort(value))
		}
		delete(found, key)
	}
	if len(found) > 0 {
		return nil, fmt.Errorf("a scan returns keys that were never written: %v", found)
	}
	return damaged, nil
}
