package replica

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// never is the time of something that is not in the due index.
const never = expiry.Never

// dueIndex is what this shard knows about the due index (kvstore.DueKind). The entries of a record follow
// from its sibling set alone. So each change of a record knows which entries to replace, and stores them in
// the same batch.
type dueIndex struct {
	// expiries has the earliest entry of the kind DueDrop for each partition, or 0 if it is not known.
	// Partition p is at index p/Shards.
	expiries []int64
	next     int64 // the minimum of expiries
	// written has the earliest entries that the current batch adds, by index in expiries. Scans do not
	// find them yet.
	written map[int]int64

	rowsIn   int                       // the index in expiries at which DropExpiredRows goes on
	rowsFrom map[ring.Partition]string // the entry at which it goes on in each partition

	until   int64            // of the latest DropExpired
	dropped uint64           // entries of the kind DueDrop whose data was dropped
	since   uint64           // core.View.Indexed; 0: not known
	toIndex []ring.Partition // whose index may lack records
	cursor  []byte           // where the scan of toIndex[0] continues; nil: it has not begun
	rebuild bool             // toIndex is built again, whatever the marks say
}

// due has the times of a record's entries by their kind, in Unix nanoseconds, or never.
type due [kvstore.DueHidden + 1]int64

// dueOf returns the entries of a record.
func dueOf(storeKey []byte, rec *record) due {
	at := rec.due
	if at == nil {
		at = new(expiry.DueOf(rec.set))
	} else if invariant.Checking() {
		invariant.Check(*at == expiry.DueOf(rec.set), "the cached due times of a record are those of its set")
	}
	d := due{kvstore.DueMark: never, kvstore.DueDrop: at.Drop, kvstore.DueExpired: at.Expired, kvstore.DueDeleted: at.Deleted, kvstore.DueClock: never, kvstore.DueHidden: at.Hidden}
	if kvstore.IsHintKey(storeKey) {
		return due{never, d[kvstore.DueDrop], never, never, never, never}
	}
	if rec.set.Clock.Len() > id.ShortenClockEntries && rec.hasUnusedEntries() {
		d[kvstore.DueClock] = 0
	}
	return d
}

// open must be called with the number of partitions before the first write.
func (x *dueIndex) open(partitions int, c Config) {
	*x = dueIndex{written: make(map[int]int64), rowsFrom: make(map[ring.Partition]string)}
	for p := c.Shard; p < partitions; p += c.Shards {
		x.toIndex = append(x.toIndex, ring.Partition(p))
	}
	x.expiries = make([]int64, len(x.toIndex))
}

// updateDue updates the index for a change of a record.
func (r *Replica) updateDue(storeKey []byte, before, after *record, out *core.Out) {
	if len(r.due.expiries) == 0 {
		return // only tests write before OpenHints
	}
	old, d := dueOf(storeKey, before), dueOf(storeKey, after)
	hid, hides := hidingTimes(storeKey, before.set), hidingTimes(storeKey, after.set)
	const add, remove = false, true
	write := func(kind kvstore.DueKind, at int64, removes bool) {
		p := r.hints.partitionAt(kvstore.DataPosition(storeKey))
		out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.DueKey(p, kind, at, storeKey), Delete: removes})
		if kind == kvstore.DueDrop && !removes {
			r.due.addExpiry(int(p)/r.config.Shards, at)
		}
	}
	for kind, at := range old {
		if at != d[kind] && at != never {
			write(kvstore.DueKind(kind), at, remove)
		}
	}
	for kind, at := range d {
		if at != old[kind] && at != never {
			write(kvstore.DueKind(kind), at, add)
		}
	}
	// A hiding time and a value that expires at that time share one entry.
	for _, at := range hid {
		if !slices.Contains(hides, at) && at != d[kvstore.DueDrop] {
			write(kvstore.DueDrop, at, remove)
		}
	}
	for _, at := range hides {
		if !slices.Contains(hid, at) || at == old[kvstore.DueDrop] {
			write(kvstore.DueDrop, at, add)
		}
	}
}

