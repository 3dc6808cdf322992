package sim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// ErrDown is the error of a Disk between a crash and its recovery.
var ErrDown = errors.New("the disk's machine is down")

// Disk models a disk with a storage engine. It fulfils the contract of all durable engines,
// which the crash tests of storagetest check. A batch is atomic and visible at once. Batches
// that an fsync has covered survive a crash. Of the others, a prefix in the order of the
// commits survives, and possibly a part of the next batch, which recovery removes.
//
// A Disk has no goroutine and no lock. The caller decides when an fsync begins and ends, so
// that virtual time can pass in between.
type Disk struct {
	data   table
	log    []record // batches that no fsync has covered, oldest first
	number uint64   // of the newest batch
	synced uint64   // the newest batch that survives a crash, with all earlier ones
	down   bool

	stats DiskStats
}

// DiskStats counts events of a Disk.
type DiskStats struct {
	Batches  uint64
	Fsyncs   uint64
	Crashes  uint64
	Dropped  uint64 // batches that a crash has lost
	Torn     uint64 // crashes that have left a part of a batch
	Survived uint64 // batches that have survived a crash without an fsync
}

// record is one batch in the log. A torn write leaves fewer writes than length says. This
// stands for a wrong checksum.
type record struct {
	number uint64
	length int // number of writes that the batch had
	writes []core.Write
	undo   []core.Write // the changes that revert the writes, in the same order
}

func (r *record) isComplete() bool { return len(r.writes) == r.length }

// NewDisk returns an empty disk.
func NewDisk() *Disk { return &Disk{} }

// Get returns the value of a key, or core.ErrNotFound.
func (d *Disk) Get(key []byte) ([]byte, error) {
	if d.down {
		return nil, ErrDown
	}
	if i, ok := d.data.find(key); ok {
		return d.data[i].value, nil
	}
	return nil, core.ErrNotFound
}

// Scan implements core.Store. A nil to means the end of all keys.
func (d *Disk) Scan(from, to []byte, limit core.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if d.down {
		return nil, ErrDown
	}
	i, _ := d.data.find(from)
	keys, size := 0, 0
	for ; i < len(d.data); i++ {
		e := d.data[i]
		if to != nil && bytes.Compare(e.key, to) >= 0 {
			return nil, nil
		}
		if keys > 0 && (keys >= limit.Keys || size >= limit.Bytes) {
			return e.key, nil
		}
		keys++
		size += len(e.key) + len(e.value)
		if !f(e.key, e.value) {
			if i+1 < len(d.data) && (to == nil || bytes.Compare(d.data[i+1].key, to) < 0) {
				return d.data[i+1].key, nil
			}
			return nil, nil
		}
	}
	return nil, nil
}

// Append commits a batch, which is visible at once. It survives crashes when an fsync has
// covered its number. The caller must not change the batch's keys and values afterwards.
func (d *Disk) Append(batch []core.Write) (number uint64, err error) {
	if d.down {
		return 0, ErrDown
	}
	d.number++
	d.stats.Batches++
	r := record{
		number: d.number, length: len(batch),
		writes: append([]core.Write(nil), batch...), undo: make([]core.Write, 0, len(batch)),
	}
	for _, w := range batch {
		r.undo = append(r.undo, d.data.apply(w))
	}
	d.log = append(d.log, r)
	return d.number, nil
}

// Last returns the number of the newest batch.
func (d *Disk) Last() uint64 { return d.number }

// Synced returns the number of the newest batch that survives a crash.
func (d *Disk) Synced() uint64 { return d.synced }

// Sync completes an fsync that began when number was the newest batch.
func (d *Disk) Sync(number uint64) {
	if d.down || number <= d.synced {
		return
	}
	d.stats.Fsyncs++
	d.synced = min(number, d.number)
	keep := 0
	for keep < len(d.log) && d.log[keep].number <= d.synced {
		d.log[keep] = record{}
		keep++
	}
	d.log = d.log[keep:]
}

// Crash cuts the power. rng decides how many unsynced batches survive, and whether a part of
// the next one does.
func (d *Disk) Crash(rng *rand.Rand) {
	if d.down {
		return
	}
	d.down = true
	d.stats.Crashes++
	keep := len(d.log)
	if keep > 0 && rng.IntN(4) > 0 { // in a quarter of the crashes only the process ends, so nothing is lost
		keep = rng.IntN(keep + 1)
	}
	for i := len(d.log) - 1; i >= keep; i-- {
		d.revert(&d.log[i])
	}
	if keep < len(d.log) && d.log[keep].length > 0 && rng.IntN(2) == 0 {
		d.tear(rng, keep)
		keep++
	}
	clear(d.log[keep:])
	d.log = d.log[:keep]
}

// revert undoes a batch. The caller must revert the newest batch first.
func (d *Disk) revert(r *record) {
	for _, undo := range slices.Backward(r.undo) {
		d.data.apply(undo)
	}
	d.stats.Dropped++
}

// tear applies some writes of a reverted batch again, as if only they had reached the disk.
func (d *Disk) tear(rng *rand.Rand, at int) {
	r := &d.log[at]
	part := rng.IntN(r.length)
	r.writes, r.undo = r.writes[:part], r.undo[:0]
	for _, w := range r.writes {
		r.undo = append(r.undo, d.data.apply(w))
	}
	d.stats.Torn++
}

// Recover opens the disk after a crash. It removes a torn batch; all other data is then synced.
func (d *Disk) Recover() {
	if !d.down {
		return
	}
	d.down = false
	for i := range d.log {
		r := &d.log[i]
		if r.isComplete() {
			d.stats.Survived++
			continue
		}
		for _, undo := range slices.Backward(r.undo) {
			d.data.apply(undo)
		}
	}
	clear(d.log)
	d.log = d.log[:0]
	d.synced = d.number
}

// Stats returns the counts since the disk was created.
func (d *Disk) Stats() DiskStats { return d.stats }

// table is a sorted list of keys and values. A simulated node has so few keys that a list is
// faster than a tree.
type table []row

type row struct{ key, value []byte }

func (t table) find(key []byte) (int, bool) {
	i := sort.Search(len(t), func(i int) bool { return bytes.Compare(t[i].key, key) >= 0 })
	return i, i < len(t) && bytes.Equal(t[i].key, key)
}

// between returns the rows from the key from up to, but not including, the key to.
func (t table) between(from, to []byte) table {
	a, _ := t.find(from)
	b, _ := t.find(to)
	return t[a:b]
}

// apply makes a change and returns the change that reverts it.
func (t *table) apply(w core.Write) (undo core.Write) {
	i, found := t.find(w.Key)
	undo = core.Write{Key: w.Key, Delete: true}
	if found {
		undo = core.Write{Key: (*t)[i].key, Value: (*t)[i].value}
	}
	switch {
	case w.Delete && found:
		copy((*t)[i:], (*t)[i+1:])
		(*t)[len(*t)-1] = row{}
		*t = (*t)[:len(*t)-1]
	case w.Delete:
	case found:
		(*t)[i].value = w.Value
	default:
		*t = append(*t, row{})
		copy((*t)[i+1:], (*t)[i:])
		(*t)[i] = row{key: w.Key, value: w.Value}
	}
	return undo
}
