package grouped

import (
	"bytes"

	"github.com/tidwall/btree"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// write is the newest write to a key that may not be in the library yet. It shares its
// slices with the committed batch.
type write struct {
	key, value []byte
	removed    bool
	group      uint64 // number of its group
}

func less(a, b write) bool { return bytes.Compare(a.key, b.key) < 0 }

// overlay has the committed writes that may not be in the library yet.
type overlay struct{ tree *btree.BTreeG[write] }

func newOverlay() overlay {
	return overlay{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// apply adds a batch, and replaces older writes to the same keys.
func (o overlay) apply(batch []kvstore.Write, group uint64) {
	for _, w := range batch {
		i := write{key: w.Key, value: w.Value, removed: w.Delete, group: group}
		if i.value == nil {
			i.value = []byte{} // Get must not return nil for an empty value
		}
		o.tree.Set(i)
	}
}

// removeGroup removes the writes of a group that the library has applied. Later writes
// to the same keys stay.
func (o overlay) removeGroup(g *group) {
	for _, batch := range g.batches {
		for _, w := range batch {
			if i, ok := o.tree.Get(write{key: w.Key}); ok && i.group == g.number {
				o.tree.Delete(i)
			}
		}
	}
}

// copy returns a copy of the overlay. The two share their tree nodes until one of them
// changes.
func (o overlay) copy() overlay { return overlay{o.tree.Copy()} }

// merge calls f for the pairs in [from, to) of the snapshot and the overlay, in order,
// until f returns false. Writes of the overlay replace those of the snapshot. f may
// keep its arguments.
func (o overlay) merge(s Snapshot, from, to []byte, f func(key, value []byte) bool) error {
	m := merger{over: o.tree.Iter(), to: to, f: f}
	defer m.over.Release()
	m.hasMore = m.over.Seek(write{key: from})
	err := s.Ascend(from, func(key, value []byte) bool {
		if covered := m.emitUpTo(key); !m.done && !covered {
			m.emit(clone(key), clone(value))
		}
		return !m.done
	})
	if err == nil {
		m.emitRest()
	}
	return err
}

// merger is the state of merge.
type merger struct {
	over    btree.IterG[write]
	hasMore bool // over is at a write that was not emitted yet
	to      []byte
	f       func(key, value []byte) bool
	done    bool // f has returned false, or the end is reached
}

func (m *merger) emit(key, value []byte) {
	if m.to != nil && bytes.Compare(key, m.to) >= 0 || !m.f(key, value) {
		m.done = true
	}
}

// emitNext emits the current write of the overlay, unless it is a delete, and moves to
// the next one.
func (m *merger) emitNext() {
	if i := m.over.Item(); !i.removed {
		m.emit(i.key, i.value)
	}
	m.hasMore = m.over.Next()
}

// emitUpTo emits the writes of the overlay up to a key of the snapshot. covered reports
// whether the overlay also has this key, so that the pair of the snapshot must be
// skipped.
func (m *merger) emitUpTo(key []byte) (covered bool) {
	for m.hasMore && !m.done {
		order := bytes.Compare(m.over.Item().key, key)
		if order > 0 {
			break
		}
		covered = order == 0
		m.emitNext()
	}
	return covered
}

// emitRest emits the writes of the overlay after the last key of the snapshot.
func (m *merger) emitRest() {
	for m.hasMore && !m.done {
		m.emitNext()
	}
}

// clone copies data that is only valid during a call. It never returns nil.
func clone(b []byte) []byte { return append(make([]byte, 0, len(b)), b...) }
