package writeback

import (
	"bytes"
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// treeDegree keeps the nodes of a table small, because each insertion moves half of a node.
	treeDegree = 12
	// entryBytes is the memory of an entry without its key and value, with the unused part of its node.
	entryBytes = 96
)

// entry is the latest write of a key. It shares its slices with the committed batch.
type entry struct {
	// high and low are the first 16 bytes of the key, so that few comparisons need the memory of the key itself.
	high, low uint64
	key       []byte
	value     []byte // nil if the key is deleted
}

func entryOf(key []byte) entry {
	var prefix [16]byte
	copy(prefix[:], key)
	return entry{high: binary.BigEndian.Uint64(prefix[:]), low: binary.BigEndian.Uint64(prefix[8:]), key: key}
}

func less(a, b entry) bool {
	switch {
	case a.high != b.high:
		return a.high < b.high
	case a.low != b.low:
		return a.low < b.low
	}
	return bytes.Compare(a.key, b.key) < 0
}

func (e entry) write() core.Write {
	return core.Write{Key: e.key, Value: e.value, Delete: e.value == nil}
}

// isBefore reports whether the key is before the end of a range. A nil to is the end of the store.
func (e entry) isBefore(to []byte) bool { return to == nil || bytes.Compare(e.key, to) < 0 }

// table has the latest write of some keys, in the order of the keys.
type table struct{ tree *btree.BTreeG[entry] }

func newTable() table {
	return table{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true, Degree: treeDegree})}
}

// add adds a write, and returns the value that it replaces in the table, or nil.
func (t table) add(w *core.Write) (previous []byte) {
	e := entryOf(w.Key)
	switch {
	case w.Delete:
	case w.Value == nil:
		e.value = []byte{}
	default:
		e.value = w.Value
	}
	e, _ = t.tree.Set(e)
	return e.value
}

// all yields the writes.
func (t table) all(yield func(core.Write) bool) {
	t.tree.Scan(func(e entry) bool { return yield(e.write()) })
}

// overlaps reports whether the table has a key in [from, to).
func (t table) overlaps(from, to []byte) (found bool) {
	t.tree.Ascend(entryOf(from), func(e entry) bool {
		found = e.isBefore(to)
		return false
	})
	return found
}

// mergeRange returns the latest writes of two tables in [from, to). It ends with the first value beyond a limit, because a scan
// with this limit needs no later one.
func mergeRange(newer, older table, from, to []byte, limit core.Limit) (writes []core.Write) {
	n, o := newer.tree.Iter(), older.tree.Iter()
	defer n.Release()
	defer o.Release()
	budget := storage.NewBudget(limit)
	for hasNewer, hasOlder := n.Seek(entryOf(from)), o.Seek(entryOf(from)); hasNewer || hasOlder; {
		takeNewer := hasNewer && (!hasOlder || !less(o.Item(), n.Item()))
		takeOlder := hasOlder && (!hasNewer || !less(n.Item(), o.Item()))
		var e entry
		if takeOlder {
			e, hasOlder = o.Item(), o.Next()
		}
		if takeNewer {
			e, hasNewer = n.Item(), n.Next()
		}
		if !e.isBefore(to) {
			break
		}
		writes = append(writes, e.write())
		if e.value == nil {
			continue
		}
		if budget.Spent() {
			break
		}
		budget.Take(e.key, e.value)
	}
	return writes
}
