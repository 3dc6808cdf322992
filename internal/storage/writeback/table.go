package writeback

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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

func (e entry) write() kvstore.Write {
	return kvstore.Write{Key: e.key, Value: e.value, Delete: e.value == nil}
}

// isBefore reports whether the key is before the end of a range. A nil to is the end of the store.
func (e entry) isBefore(to []byte) bool { return to == nil || bytes.Compare(e.key, to) < 0 }

func (e entry) size() int { return len(e.key) + len(e.value) }

// table has the latest write of some keys, in the order of the keys. Any number of goroutines may read it while none calls add.
type table struct {
	stripes *[kinds]*[kindStripes]*stripe // nil elements have no keys
}

func newTable() table { return table{new([kinds]*[kindStripes]*stripe)} }

// add adds a write. If the write is the first in the queue of its stripe, add returns the stripe, which the caller should sort.
func (t table) add(w *kvstore.Write) (unsorted *stripe) {
	e := entryOf(w.Key)
	switch {
	case w.Delete:
	case w.Value == nil:
		e.value = []byte{}
	default:
		e.value = w.Value
	}
	number := e.stripeNumber()
	kind, i := number/kindStripes, number%kindStripes
	if t.stripes[kind] == nil {
		t.stripes[kind] = new([kindStripes]*stripe)
	}
	if t.stripes[kind][i] == nil {
		t.stripes[kind][i] = newStripe()
	}
	if s := t.stripes[kind][i]; s.enqueue(e) {
		return s
	}
	return nil
}

// stripeOf returns the stripe that may have the key of an entry, or nil.
func (t table) stripeOf(e entry) *stripe {
	number := e.stripeNumber()
	if kind := t.stripes[number/kindStripes]; kind != nil {
		return kind[number%kindStripes]
	}
	return nil
}

// valueOf returns the latest value of a key, or nil.
func (t table) valueOf(key []byte) []byte {
	wanted := entryOf(key)
	value, _ := t.stripeOf(wanted).get(wanted)
	return value
}

// sortedStripes sorts and yields the stripes with the numbers first to last.
func (t table) sortedStripes(first, last int) iter.Seq2[int, *stripe] {
	return func(yield func(int, *stripe) bool) {
		for number := first; number <= last; number++ {
			kind, i := t.stripes[number/kindStripes], number%kindStripes
			switch {
			case kind == nil:
				number += kindStripes - 1 - i
			case kind[i] != nil:
				kind[i].sort()
				if !yield(number, kind[i]) {
					return
				}
			}
		}
	}
}

// writes yields the writes of the stripes with the numbers first to last.
func (t table) writes(first, last int) iter.Seq[kvstore.Write] {
	return func(yield func(kvstore.Write) bool) {
		c := cursor{table: t, next: first, last: last}
		for more := c.nextStripe(entry{}); more && yield(c.Item().write()); {
			more = c.Next()
		}
	}
}

// all yields the writes.
func (t table) all(yield func(kvstore.Write) bool) { t.writes(0, allStripes-1)(yield) }

// split divides the writes into at most n consecutive pieces of similar size. It makes fewer pieces if they would have less than
// minBytes on average.
func (t table) split(n, minBytes int) (pieces []iter.Seq[kvstore.Write]) {
	total := 0
	for _, s := range t.sortedStripes(0, allStripes-1) {
		total += s.bytes
	}
	n = max(1, min(n, total/max(1, minBytes)))
	first, passed := 0, 0
	for number, s := range t.sortedStripes(0, allStripes-1) {
		ended := len(pieces) + 1
		if isFull := passed > 0 && passed+s.bytes/2 >= total/n*ended; isFull && ended < n {
			pieces = append(pieces, t.writes(first, number-1))
			first = number
		}
		passed += s.bytes
	}
	return append(pieces, t.writes(first, allStripes-1))
}

// overlaps reports whether the table has a key in [from, to).
func (t table) overlaps(from, to []byte) bool {
	c := t.cursor(to)
	return c.Seek(entryOf(from)) && c.Item().isBefore(to)
}

// mergeRange returns the latest writes of two tables in [from, to). It ends with the first value beyond a limit, because a scan
// with this limit needs no later one.
func mergeRange(newer, older table, from, to []byte, limit kvstore.Limit) (writes []kvstore.Write) {
	n, o := newer.cursor(to), older.cursor(to)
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
