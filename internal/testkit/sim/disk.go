package sim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
	writes []kvstore.Write
	undo   []kvstore.Write // the changes that revert the writes, in the same order
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return &Disk{} }

// Get returns the value of a key, or kvstore.ErrNotFound.
func (d *Disk) Get(key []byte) ([]byte, error) {
	if d.down {
		return nil, ErrDown
	}
	if i, ok := d.data.find(key); ok {
		return d.data[i].value, nil
	}
	return nil, kvstore.ErrNotFound
}

// Scan implements kvstore.Store. A nil to means the end of all keys.
func (d *Disk) Scan(from, to []byte, limit kvstore.Limit, f func(key, value []byte) bool) (next []byte, err error) {
	if d.down {
		return nil, ErrDown
	}
	size, more := 0, true
	for n, e := range d.data.between(from, to) {
		if !more || n > 0 && (n >= limit.Keys || size >= limit.Bytes) {
			return e.key, nil
		}
		size += len(e.key) + len(e.value)
		more = f(e.key, e.value)
	}
	return nil, nil
}

// Append commits a batch, which is visible at once. It survives crashes when an fsync has
// covered its number. The caller must not change the batch's keys and values afterwards.
func (d *Disk) Append(batch []kvstore.Write) (number uint64, err error) {
	if d.down {
		return 0, ErrDown
	}
	d.number++
	d.stats.Batches++
	r := record{
		number: d.number, length: len(batch),
		writes: append([]kvstore.Write(nil), batch...), undo: make([]kvstore.Write, 0, len(batch)),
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
	d.log = slices.DeleteFunc(d.log, func(r record) bool { return r.number <= d.synced })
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
		d.data.revert(&d.log[i])
		d.stats.Dropped++
	}
	if keep < len(d.log) && d.log[keep].length > 0 && rng.IntN(2) == 0 {
		d.tear(rng, keep)
		keep++
	}
	d.log = d.log[:keep]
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
		if r := &d.log[i]; len(r.writes) == r.length {
			d.stats.Survived++
		} else {
			d.data.revert(r)
		}
	}
	d.log = nil
	d.synced = d.number
}

// durable returns a copy of the synced data.
func (d *Disk) durable() table {
	data := slices.Clone(d.data)
	for i := range slices.Backward(d.log) {
		data.revert(&d.log[i])
	}
	return data
}

// durableValue returns the synced value of a key, or nil. It also works while the machine is down.
func (d *Disk) durableValue(key []byte) []byte {
	for i := range d.log {
		if at := slices.IndexFunc(d.log[i].undo, func(w kvstore.Write) bool { return bytes.Equal(w.Key, key) }); at >= 0 {
			return d.log[i].undo[at].Value
		}
	}
	if i, ok := d.data.find(key); ok {
		return d.data[i].value
	}
	return nil
}

// replace replaces the data of a disk whose process has ended. The numbers of batches continue.
func (d *Disk) replace(data table) {
	d.data, d.log, d.synced = slices.Clone(data), nil, d.number
}

// Stats returns the counts since the disk was created.
func (d *Disk) Stats() DiskStats { return d.stats }

// table is a sorted list of keys and values. A simulated node has so few keys that a list is
// faster than a tree.
type table []row

type row struct {
	key, value []byte
	headroom   int // as in kvstore.Write
}

func (t table) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(t, key, func(r row, key []byte) int { return bytes.Compare(r.key, key) })
}

// between returns the rows from the key from up to, but not including, the key to. A nil to means the end of all keys.
func (t table) between(from, to []byte) table {
	if to != nil {
		end, _ := t.find(to)
		t = t[:end]
	}
	first, _ := t.find(from)
	return t[first:]
}

// apply makes a change and returns the change that reverts it.
func (t *table) apply(w kvstore.Write) (undo kvstore.Write) {
	i, found := t.find(w.Key)
	undo = kvstore.Write{Key: w.Key, Delete: true}
	if found {
		undo = kvstore.Write{Key: (*t)[i].key, Value: (*t)[i].value, Headroom: (*t)[i].headroom}
	}
	switch {
	case w.Delete && found:
		*t = slices.Delete(*t, i, i+1)
	case w.Delete:
	case found:
		(*t)[i].value, (*t)[i].headroom = w.Value, w.Headroom
	default:
		*t = slices.Insert(*t, i, row{key: w.Key, value: w.Value, headroom: w.Headroom})
	}
	return undo
}

// revert undoes a batch. The caller must revert the newest batch first.
func (t *table) revert(r *record) {
	for _, undo := range slices.Backward(r.undo) {
		t.apply(undo)
	}
}
