package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

const (
	// maxRuns is how many starts of the process a watcher may miss, if each of them changes rows of the partition.
	maxRuns = 64
	// floors is the number of floors of a partition. Rows that expire are removed after minutes, and with one floor they would
	// reset the watchers of all other collections.
	floors = 256

	historyFormat = 1
)

// arrivals numbers the changes of a partition's rows in the order in which they reach this node. The record of a row has the
// number of its latest change, and so does its entry of the kind RowArrival.
type arrivals struct {
	last uint64 // the number of the latest change; stored as RowCount, an unsigned varint

	// These are stored as RowHistory, in unsigned varints: the format, the base, the number of runs, the runs, and the floors.
	runs   []run
	base   uint64   // watchers before this number have missed a change that has no entry
	floors []uint64 // the same for the collections with one hash; nil: all are 0

	changedIn uint64 // the batch of the latest change
	baseIsNew bool   // no watcher has got a number since the base was raised
}

// run has the numbers that one start of the process has given out.
type run struct{ start, first uint64 }

func (a *arrivals) encodeHistory() []byte {
	b := binary.AppendUvarint(binary.AppendUvarint([]byte{historyFormat}, a.base), uint64(len(a.runs)))
	for _, r := range a.runs {
		b = binary.AppendUvarint(binary.AppendUvarint(b, r.start), r.first)
	}
	for _, floor := range a.floors {
		b = binary.AppendUvarint(b, floor)
	}
	return b
}

// decode reads a record of the kind RowCount or RowHistory.
func (a *arrivals) decode(kind kvstore.RowIndexKind, value []byte) error {
	d := decode.NewReader(value)
	if kind == kvstore.RowCount {
		a.last = d.Uvarint(math.MaxInt64)
		return d.End()
	}
	if format := d.Byte("format"); format != historyFormat {
		return fmt.Errorf("the history of rows has the format %d; this program reads format %d", format, historyFormat)
	}
	a.base, a.runs = d.Uvarint(math.MaxInt64), make([]run, d.Uvarint(maxRuns))
	for i := range a.runs {
		a.runs[i] = run{d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxInt64)}
	}
	if d.Len() > 0 {
		a.floors = make([]uint64, floors)
	}
	for i := range a.floors {
		a.floors[i] = d.Uvarint(math.MaxInt64)
	}
	return d.End()
}

// latest returns the place after all changes.
func (a *arrivals) latest() clientop.Arrival {
	if len(a.runs) == 0 {
		return clientop.Arrival{}
	}
	return clientop.Arrival{Run: a.runs[len(a.runs)-1].start, Number: a.last}
}

// continues reports whether the entries have all changes of a collection after a place.
func (a *arrivals) continues(c kvstore.Collection, at clientop.Arrival) bool {
	if at.Number < a.base {
		return false
	}
	belowFloor := a.floors != nil && at.Number < a.floors[c.Position()%floors]
	if belowFloor {
		// A later tombstone was removed with its entry. The watcher could miss that delete, and keep the row.
		return false
	}
	if at == (clientop.Arrival{}) {
		return true
	}

	// A number counts only with the start that has given it out. A node that goes back to an older state of its disk
	// gives the same numbers to other changes, and the watcher would skip these.
	i := slices.IndexFunc(a.runs, func(r run) bool { return r.start == at.Run })
	if i >= 0 && i+1 < len(a.runs) {
		return at.Number < a.runs[i+1].first
	}
	return i >= 0 && at.Number <= a.last
}

// resumes reports whether the sender of m can continue here.
func (a *arrivals) resumes(m *core.Follow) bool {
	if !m.Continues || !a.continues(m.Collection, m.After) {
		return false
	}
	// A comparison has relied on this node's changes up to m.Reached. An older copy of the disk can fit the cursor and
	// still lack some of them. The watcher would then keep rows that differ from those of its new source.
	reached := clientop.Arrival{Run: m.After.Run, Number: max(m.After.Number, m.Reached)}
	return a.continues(m.Collection, reached)
}

// arrivalsOf returns the arrivals of a partition. If they are lost, it begins to build the index again.
func (r *Replica) arrivalsOf(p ring.Partition, out *core.Out) *arrivals {
	if a := r.rows.arrivals[p]; a != nil {
		return a
	}
	a := new(arrivals)
	r.rows.arrivals[p] = a
	for _, kind := range [...]kvstore.RowIndexKind{kvstore.RowCount, kvstore.RowHistory} {
		value, err := r.store.base.Get(kvstore.RowIndexKey(p, kind))
		if err == nil && a.decode(kind, value) != nil {
			err = kvstore.ErrDamaged
		}
		if !errors.Is(err, kvstore.ErrNotFound) && !r.checkIndex(p, err, out) {
			break
		}
	}
	return a
}

