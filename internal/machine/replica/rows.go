package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// The first byte of a key in a tree of rows. The bytes of the row follow.
const (
	replicaEntry = "d"
	hintEntry    = "h"
)

// pageCacheShare says which part of the memory for cached records the pages may use in addition.
const pageCacheShare = 4

// rowIndex is the index of this shard's rows (kvstore.RowIndexKind). It changes in the batch of each record. Only the records say
// what a row has, so an entry without a record does no harm.
type rowIndex struct {
	trees    rowTrees
	arrivals map[ring.Partition]*arrivals // loaded when they are first needed
	durable  uint64                       // the latest batch that is durable
	prefixes prefixLogs

	written map[string]int  // where out.Writes has the pages and counts of the current batch
	arrived []kvstore.Write // its entries of the kind RowArrival, which scans do not find yet
	holding bool            // a step stores many rows, and writes their pages at its end

	toBuild []ring.Partition // whose index is not complete
	cursor  []byte           // where the scan of toBuild[0] continues; nil: it has not begun
}

func newRowIndex(base kvstore.Store, c Config) rowIndex {
	return rowIndex{
		trees:    rowTrees{get: base.Get, maxKeys: cmp.Or(c.PageKeys, pageKeys), cache: new(pageCache)},
		arrivals: make(map[ring.Partition]*arrivals), written: make(map[string]int),
	}
}

// openRows finds the partitions whose index must be built again.
func (r *Replica) openRows(out *core.Out) {
	r.rows = newRowIndex(r.store.base, r.config)
	var marked []ring.Partition
	from, to := kvstore.AllReindexKeys()
	_, err := r.store.base.Scan(from, to, kvstore.Limit{Keys: r.hints.partitions(), Bytes: 1 << 30}, func(key, _ []byte) bool {
		if p, ok := kvstore.ParseReindexKey(key); ok && r.hints.inShard(p, r.config) {
			marked = append(marked, p)
		}
		return true
	})
	if err != nil {
		r.fail(from, err, out)
	}
	for _, p := range marked {
		r.reindex(p, out)
	}
}

func (x *rowIndex) endBatch(cacheBytes int) {
	clear(x.written)
	clear(x.arrived)
	x.arrived = x.arrived[:0]
	x.trees.cache.trim(cacheBytes)
}

// write adds a write to the batch, in place of an earlier one of its key.
func (x *rowIndex) write(w kvstore.Write, out *core.Out) {
	if i, ok := x.written[string(w.Key)]; ok && i < len(out.Writes) && slices.Equal(out.Writes[i].Key, w.Key) {
		out.Writes[i] = w
		return
	}
	x.written[string(w.Key)] = len(out.Writes)
	out.Writes = append(out.Writes, w)
}

// writePages adds the pages that have changed to the batch.
func (x *rowIndex) writePages(out *core.Out) {
	if !x.holding {
		x.trees.takeChanged(func(w kvstore.Write) { x.write(w, out) })
	}
}

// entryOf returns the key of a data record or hint record in its tree.
func entryOf(storeKey []byte) string {
	if kvstore.IsHintKey(storeKey) {
		return hintEntry + string(kvstore.ClientKey(storeKey))
	}
	return replicaEntry + string(kvstore.ClientKey(storeKey))
}

// updateOrder updates the tree for a change of a data record or hint record, if it is that of a row.
func (r *Replica) updateOrder(storeKey []byte, before, after version.Siblings, out *core.Out) {
	addsOrRemoves := before.IsEmpty() != after.IsEmpty()
	if !addsOrRemoves || !kvstore.IsRowRecord(storeKey) {
		return
	}

	// Hints are indexed too. While no owner can be reached, a row may be only in hints. A get would find it there, and a
	// range would miss it.
	p := r.hints.partitionAt(kvstore.DataPosition(storeKey))
	change := r.rows.trees.insert
	if after.IsEmpty() {
		change = r.rows.trees.remove
	}
	r.checkIndex(p, change(p, entryOf(storeKey)), out)
	r.rows.writePages(out)
}

// checkIndex handles an error of a partition's index, and reports whether there was none.
func (r *Replica) checkIndex(p ring.Partition, err error, out *core.Out) bool {
	if errors.Is(err, kvstore.ErrDamaged) {
		r.reindex(p, out)
	} else if err != nil {
		out.Failed = errors.Join(out.Failed, fmt.Errorf("reading the index of the rows in partition %d: %w", p, err))
	}
	return err == nil
}

// HasRowIndex reports whether the index of a partition's rows is complete. Otherwise what List and Follow have returned
// for them must not be used.
func (r *Replica) HasRowIndex(p ring.Partition) bool { return !slices.Contains(r.rows.toBuild, p) }