// addExpiry notes that the current batch adds an entry of the kind DueDrop.
func (x *dueIndex) addExpiry(i int, at int64) {
	at = max(1, at)
	if first, ok := x.written[i]; !ok || at < first {
		x.written[i] = at
	}
	x.expiries[i], x.next = min(x.expiries[i], at), min(x.next, at)
}

// NextExpiry returns the time at which the next value expires, in Unix nanoseconds, or math.MaxInt64 if none does.
// The result may be too early; 0 means that it is not known yet.
func (r *Replica) NextExpiry() int64 {
	if len(r.due.expiries) == 0 {
		return never
	}
	return r.due.next
}

// DroppedValues returns how often the data of expired values was dropped since the start.
func (r *Replica) DroppedValues() uint64 { return r.due.dropped }

// maxDueScans limits the partitions that one call of DropExpired looks at.
const maxDueScans = 16

// DropExpired drops the data of values that have expired until a time, up to the limit. It returns the bytes
// that it has read. If there are more, NextExpiry still returns a time until then.
func (r *Replica) DropExpired(until int64, limit kvstore.Limit, out *core.Out) (bytes int) {
	x := &r.due
	if len(x.expiries) == 0 {
		return 0
	}
	if invariant.Checking() {
		invariant.Check(x.next == slices.Min(x.expiries), "the next expiry of a shard is the earliest one of its partitions")
	}
	x.until = until
	for range maxDueScans {
		i := slices.Index(x.expiries, slices.Min(x.expiries))
		full := limit.Keys <= 0 || bytes >= limit.Bytes
		if x.expiries[i] > until || full || out.Failed != nil {
			break
		}
		p := ring.Partition(i*r.config.Shards + r.config.Shard)
		entries, next := r.scanExpiries(p, x.expiries[i], until, limit, out)
		for _, key := range entries {
			if bytes >= limit.Bytes {
				next = timeOfEntry(key)
				break
			}
			bytes += len(key) + r.dropExpired(key, until, out)
			limit.Keys--
		}
		if first, ok := x.written[i]; ok {
			next = min(next, first)
		}
		x.expiries[i] = next
	}
	x.next = slices.Min(x.expiries)
	return bytes
}

// skippedPerRow is how many entries of other keys cost as much as the drop of one row.
const skippedPerRow = 32

// DropExpiredRows is DropExpired for rows, whose watchers must not wait for a backlog of other keys. It reads only the index of those other
// keys, and each entry only once. done is true when it has been through all partitions.
func (r *Replica) DropExpiredRows(until int64, limit kvstore.Limit, out *core.Out) (bytes int, done bool) {
	x := &r.due
	for ; x.rowsIn < len(x.expiries); x.rowsIn++ {
		p := r.duePartition(x.rowsIn)
		from, to := r.expiredRowsRange(x.rowsIn, until)
		if from == nil {
			continue
		}
		entries, next := r.DueEntries(from, to, kvstore.Limit{Keys: skippedPerRow * limit.Keys, Bytes: limit.Bytes}, out)
		for _, entry := range entries {
			if limit.Keys == 0 || bytes >= limit.Bytes {
				next = entry
				break
			}
			if _, _, _, storeKey, _ := kvstore.ParseDueKey(entry); kvstore.IsRowRecord(storeKey) {
				bytes += len(entry) + r.dropExpired(entry, until, out)
				limit.Keys--
			}
		}
		if next == nil {
			next = to
			x.rowsIn++
		}
		x.rowsFrom[p] = string(next)
		return bytes, false
	}
	x.rowsIn = 0
	return 0, true
}

// expiredRowsRange returns the entries that DropExpiredRows has yet to read for an index of dueIndex.expiries, or nil.
func (r *Replica) expiredRowsRange(i int, until int64) (from, to []byte) {
	x, p := &r.due, r.duePartition(i)
	if x.expiries[i] > until || r.rows.arrivals[p] == nil {
		return nil, nil
	}
	from, to = kvstore.DueRange(p, kvstore.DueDrop, x.expiries[i], until)
	if from = []byte(max(string(from), x.rowsFrom[p])); string(from) >= string(to) {
		return nil, nil
	}
	return from, to
}

