package replica

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// overlay shows the store with all pending writes, which are not durable yet. For each
// key it knows the batch that makes the newest state durable.
type overlay struct {
	base  kvstore.Store
	watch Watcher // may be nil
	// batch is the number of the batch that will contain the next write.
	batch   uint64
	cache   cache
	missing missingKeys
	large   *largeKeys
	pending []pendingWrite // writes, in the order of their batches
	sealed  bool           // this batch has an ingest, whose records neither the cache nor the engine has yet
}

// pendingWrite is a write to the record at an index of the cache.
type pendingWrite struct {
	batch uint64
	index int
	// before is the clock of the replica that the write replaces. It is empty for removals and hints.
	before version.Clock
}

func newOverlay(base kvstore.Store, c Config) overlay {
	return overlay{base: base, large: newLargeKeys(c), watch: c.Watch, batch: 1, cache: newCache(c.CacheBytes, c.PackedBytes, c.Shards)}
}

// get returns the record of a store key, and the batch that makes this state durable,
// or 0 if it is. found is false if the key has no record.
func (o *overlay) get(key []byte) (r record, found bool, batch uint64, err error) {
	invariant.Require(!o.sealed, "no record is read between an ingest and the end of its batch")
	if e := o.cache.get(key); e != nil {
		return e.decoded(), !e.deleted, e.batch, nil
	}
	if x := o.large.find(key); x != nil { // requests rely on what they have found in it, even if the disk has lost the record
		return x.record(), true, 0, nil
	}
	if o.missing.has(key) {
		return record{}, false, 0, nil
	}
	b, err := o.base.Get(key)
	if err == kvstore.ErrNotFound { //nolint:errorlint // the port's contract: engines return it as it is, and this is the hot path
		if o.cache.limit > 0 {
			o.missing.add(key)
		}
		return record{}, false, 0, nil
	}
	if err != nil {
		return record{}, false, 0, err
	}
	if r, err = decodeRecord(b); err != nil {
		return record{}, false, 0, err
	}
	o.cache.addDurable(key, b, r)
	return r, true, 0, nil
}

// inMemory returns a record that the cache or an index has, and the batch that makes it durable.
func (o *overlay) inMemory(key []byte) (r record, batch uint64, found bool) {
	if e := o.cache.findOrUnpack(key); e != nil {
		return e.decoded(), e.batch, true
	}
	if x := o.large.find(key); x != nil {
		return x.record(), 0, true
	}
	return record{}, 0, false
}

// keysInMemory returns at least the keys of those records, except the packed ones.
func (o *overlay) keysInMemory() [][]byte { return append(o.cache.keys(), o.large.keys()...) }

// put stores a record.
func (o *overlay) put(key []byte, r record, out *core.Out) {
	value, r := r.encode()
	o.putEncoded(key, r, value, out)
}

// putEncoded stores a record that is already encoded. r and value must be the results
// of record.encode.
func (o *overlay) putEncoded(key []byte, r record, value []byte, out *core.Out) {
	out.Writes = append(out.Writes, kvstore.Write{Key: key, Value: value})
	o.track(key, cacheEntry{record: r, value: value, batch: o.batch})
}

func (o *overlay) remove(key []byte, out *core.Out) {
	out.Writes = append(out.Writes, kvstore.Write{Key: key, Delete: true})
	o.track(key, cacheEntry{deleted: true, batch: o.batch})
}

// track adds a write to the cache and to the pending ones, and notifies the watcher.
func (o *overlay) track(key []byte, w cacheEntry) {
	if !w.record.isExcerpt {
		o.large.dropIndex(key)
	}
	if o.watch != nil {
		at, set := kvstore.DataPosition(key), w.record.set
		if w.record.isExcerpt && o.watch.NeedsWhole(at) {
			set = o.large.find(key).index.Set().Siblings()
		}
		o.watch.Changed(at, set)
	}
	o.missing.remove(key)
	o.pending = append(o.pending, pendingWrite{batch: w.batch, index: o.cache.setPending(key, w)})
}

// replaces notes the clock of the replica that the latest write has replaced.
func (o *overlay) replaces(before version.Clock) { o.pending[len(o.pending)-1].before = before }