// firstRows returns the first rows of a range that have a replica, or else a hint.
func (t *rowTrees) firstRows(p ring.Partition, of *kvstore.RowRange, hints bool, most int) ([]kvstore.Key, error) {
	prefix := replicaEntry
	if hints {
		prefix = hintEntry
	}
	prefix += string(of.Collection.Bytes())
	w := keyWalk{from: prefix + string(of.From), to: prefix + string(of.To), reverse: of.Reverse, most: most}
	if len(of.To) == 0 {
		w.to = string(kvstore.PrefixEnd([]byte(prefix)))
	}
	err := t.walk(pageName{p, rootPage}, 0, &w)
	rows := make([]kvstore.Key, len(w.keys))
	for i, entry := range w.keys {
		rows[i] = of.Collection.Row([]byte(entry[len(prefix):]))
	}
	return rows, err
}

// listRows is List for a range of rows.
func (r *Replica) listRows(of *kvstore.RowRange, hints bool, limit kvstore.Limit, out *core.Out) (page clientop.Page, batch uint64) {
	p := r.hints.partitionAt(of.Collection.Position())
	storeKey := kvstore.Key.Data
	if hints {
		storeKey = kvstore.Key.Hint
	}
	rows, err := r.rows.trees.firstRows(p, of, hints, limit.Keys+1)
	if !r.checkIndex(p, err, out) {
		return page, 0
	}
	page.Items = make([]clientop.Item, 0, len(rows))
	for i, row := range rows {
		if i == limit.Keys || limit.Bytes <= 0 || out.Failed != nil {
			return page, batch
		}
		page.Through = row
		rec, _, pending, _ := r.load(storeKey(row), out)
		batch = max(batch, pending)

		// The page has deleted rows too. Another owner may have missed the delete, and without the tombstone the merged
		// range would show its row.
		if !rec.set.IsEmpty() {
			page.Items = append(page.Items, clientop.Item{Key: row, Set: rec.set})
			limit.Bytes -= row.Len() + rec.set.Size()
		}
	}
	page.Done = true
	return page, batch
}

// reindex begins to build the index of a partition again. New pages replace the old ones, whose numbers they use again.
func (r *Replica) reindex(p ring.Partition, out *core.Out) {
	x := &r.rows
	switch slices.Index(x.toBuild, p) {
	case -1: // not queued yet
		x.toBuild = append(x.toBuild, p)
	case 0: // being built: its scan begins again
		x.cursor = nil
	}
	x.write(kvstore.Write{Key: kvstore.ReindexKey(p)}, out)
	x.trees.change(pageName{p, rootPage}, new(page))
	x.writePages(out)
	r.forgetArrivals(p, out)
}

// rowIndexDamaged handles a record that the disk has lost, if it belongs to an index of this shard's rows.
func (r *Replica) rowIndexDamaged(key []byte, out *core.Out) {
	p, _, _, ok := kvstore.ParseRowIndexKey(key)
	if !ok {
		p, ok = kvstore.ParseReindexKey(key)
	}
	if ok && r.hints.inShard(p, r.config) {
		r.rows.write(kvstore.Write{Key: key, Delete: true}, out) // or the engine would report it again
		r.reindex(p, out)
	}
}

// BuildsRows reports whether the index of some partition's rows is not complete.
func (r *Replica) BuildsRows() bool { return len(r.rows.toBuild) > 0 }

// BuildRows adds the next records to that index, up to the limit. It returns the bytes that it has read.
func (r *Replica) BuildRows(limit kvstore.Limit, out *core.Out) (bytes int) {
	x := &r.rows
	p := x.toBuild[0]
	from, to := kvstore.DataRange(r.hints.span(p))
	if kvstore.IsHintKey(x.cursor) {
		_, to = kvstore.HintRange(r.hints.span(p))
	}
	if x.cursor != nil {
		from = x.cursor
	}
	found, next, _, ok := r.scan(from, to, limit, out)
	defer x.writePages(out)
	for i := range found {
		e := &found[i]
		if bytes += len(e.key) + e.record.set.Size(); !kvstore.IsRowRecord(e.key) || e.record.set.IsEmpty() {
			continue
		}
		if !r.checkIndex(p, x.trees.insert(p, entryOf(e.key)), out) {
			return bytes
		}
		x.arrivals[p].last = max(x.arrivals[p].last, e.record.arrival, 1)
	}
	switch {
	case !ok:
	case next != nil:
		x.cursor = next
	case !kvstore.IsHintKey(from):
		x.cursor, _ = kvstore.HintRange(r.hints.span(p))
	default:
		x.toBuild, x.cursor = x.toBuild[1:], nil
		x.write(kvstore.Write{Key: kvstore.ReindexKey(p), Delete: true}, out)
		if x.arrivals[p].last > 0 {
			r.resetWatchers(p, out)
		}
	}
	return bytes
}

// StoredRowIndex checks a record of the index for dynamo doctor. Of a page it returns the number of rows, or else its children.
func StoredRowIndex(kind kvstore.RowIndexKind, value []byte) (rows int, children []uint64, err error) {
	switch kind {
	case kvstore.RowArrival:
		_, err = kvstore.ParseRow(value)
	case kvstore.RowPage:
		var pg *page
		if pg, err = decodePage(value); err == nil {
			rows, children = len(pg.keys)-len(pg.children), pg.children
		}
	default:
		err = new(arrivals).decode(kind, value)
	}
	return rows, children, err
}