// scanExpiries returns entries of the kind DueDrop until a time, and a time before which no other entry is due. There are none before
// first. An LSM tree would search among the entries that were removed there.
func (r *Replica) scanExpiries(p ring.Partition, first, until int64, limit kvstore.Limit, out *core.Out) (entries [][]byte, next int64) {
	if first == 1 {
		first = 0 // addExpiry rounds it up
	}
	from, to := kvstore.DueRange(p, kvstore.DueDrop, first, until)
	entries, more := r.DueEntries(from, to, limit, out)
	switch {
	case more != nil:
		return entries, timeOfEntry(more)
	case len(entries) > 1:
		return entries, until + 1 // a busy partition soon has more, so a search for the exact time would be wasted
	}
	_, end := kvstore.DueRange(p, kvstore.DueDrop, 0, never-1)
	switch later, more := r.DueEntries(to, end, kvstore.Limit{Keys: 1, Bytes: limit.Bytes}, out); {
	case len(later) > 0:
		return entries, timeOfEntry(later[0])
	case more != nil: // the scan has skipped damaged entries
		return entries, timeOfEntry(more)
	}
	return entries, never
}

// timeOfEntry returns the time of an entry for dueIndex.expiries, in which 0 has another meaning.
func timeOfEntry(entry []byte) int64 {
	_, _, at, _, _ := kvstore.ParseDueKey(entry)
	return max(1, at)
}

// dropExpired handles one entry of the kind DueDrop, and returns the size of the record. It drops the data of expired values.
// If the entry only marks a time at which content of a row becomes hidden, it tells the watchers instead.
func (r *Replica) dropExpired(entry []byte, until int64, out *core.Out) (bytes int) {
	_, _, at, storeKey, _ := kvstore.ParseDueKey(entry)
	rec, current := r.loadDue(entry, out)
	if !current {
		if slices.Contains(hidingTimes(storeKey, rec.set), at) {
			r.announceHidden(storeKey, rec, out)
		}
		return rec.set.Size()
	}
	after := rec
	after.set = expiry.Drop(rec.set, until)
	r.due.dropped++
	if kvstore.IsHintKey(storeKey) {
		// The hint stays, because its owner may still have what the value replaced. Without the hint, that owner would
		// go on showing the older value (scenario expired-hint).
		r.putHint(kvstore.KeyAt(storeKey), rec, after, out)
	} else {
		// The versions stay, marked as dropped. Without the mark a read would show an empty value, and a whole copy
		// from a peer would be refused as other data for the same dot.
		invariant.Check(len(after.set.Versions) == len(rec.set.Versions), "a version stays when its data is dropped")
		r.unwatched(func() { r.put(storeKey, rec, after, out) })
	}
	return rec.set.Size()
}

// DueEntries returns the entries of the due index in [from, to), up to the limit. next is where to go on, or nil at the end.
func (r *Replica) DueEntries(from, to []byte, limit kvstore.Limit, out *core.Out) (entries [][]byte, next []byte) {
	next, err := r.store.base.Scan(from, to, limit, func(key, _ []byte) bool {
		entries = append(entries, key)
		return true
	})
	if err != nil {
		r.fail(from, err, out)
		return nil, nil
	}
	return entries, next
}

// DueSet returns the set of an entry's key. current is false if the entry no longer applies.
func (r *Replica) DueSet(entry []byte, out *core.Out) (set version.Siblings, current bool) {
	rec, current := r.loadDue(entry, out)
	return rec.set, current
}

// loadDue returns the record of an entry in the due index. current means that the record exists and is due at the entry's time.
// An entry that is not current is removed, unless the store has failed.
func (r *Replica) loadDue(entry []byte, out *core.Out) (rec record, current bool) {
	p, kind, at, storeKey, _ := kvstore.ParseDueKey(entry)
	rec, found, _, ok := r.load(storeKey, out)
	current = found && max(0, dueOf(storeKey, &rec)[kind]) == at // entries store negative times as 0
	if ok && !current {
		out.Writes = append(out.Writes, kvstore.Write{Key: entry, Delete: true})
		if found && rec.set.HasLives() {
			r.indexAgain(p, storeKey, &rec, out)
		}
	}
	return rec, current
}

