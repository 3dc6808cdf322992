package pebble

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// excerpt lists the tables that have some ranges of keys, and reads them without their damaged blocks. Pebble's own iterators
// end at the first damage. The engine writes no range deletions, so the newest entry of a key decides alone.
type excerpt struct {
	Lost kvstore.Lost
	// Runs has the tables of level 0 one by one, and then the other levels. An earlier run has the newer entries.
	Runs [][]tablePart

	o      Options
	folder string // has the tables
	err    error  // the first failed read that does not prove damage
}

// tablePart has the keys [From, To) of a table.
type tablePart struct {
	Table    string
	From, To []byte
}

// entry is what one table says about a key.
type entry struct {
	key, value []byte
	deleted    bool
}

// newExcerpt writes the memtables of a store to tables, and lists the tables with some keys.
func newExcerpt(o Options, db *pebble.DB, lost kvstore.Lost) (*excerpt, error) {
	if err := db.Flush(); err != nil {
		return nil, err
	}
	levels, err := db.SSTables()
	if err != nil {
		return nil, err
	}
	slices.Reverse(levels[0])
	x := &excerpt{Lost: lost, o: o, folder: o.Folder}
	for _, tables := range append(slices.Collect(slices.Chunk(levels[0], 1)), levels[1:]...) {
		var run []tablePart
		for i := range tables {
			t := &tables[i]
			for _, r := range lost.Within(bytes.Clone(t.Smallest.UserKey), keyAfter(t.Largest.UserKey)) {
				run = append(run, tablePart{t.BackingSSTNum.String() + tableSuffix, r.From, r.To})
			}
		}
		if len(run) > 0 {
			x.Runs = append(x.Runs, run)
		}
	}
	return x, nil
}

// tables returns the name of each table once.
func (x *excerpt) tables() (names []string) {
	for _, part := range slices.Concat(x.Runs...) {
		names = append(names, part.Table)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// each implements kvstore.Discarded.Each.
func (x *excerpt) each(from, to []byte, f func(key, value []byte) error) error {
	entries := slices.Values([]entry{})
	for _, run := range x.Runs {
		entries = merged(entries, x.entries(run, kvstore.Lost{{From: from, To: to}}))
	}
	var previous []byte
	for e := range entries {
		if x.err != nil {
			break
		}
		replaced := bytes.Equal(e.key, previous)
		previous = e.key
		if replaced || e.deleted {
			continue
		}
		if err := f(fromPebbleKey(e.key), e.value); err != nil {
			return err
		}
	}
	return x.err
}

// merged returns the entries of two sorted sequences by their keys. For equal keys, the newer entries come first.
func merged(newer, older iter.Seq[entry]) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		next, stop := iter.Pull(newer)
		defer stop()
		n, more := next()
		for o := range older {
			for ; more && bytes.Compare(n.key, o.key) <= 0; n, more = next() {
				if !yield(n) {
					return
				}
			}
			if !yield(o) {
				return
			}
		}
		for more && yield(n) {
			n, more = next()
		}
	}
}

// entries returns the readable entries that a run has for the wanted keys.
func (x *excerpt) entries(run []tablePart, wanted kvstore.Lost) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for _, part := range run {
			for _, keys := range wanted.Within(part.From, part.To) {
				if x.err != nil || !x.readTable(part.Table, keys, yield) {
					return
				}
			}
		}
	}
}

// readTable yields the entries that the intact blocks of a table have in a range. A table without an intact index has none.
func (x *excerpt) readTable(name string, keys kvstore.KeyRange, yield func(entry) bool) (more bool) {
	ctx := context.Background()
	f, err := x.o.openTable(x.o.FS.PathJoin(x.folder, name), &x.err)
	if err != nil {
		x.err = err
		return false
	}
	r, err := newTableReader(ctx, f)
	if err != nil {
		return true
	}
	defer func() { _ = r.Close() }() // it was only read
	blocks, _ := dataBlocks(ctx, r)
	for _, b := range blocks {
		end := keyAfter(b.limit)
		for _, inBlock := range (kvstore.Lost{keys}).Within(keys.From, end) {
			if !readEntries(r, inBlock, yield) {
				return false
			}
			keys.From = end
		}
	}
	return true
}

// readEntries yields the entries of a range, up to the first error.
func readEntries(r *sstable.Reader, keys kvstore.KeyRange, yield func(entry) bool) (more bool) {
	it, err := r.NewIter(sstable.NoTransforms, keys.From, keys.To, sstable.AssertNoBlobHandles)
	if err != nil {
		return true
	}
	defer func() { _ = it.Close() }() // it repeats the error of a damaged block
	for kv := it.SeekGE(keys.From, 0); kv != nil; kv = it.Next() {
		value, _, err := kv.Value(nil)
		set := kv.Kind() == pebble.InternalKeyKindSet || kv.Kind() == pebble.InternalKeyKindSetWithDelete
		if err == nil && !yield(entry{clone(kv.K.UserKey), clone(value), !set}) {
			return false
		}
	}
	return true
}