// durableClock returns the clock that a replica has without its pending writes. newest is its clock with them.
func (o *overlay) durableClock(key []byte, newest version.Clock) version.Clock {
	for _, w := range o.pending {
		if o.cache.entries[w.index].key == string(key) {
			return w.before
		}
	}
	return newest
}

// durable is called when batch n is durable, and with it all before it.
func (o *overlay) durable(n uint64) {
	done := 0
	for _, c := range o.pending {
		if c.batch > n {
			break
		}
		if o.cache.entries[c.index].batch == c.batch { // otherwise a later write has replaced it
			o.cache.markDurable(c.index)
		}
		done++
	}
	o.pending = slices.Delete(o.pending, 0, done)
}

// keyedRecord is a record with its key.
type keyedRecord struct {
	key    []byte // store key
	record record
	stored []byte // its encoding, unless its write is pending
}

// scan returns the records of [from, to) in key order, including pending writes. next
// is the key at which to continue, or nil at the end. batch is the batch that makes all
// of this durable.
func (o *overlay) scan(from, to []byte, limit kvstore.Limit) (found []keyedRecord, next []byte, batch uint64, err error) {
	invariant.Require(!o.sealed, "no records are scanned between an ingest and the end of its batch")
	var stored []keyedRecord
	var malformed error
	next, err = o.base.Scan(from, to, limit, func(k, v []byte) bool {
		var e keyedRecord
		e, malformed = decodeScanned(k, v, &limit)
		stored = append(stored, e)
		return malformed == nil
	})
	if err = cmp.Or(err, malformed); err != nil {
		return nil, nil, 0, err
	}
	end := to
	if next != nil {
		end = next
	}
	size := 0
	found = make([]keyedRecord, 0, len(stored))
	for w := (scanMerger{overlay: o, stored: stored, pending: o.pendingKeys(from, end)}); w.more(); {
		e, ok, f := w.next()
		if len(found) > 0 && (len(found) >= limit.Keys || size >= limit.Bytes) {
			return found, e.key, batch, nil
		}
		batch = max(batch, f)
		if ok {
			found = append(found, e)
			size += len(e.key) + e.record.set.Size()
		}
	}
	return found, next, batch, nil
}

// decodeScanned decodes a record of a scan. It is empty if the limit does not ask for it, and has no data if the value is borrowed.
func decodeScanned(key, value []byte, limit *kvstore.Limit) (e keyedRecord, err error) {
	e.key = key
	if !limit.Only.Matches(key) {
		return e, nil
	}
	e.record, err = decodeRecord(value)
	if !limit.Borrows {
		e.stored = value
		return e, err
	}
	for i := range e.record.set.Versions {
		e.record.set.Versions[i].Data = nil
	}
	return e, err
}

// pendingKeys returns the keys in [from, to) that have pending writes, sorted and
// without duplicates.
func (o *overlay) pendingKeys(from, to []byte) []string {
	var keys []string
	for _, c := range o.pending {
		if key := o.cache.entries[c.index].key; key >= string(from) && (to == nil || key < string(to)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// scanMerger merges the records of the engine with the pending ones, in key order. If
// both have a key, the pending one is used.
type scanMerger struct {
	overlay *overlay
	stored  []keyedRecord
	pending []string
}

func (w *scanMerger) more() bool { return len(w.stored) > 0 || len(w.pending) > 0 }

// next returns the next record, and the batch that makes this state durable. ok is
// false if the record was removed.
func (w *scanMerger) next() (e keyedRecord, ok bool, batch uint64) {
	if len(w.pending) > 0 && (len(w.stored) == 0 || w.pending[0] <= string(w.stored[0].key)) {
		key := w.pending[0]
		w.pending = w.pending[1:]
		if len(w.stored) > 0 && string(w.stored[0].key) == key {
			w.stored = w.stored[1:]
		}
		c := &w.overlay.cache
		p := &c.entries[c.index[key]]
		invariant.Check(p.key == key && p.batch != 0, "a write stays in the cache until it is durable")
		return keyedRecord{key: []byte(key), record: p.decoded()}, !p.deleted, p.batch
	}
	e = w.stored[0]
	w.stored = w.stored[1:]
	return e, true, 0
}