// forgetArrivals removes the history of a partition whose index is built again. Changes get no numbers until that is done.
func (r *Replica) forgetArrivals(p ring.Partition, out *core.Out) {
	a := r.arrivalsOf(p, out)
	*a = arrivals{last: a.last}
	r.rows.prefixes = prefixLogs{}
	r.rows.write(kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowCount), Delete: true}, out)
	r.rows.write(kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowHistory), Delete: true}, out)
}

// arrivalFor returns the number for a record that replaces another one. It does not use it up.
func (r *Replica) arrivalFor(dataKey []byte, before record, after version.Siblings, out *core.Out) uint64 {
	same := func(a, b version.Version) bool { return a.Dot == b.Dot && a.Dropped == b.Dropped }
	if !kvstore.IsRowRecord(dataKey) || slices.EqualFunc(before.set.Versions, after.Versions, same) {
		return before.arrival
	}
	p := r.hints.partitionAt(kvstore.DataPosition(dataKey))
	if a := r.arrivalsOf(p, out); r.HasRowIndex(p) {
		return a.last + 1
	}
	return 0
}

// updateRows updates the index for a change of a data record. A record without a set is none.
func (r *Replica) updateRows(dataKey []byte, before, after record, out *core.Out) {
	if !kvstore.IsRowRecord(dataKey) {
		return
	}
	p, at := r.hints.partitionAt(kvstore.DataPosition(dataKey)), kvstore.KeyAt(dataKey).Collection().Position()
	a := r.arrivalsOf(p, out)
	a.changedIn = r.store.batch
	if before.arrival != after.arrival && before.arrival != 0 {
		out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowArrival, uint64(at), before.arrival), Delete: true})
	}
	switch removed := after.set.IsEmpty(); {
	case before.arrival != after.arrival && after.arrival != 0:
		entry := kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowArrival, uint64(at), after.arrival), Value: kvstore.ClientKey(dataKey)}
		out.Writes, r.rows.arrived = append(out.Writes, entry), append(r.rows.arrived, entry)
		r.useNumber(p, a, out)
		r.rows.prefixes.note(kvstore.KeyAt(dataKey), entry)
	case removed && len(expiry.ReadAt(before.set, r.due.until).Live()) == 0:
		r.raiseFloor(p, a, at, before.arrival, out)
	case removed, before.set.IsEmpty(): // a row has moved to other owners, or was copied from them
		r.resetWatchers(p, out)
	}
	r.updateOrder(dataKey, before.set, after.set, out)
}

// useNumber counts a change.
func (r *Replica) useNumber(p ring.Partition, a *arrivals, out *core.Out) {
	a.last, a.changedIn = a.last+1, r.store.batch
	r.rows.write(kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowCount), Value: binary.AppendUvarint(nil, a.last)}, out)
	if len(a.runs) == 0 || a.latest().Run != r.config.Start {
		a.runs = append(a.runs[max(0, len(a.runs)+1-maxRuns):], run{r.config.Start, a.last})
		r.writeHistory(p, a, out)
	}
}

func (r *Replica) writeHistory(p ring.Partition, a *arrivals, out *core.Out) {
	r.rows.write(kvstore.Write{Key: kvstore.RowIndexKey(p, kvstore.RowHistory), Value: a.encodeHistory()}, out)
}

// raiseFloor resets the watchers of a collection that have not seen the delete or the expiry of a row that is removed.
func (r *Replica) raiseFloor(p ring.Partition, a *arrivals, collection ring.Position, number uint64, out *core.Out) {
	if a.floors == nil {
		a.floors = make([]uint64, floors)
	}
	if floor := &a.floors[collection%floors]; *floor < number {
		*floor = number
		r.writeHistory(p, a, out)
	}
}

// resetWatchers resets all watchers of a partition, after a change that has no entry.
func (r *Replica) resetWatchers(p ring.Partition, out *core.Out) {
	a := r.arrivalsOf(p, out)
	if a.baseIsNew || !r.HasRowIndex(p) {
		return
	}

	// Rows that are copied, restored, moved away or lost get no numbers, so a watcher that continued would miss these
	// changes. A base above all cursors makes each watcher list the rows again.
	r.useNumber(p, a, out)
	a.base = a.last
	a.baseIsNew = true
	r.writeHistory(p, a, out)
}