// indexAgain writes the entries of a record. Some keys with concurrent TTLs or late additions were due earlier in release 0.9. If
// their old entries were only removed, these keys would stay for ever.
func (r *Replica) indexAgain(p ring.Partition, storeKey []byte, rec *record, out *core.Out) {
	for kind, at := range dueOf(storeKey, rec) {
		if at != never {
			r.restoreDue(kvstore.DueKey(p, kvstore.DueKind(kind), at, storeKey), out)
		}
	}
}

// BuildsDue reports whether the index may lack records, which earlier releases have written.
func (r *Replica) BuildsDue() bool { return len(r.due.toIndex) > 0 && r.due.since != 0 }

// BuildDue adds such records to the index, up to the limit. It returns the bytes that it has read.
func (r *Replica) BuildDue(limit kvstore.Limit, out *core.Out) (bytes int) {
	x := &r.due
	for n := 0; n < maxDueScans && r.BuildsDue() && bytes < limit.Bytes && out.Failed == nil; n++ {
		p := x.toIndex[0]
		from, to := kvstore.DataRange(r.hints.span(p))
		switch {
		case x.cursor == nil && r.isIndexed(p, out):
			x.toIndex = x.toIndex[1:]
			continue
		case x.cursor == nil:
			x.cursor = from
		case kvstore.IsHintKey(x.cursor):
			_, to = kvstore.HintRange(r.hints.span(p))
		}
		found, next, _, ok := r.scan(x.cursor, to, limit, out)
		if !ok {
			break
		}
		for i := range found {
			e := &found[i]
			bytes += len(e.key) + e.record.set.Size()
			r.updateDue(e.key, &record{}, &e.record, out)
		}
		switch {
		case next != nil:
			x.cursor = next
		case !kvstore.IsHintKey(x.cursor):
			x.cursor, _ = kvstore.HintRange(r.hints.span(p))
		default:
			mark := binary.BigEndian.AppendUint64(nil, x.since)
			out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.DueKey(p, kvstore.DueMark, 0, nil), Value: mark})
			x.toIndex, x.cursor = x.toIndex[1:], nil
		}
	}
	x.rebuild = x.rebuild && r.BuildsDue()
	return bytes
}

// isIndexed reports whether the index of a partition is complete.
func (r *Replica) isIndexed(p ring.Partition, out *core.Out) bool {
	if r.due.rebuild {
		return false
	}
	mark, err := r.store.base.Get(kvstore.DueKey(p, kvstore.DueMark, 0, nil))
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) && !errors.Is(err, kvstore.ErrDamaged) {
		r.fail(nil, err, out)
	}
	return len(mark) == 8 && binary.BigEndian.Uint64(mark) == r.due.since
}

// restoreDue writes an entry again that the disk has lost. If its record has changed since, the entry is
// removed when its time comes.
func (r *Replica) restoreDue(entry []byte, out *core.Out) {
	p, kind, at, _, ok := kvstore.ParseDueKey(entry)
	if !ok || kind == kvstore.DueMark || !r.hints.inShard(p, r.config) {
		return
	}
	out.Writes = append(out.Writes, kvstore.Write{Key: entry})
	if kind == kvstore.DueDrop {
		r.due.addExpiry(int(p)/r.config.Shards, at)
	}
}

// rebuildDue builds the whole index again.
func (r *Replica) rebuildDue(out *core.Out) {
	r.due.toIndex, r.due.cursor, r.due.rebuild = nil, nil, true
	for p := r.config.Shard; p < r.hints.partitions(); p += r.config.Shards {
		r.due.toIndex = append(r.due.toIndex, ring.Partition(p))
		r.due.expiries[p/r.config.Shards], r.due.next = 0, 0
		out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.DueKey(ring.Partition(p), kvstore.DueMark, 0, nil), Delete: true})
	}
}