// Follow returns the answer to a watcher, and the batch that makes it durable. It returns nil if this node cannot be a source.
func (r *Replica) Follow(now core.Now, m *core.Follow, out *core.Out) (answer *core.Followed, batch uint64) {
	p := r.hints.partitionAt(m.Collection.Position())
	a := r.arrivalsOf(p, out)
	if !r.IsFilled(p) || !r.HasRowIndex(p) || !r.mergeRepairs(m, out) {
		return nil, 0
	}
	r.rows.prefixes.watch(now, m, a.last)
	answer = &core.Followed{Through: m.After, Full: !r.HasSpace()}
	a.baseIsNew = false
	rows, lists, reset := a.rowsFor(m)
	resends := len(m.Keys) > 0 && !lists
	root, _ := r.Content(p)
	switch {
	case m.Compares():
		answer.Through = a.latest()
		answer.Current = equalsSource(now, root, m)
		if !answer.Current && m.Survey != core.NoSurvey {
			r.survey(now, p, m, answer, out)
		}
	case reset:
		answer.Reset = true
		answer.Through = a.latest()
		r.followList(rows, answer, out)
	case lists:
		r.followList(rows, answer, out)
	case resends:
		answer.Items = r.namedRows(m, clientop.MaxListBytes, out)
	case m.After.Number < a.last:
		r.followChanges(p, m, answer, out)
	}
	sentAll := len(answer.Listed) == 0 && answer.Through.Number >= a.last
	if !m.Compares() && !resends && sentAll {
		answer.Through = a.latest()
		answer.Current = true
		answer.NextExpiry = r.due.expiries[int(p)/r.config.Shards]
		answer.Root, _ = r.Content(p)
	}
	if a.changedIn > r.rows.durable {
		batch = a.changedIn
	}
	if !r.HasRowIndex(p) || out.Failed != nil {
		return nil, 0
	}
	return answer, batch
}

// equalsSource reports whether this node's root shows that it has the same rows as the source of a watcher.
func equalsSource(now core.Now, root core.TreeHash, m *core.Follow) bool {
	mayHaveDropped := int64(now.Wall) >= m.NextExpiry
	if mayHaveDropped {
		// Roots do not show whose data was dropped. This node may have dropped an expired row that the source has yet
		// to report. If the watcher then moved here, it would never hear of that expiry.
		return false
	}
	return root == m.Root && root != core.TreeHash{}
}

// rowsFor returns the rows that a watcher asks about, whether it gets a list of them, and whether that begins anew. a is nil if
// it is not loaded yet.
func (a *arrivals) rowsFor(m *core.Follow) (rows kvstore.RowRange, lists, reset bool) {
	rows = kvstore.RowRange{Collection: m.Collection}.WithPrefix(m.Prefix)
	switch {
	case m.Survey == core.SurveyList && len(m.Listed) > 0:
		return rows.Behind(m.Listed), true, false
	case m.Compares():
		return rows, m.Survey == core.SurveyList, false
	case !m.Continues || a != nil && !a.resumes(m):
		return rows, true, true
	case len(m.Listed) > 0:
		return rows.Behind(m.Listed), true, false
	}
	return rows, false, false
}

func followLimit() kvstore.Limit {
	return kvstore.Limit{Keys: clientop.MaxRangeRows, Bytes: clientop.MaxListBytes}
}

// followList adds the first rows of a range to an answer.
func (r *Replica) followList(rows kvstore.RowRange, answer *core.Followed, out *core.Out) {
	page, _ := r.listRows(&rows, false, followLimit(), out)
	if answer.Listing, answer.Items = true, page.Items; !page.Done && !page.Through.IsZero() {
		answer.Listed = page.Through.SortKey()
	}
}

// entriesAfter returns the next entries of the kind RowArrival for a watcher. They may include rows without its prefix.
func (r *Replica) entriesAfter(p ring.Partition, m *core.Follow) (entries []kvstore.Write, done bool, err error) {
	if entries, ok := r.rows.prefixes.after(m); ok {
		return entries, true, nil
	}
	at := uint64(m.Collection.Position())
	from, to := kvstore.RowIndexKey(p, kvstore.RowArrival, at, m.After.Number+1), kvstore.RowIndexKey(p, kvstore.RowArrival, at, math.MaxUint64)
	next, err := r.store.base.Scan(from, to, followLimit(), func(key, value []byte) bool {
		entries = append(entries, kvstore.Write{Key: key, Value: value})
		return true
	})
	for _, e := range r.rows.arrived {
		if next == nil && bytes.Compare(from, e.Key) <= 0 && bytes.Compare(e.Key, to) < 0 {
			entries = append(entries, e)
		}
	}
	return entries, next == nil, err
}

// followChanges adds the watched rows that have changed after m.After, and moves answer.Through behind them.
func (r *Replica) followChanges(p ring.Partition, m *core.Follow, answer *core.Followed, out *core.Out) {
	rows, limit := kvstore.RowRange{Collection: m.Collection}.WithPrefix(m.Prefix), followLimit()
	entries, done, err := r.entriesAfter(p, m)
	if !r.checkIndex(p, err, out) {
		return
	}
	latest := r.rows.arrivals[p].latest() // a lost record raises it
	for _, e := range entries {
		if limit.Bytes <= 0 {
			return
		}
		number := numberOfEntry(e)
		answer.Through = clientop.Arrival{Run: latest.Run, Number: number}
		if key, err := kvstore.ParseRow(e.Value); err == nil && rows.Has(key) {
			if rec, _, _, _ := r.load(key.Data(), out); rec.arrival == number { // otherwise it has changed again
				answer.Items, limit.Bytes = append(answer.Items, clientop.Item{Key: key, Set: rec.set}), limit.Bytes-rec.set.Size()
			}
		}
	}
	if done {
		answer.Through = latest
	}
}
