package replica

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxDirty limits the partitions that anti-entropy compares first. It compares all
// others too, only later, so nothing is lost at the limit.
const maxDirty = 1024

// tallyScanKeys limits one scan of stored tallies.
const tallyScanKeys = 256

// hints has the totals of the hints of this shard, so that most questions need no read.
type hints struct {
	shift    int     // of a position, to get its partition; 0 before OpenHints
	tallies  []tally // of the partitions that have hints, sorted
	report   core.HintReport
	revision uint64           // grows when an owner is added to a hint
	targets  uint64           // grows when a partition gets its first hint for an owner
	dirty    []ring.Partition // partitions to compare first, sorted
}

// OpenHints reads the tallies of the stored hints. It must be called before all other
// methods that use hints, with the cluster's number of partitions. This number never
// changes, and further calls do nothing, unless the node has joined another cluster.
func (r *Replica) OpenHints(partitions int, out *core.Out) {
	h := &r.hints
	shift := 64 - bits.TrailingZeros(uint(partitions))
	if h.shift == shift {
		return
	}
	*h = hints{shift: shift, report: core.HintReport{Limit: r.config.MaxHintBytes}}
	r.due.open(partitions, r.config)
	for from, to := kvstore.AllHintTallies(); from != nil; {
		next, err := r.store.base.Scan(from, to, kvstore.Limit{Keys: tallyScanKeys, Bytes: 1 << 20}, func(key, value []byte) bool {
			p := kvstore.TallyPartition(key)
			if !h.inShard(p, r.config) {
				return true
			}
			t, err := decodeTally(value)
			if err != nil {
				r.fail(key, err, out)
				return false
			}
			t.partition = p
			h.tallies = append(h.tallies, t)
			return true
		})
		if err != nil {
			r.fail(from, err, out)
		}
		if out.Failed != nil {
			return
		}
		from = next
	}
	h.updateReport()
	r.openRows(out)
	r.countMissingTallies(out)
}

// updateReport computes the totals of the report from the tallies.
func (h *hints) updateReport() {
	h.report.Bytes, h.report.Records, h.report.Pending = 0, 0, nil
	for _, t := range h.tallies {
		h.report = h.report.Plus(core.HintReport{Bytes: t.bytes, Records: t.records, Pending: t.pending})
	}
}

// partitionOf returns the partition of a key.
func (h *hints) partitionOf(key kvstore.Key) ring.Partition { return h.partitionAt(key.Position()) }

// partitionAt returns the partition of a position.
func (h *hints) partitionAt(p ring.Position) ring.Partition {
	return ring.Partition(uint64(p) >> h.shift)
}

// span returns the first and the last position of a partition.
func (h *hints) span(p ring.Partition) (first, last ring.Position) {
	first = ring.Position(p) << h.shift
	return first, first + (1<<h.shift - 1) // with one partition, 1<<64 - 1 is the whole ring
}

// find returns the index of a partition's tally, or the index at which to insert it.
func (h *hints) find(p ring.Partition) (int, bool) {
	return slices.BinarySearchFunc(h.tallies, p, func(t tally, p ring.Partition) int { return cmp.Compare(t.partition, p) })
}

// mayHave reports whether there are hints in the key's partition.
func (h *hints) mayHave(key kvstore.Key) bool {
	_, found := h.find(h.partitionOf(key))
	return found
}

// Hints returns the totals of the hints, and the counters since the start.
func (r *Replica) Hints() core.HintReport { return r.hints.report }

// HintRevision returns a number that grows when an owner is added to a hint.
func (r *Replica) HintRevision() uint64 { return r.hints.revision }

// HintTargets returns a number that grows when a partition gets its first hint or marker for an owner.
func (r *Replica) HintTargets() uint64 { return r.hints.targets }

// NextHinted returns the first partition from p on that has hints, and how many keys
// they have for each owner.
func (r *Replica) NextHinted(p ring.Partition) (hinted ring.Partition, pending []core.HintsPending, ok bool) {
	i, _ := r.hints.find(p)
	if i == len(r.hints.tallies) {
		return 0, nil, false
	}
	return r.hints.tallies[i].partition, r.hints.tallies[i].pending, true
}

// markDirty notes that owners of a partition have missed writes for which there is no
// hint.
func (h *hints) markDirty(p ring.Partition) {
	if i, found := slices.BinarySearch(h.dirty, p); !found && len(h.dirty) < maxDirty {
		h.dirty = slices.Insert(h.dirty, i, p)
	}
}

// TakeDirty removes and returns a partition whose owners have missed writes for which
// there is no hint.
func (r *Replica) TakeDirty() (ring.Partition, bool) {
	if len(r.hints.dirty) == 0 {
		return 0, false
	}
	p := r.hints.dirty[0]
	r.hints.dirty = slices.Delete(r.hints.dirty, 0, 1)
	return p, true
}

// getHint returns the hint record of a key. It reads the store only if the key's
// partition has hints. ok is false if the store fails.
func (r *Replica) getHint(key kvstore.Key, out *core.Out) (rec record, batch uint64, ok bool) {
	if !r.hints.mayHave(key) {
		// The removal of a hint may still be pending, but nobody needs to wait for it.
		return record{}, 0, true
	}
	rec, _, batch, ok = r.load(key.Hint(), out)
	return rec, batch, ok
}

// putHint replaces the hint record of a key and updates the tally. If after has no
// owners, it removes the record. If there is no space for a larger record, it returns
// the reason and changes nothing.
func (r *Replica) putHint(key kvstore.Key, before, after record, out *core.Out) (why core.Refusal) {
	invariant.Require(r.hints.shift != 0, "the tallies are read before a hint is stored")
	invariant.Require(after.set.Clock.Dominates(before.set.Clock), "no change lowers the clock of a hint")
	after = withoutUnneededSet(after)
	hintKey := key.Hint()
	var value []byte
	oldSize, newSize := uint64(0), uint64(0)
	if len(before.owners) > 0 {
		oldSize = uint64(len(hintKey) + before.size())
	}
	if len(after.owners) > 0 {
		value, after = after.encode()
		newSize = uint64(len(hintKey) + len(value))
	}
	h := &r.hints
	p := h.partitionOf(key)
	if newSize > oldSize && h.report.Bytes+newSize-oldSize > h.report.Limit || h.tooManyOwners(p, after.owners) {
		h.report.Refused++
		return core.RefusedHintsFull
	}
	if newSize > oldSize && !r.space.reserve(key, before.set, after.set) {
		return core.RefusedStorageFull
	}
	invariant.Check(areValidOwners(after.owners), "the owners of a hint are sorted, and each has data or a marker")
	r.updateDue(hintKey, &before, &after, out)
	r.updateOrder(hintKey, before.set, after.set, out)
	if value == nil {
		r.store.remove(hintKey, out)
	} else {
		r.store.putEncoded(hintKey, after, value, out)
	}
	h.updateTally(p, before.owners, after.owners, int(newSize)-int(oldSize), out)
	invariant.Check(newSize <= oldSize || h.report.Bytes <= h.report.Limit, "a hint grows only within the limit")
	return 0
}

// tooManyOwners reports whether a partition would have hints for more owners than a
// cluster can have. Only forged hints do that. The stored tally could not be decoded
// any more.
func (h *hints) tooManyOwners(p ring.Partition, owners []clientop.HintOwner) bool {
	var pending []core.HintsPending
	if i, found := h.find(p); found {
		pending = h.tallies[i].pending
	}
	n := len(pending)
	for i := range owners {
		if _, known := findPending(pending, owners[i].Node); !known {
			n++
		}
	}
	return n > maxOwners
}

// withoutUnneededSet removes the siblings from a hint record if no owner needs them.
// The actor is removed too, because its counter is in the clock of the siblings
// (scenario two-hint-records).
func withoutUnneededSet(rec record) record {
	if !slices.ContainsFunc(rec.owners, func(o clientop.HintOwner) bool { return o.Data }) {
		rec.epoch, rec.set = version.Epoch{}, version.Siblings{}
	}
	return rec
}

// updateTally adds a change of a hint record to the partition's tally and to the
// report, and stores the tally.
func (h *hints) updateTally(p ring.Partition, before, after []clientop.HintOwner, bytes int, out *core.Out) {
	i, found := h.find(p)
	if !found {
		h.tallies = slices.Insert(h.tallies, i, tally{partition: p})
	}
	t := &h.tallies[i]
	records := min(len(after), 1) - min(len(before), 1)
	t.bytes += uint64(bytes) // bytes may be negative, the sum is not
	t.records += uint64(records)
	h.report.Bytes += uint64(bytes)
	h.report.Records += uint64(records)
	for _, o := range before {
		if _, stays := findOwner(after, o.Node); !stays {
			t.pending = changePending(t.pending, o.Node, -1)
			h.report.Pending = changePending(h.report.Pending, o.Node, -1)
		}
	}
	for _, o := range after {
		if _, known := findOwner(before, o.Node); !known {
			if _, isTarget := findPending(t.pending, o.Node); !isTarget {
				h.targets++
			}
			t.pending = changePending(t.pending, o.Node, 1)
			h.report.Pending = changePending(h.report.Pending, o.Node, 1)
		}
	}
	h.writeTally(i, out)
}

// writeTally stores the tally at index i. If the partition has no more hints, it
// removes the tally.
func (h *hints) writeTally(i int, out *core.Out) {
	t := &h.tallies[i]
	key := kvstore.HintTallyKey(t.partition)
	if t.records == 0 {
		h.tallies = slices.Delete(h.tallies, i, i+1)
		out.Writes = append(out.Writes, kvstore.Write{Key: key, Delete: true})
		return
	}
	out.Writes = append(out.Writes, kvstore.Write{Key: key, Value: t.encode()})
}

// countStored counts a stored hint or marker.
func (h *hints) countStored() {
	h.report.Stored++
	h.revision++
}

// Hint stores a set for an owner that the sender cannot reach, and returns the batch
// that makes it durable. It may be repeated. If it refuses the hint, it returns the
// reason and changes nothing. If owned is true, this node owns the key in a live
// layout. Then it merges the set into its own replica, and stores only a marker for the
// other owner.
func (r *Replica) Hint(now core.Now, m *core.Hint, owned bool, out *core.Out) (batch uint64, why core.Refusal) {
	before, batch, ok := r.getHint(m.Key, out)
	if !ok {
		return 0, 0
	}
	if owned {
		return r.hintAtOwner(now, m, before, batch, out)
	}
	merged, err := version.Merge(before.set, m.Set)
	if err != nil {
		r.Conflict()
		return 0, core.RefusedInvalid
	}
	after := before
	lost := r.detectLostData(before, m.Set.Clock)
	i, known := findOwner(before.owners, m.Owner)
	hasDataForOwner := known && before.owners[i].Data
	if !lost && hasDataForOwner && before.set.Covers(m.Set) {
		return batch, 0
	}

	// A merge can end the record's epoch, but never takes one from the clock. A late hint may lack the last dots of that
	// epoch, and this node would mint one of them again for another value.
	if lost {
		after.epoch = version.Epoch{}
	}
	after.set = merged
	after.owners = withOwner(before.owners, m.Owner, func(o *clientop.HintOwner) { o.Data = true })
	if why := r.putHint(m.Key, before, after, out); why != 0 {
		return 0, why
	}
	r.hints.countStored()
	return r.pendingBatch(), 0
}

// hintAtOwner does what Hint does on an owner of the key.
func (r *Replica) hintAtOwner(now core.Now, m *core.Hint, before record, batch uint64, out *core.Out) (uint64, core.Refusal) {
	replica, _, _, ok := r.load(m.Key.Data(), out)
	if !ok {
		return 0, 0
	}
	if _, err := version.Merge(replica.set, m.Set); err != nil {
		r.Conflict()
		return 0, core.RefusedInvalid
	}
	if i, known := findOwner(before.owners, m.Owner); !known || before.owners[i].Since == 0 {
		after := before
		after.owners = withOwner(before.owners, m.Owner, setMarker(int64(now.Wall)))
		if why := r.putHint(m.Key, before, after, out); why != 0 {
			return 0, why
		}
		r.hints.countStored()
		batch = r.pendingBatch()
	}
	// If the set is refused, the marker stays. Then the current replica is delivered.
	applied, why := r.Apply(m.Key, m.Set, out)
	return max(batch, applied), why
}

// setMarker returns a change for withOwner that adds a marker with this time, unless there
// is one already.
func setMarker(wall int64) func(o *clientop.HintOwner) {
	return func(o *clientop.HintOwner) {
		if o.Since == 0 {
			o.Since = max(1, wall)
		}
	}
}

// addHints returns owners with those for which a fallback mints a version. It is the
// coordinator of the write, so their entries also have the time.
func addHints(owners []clientop.HintOwner, w *core.LocalWrite) []clientop.HintOwner {
	for _, n := range w.For {
		owners = withOwner(owners, n, func(o *clientop.HintOwner) {
			o.Data = true
			setMarker(w.Wall)(o)
		})
	}
	return owners
}

// Mark stores markers for owners that missed a write which this node's replica has.
// Later the current replica is delivered to them. If there is no space for the markers,
// anti-entropy compares the partition first.
func (r *Replica) Mark(now core.Now, key kvstore.Key, owners []id.Node, out *core.Out) {
	before, _, ok := r.getHint(key, out)
	if !ok {
		return
	}
	after, changed := before, false
	for _, n := range owners {
		if i, known := findOwner(after.owners, n); known && after.owners[i].Since != 0 {
			continue
		}
		after.owners = withOwner(after.owners, n, setMarker(int64(now.Wall)))
		changed = true
	}
	switch {
	case !changed:
	case r.putHint(key, before, after, out) == 0:
		r.hints.countStored()
	default:
		r.hints.markDirty(r.hints.partitionOf(key))
	}
}

// ReadHint returns the siblings of the key's hint, and the batch that makes them
// durable.
func (r *Replica) ReadHint(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64) {
	rec, batch, _ := r.getHint(key, out)
	return rec.set, batch
}

// HoldsHint reports whether there is a hint or marker for the key. batch makes this
// answer durable.
func (r *Replica) HoldsHint(key kvstore.Key, out *core.Out) (held bool, batch uint64) {
	hintKey := key.Hint()
	if !r.hints.mayHave(key) {
		return false, r.store.cache.batchOf(hintKey) // the hint may have just been removed
	}
	_, held, batch, _ = r.load(hintKey, out)
	return held, batch
}

// HoldsHints reports whether there are hints or markers at the positions first to last.
// batch makes this answer durable.
func (r *Replica) HoldsHints(first, last ring.Position, out *core.Out) (held bool, batch uint64) {
	from, to := kvstore.HintRange(first, last)
	return r.holds(from, to, out)
}

// HasHintSpace reports whether there is space for a hint of this size.
func (r *Replica) HasHintSpace(bytes int) bool {
	return r.hints.report.Bytes+uint64(bytes) <= r.hints.report.Limit && r.space.has(uint64(bytes))
}

// HintsFor reports whether the key's partition has hints or markers for n.
func (r *Replica) HintsFor(key kvstore.Key, n id.Node) bool {
	i, found := r.hints.find(r.hints.partitionOf(key))
	if !found {
		return false
	}
	_, found = findPending(r.hints.tallies[i].pending, n)
	return found
}

// deliverySet returns the set that an owner must store before its hint can be removed.
// It has the siblings of the hint, and this node's replica if an owner has a marker.
// ok is false if the store fails.
func (r *Replica) deliverySet(key kvstore.Key, rec record, out *core.Out) (set version.Siblings, ok bool) {
	if !slices.ContainsFunc(rec.owners, func(o clientop.HintOwner) bool { return o.Since != 0 }) {
		return rec.set, true
	}
	replica, _, _, ok := r.load(key.Data(), out)
	set, err := version.Merge(rec.set, replica.set)
	if err != nil {
		r.Conflict() // the hint breaks an invariant; the owner will refuse it
		set = rec.set
	}
	return set, ok
}

// RemoveHint removes n from the key's hint when n has durably stored set. It reports
// whether there is no hint for n any more. If the hint has changed meanwhile, n still
// lacks a part of it, and the hint stays (scenario stale-hint-ack).
func (r *Replica) RemoveHint(key kvstore.Key, n id.Node, set version.Siblings, out *core.Out) bool {
	before, ok := r.storedHint(key, n, set, out)
	if ok && before.owners != nil {
		invariant.Require(set.Clock.Dominates(before.set.Clock), "a hint is removed only if the acknowledged set covers its clock")
		r.reduceHint(key, before, n, func(o *clientop.HintOwner) { *o = clientop.HintOwner{Node: o.Node} }, out)
		r.hints.report.Delivered++
	}
	return ok
}

// PassedOn notes that a fallback has durably stored set as a hint for n. A marker for n is
// removed then. Siblings stay until n has them: the fallback may have given this node the
// same ones, and both would remove them. It returns false if the hint has changed meanwhile.
func (r *Replica) PassedOn(key kvstore.Key, n id.Node, set version.Siblings, out *core.Out) bool {
	before, ok := r.storedHint(key, n, set, out)
	if ok && before.owners != nil {
		r.reduceHint(key, before, n, func(o *clientop.HintOwner) { o.Since = 0 }, out)
	}
	return ok
}

// storedHint returns the key's hint record if another node that has durably stored set has
// all that n lacks. The record is empty if there is no hint for n.
func (r *Replica) storedHint(key kvstore.Key, n id.Node, set version.Siblings, out *core.Out) (rec record, ok bool) {
	rec, _, ok = r.getHint(key, out)
	if !ok {
		return record{}, false
	}
	if _, known := findOwner(rec.owners, n); !known {
		return record{}, true
	}
	required, ok := r.deliverySet(key, rec, out)
	if !ok {
		return record{}, false
	}
	// The hint may have got a newer version since set was sent. If the acknowledgement of the older set removed the
	// hint, that version would never be delivered.
	return rec, set.Stores(required)
}

// ExpireMarkers removes the key's markers that have reached the given age. Their owners
// may still lack writes, so anti-entropy compares the partition first.
func (r *Replica) ExpireMarkers(now core.Now, age time.Duration, key kvstore.Key, out *core.Out) {
	rec, _, ok := r.getHint(key, out)
	if !ok {
		return
	}
	for _, o := range rec.owners {
		if !o.Expired(now.Wall, age) {
			continue
		}
		current, _, ok := r.getHint(key, out)
		if !ok {
			return
		}
		r.reduceHint(key, current, o.Node, func(o *clientop.HintOwner) {
			// Only the marker expires. The siblings of a hint stay, because they may be the only copy of an
			// acknowledged write (scenario expired-hint).
			o.Since = 0
		}, out)
		r.hints.report.Expired++
		r.hints.markDirty(r.hints.partitionOf(key))
	}
}

// reduceHint removes data or a marker of owner n from a hint. The smaller hint always
// has space. It stays as it is if a damaged tally names too many other owners.
func (r *Replica) reduceHint(key kvstore.Key, before record, n id.Node, change func(o *clientop.HintOwner), out *core.Out) {
	// All owners share one record, whose set stays while another owner needs it. If the set went with one owner, the
	// others would not get it, and the record's actor would lose its counter and mint a dot again.
	after := before
	after.owners = withOwner(before.owners, n, change)
	why := r.putHint(key, before, after, out)
	invariant.Check(why == 0 || r.hints.tooManyOwners(r.hints.partitionOf(key), after.owners), "a smaller hint needs no more space")
}

// writeHint mints a version in the hint of a key, because no owner can be reached.
func (r *Replica) writeHint(w core.LocalWrite, out *core.Out) core.LocalResult {
	before, batch, ok := r.getHint(w.Key, out)
	if !ok {
		return core.LocalResult{Code: contract.CodeStopped}
	}
	if after, minted, ok := r.findEarlier(before, &w); ok {
		return r.repeatHintWrite(w, before, after, minted, batch, out)
	}
	after, result := r.applyAttempt(before, w)
	if result.Code != contract.CodeOK {
		return result
	}
	if code := checkLimits(before.set, after.set, &w); code != contract.CodeOK {
		return core.LocalResult{Code: code}
	}
	after.owners = addHints(after.owners, &w)
	if why := r.putHint(w.Key, before, after, out); why != 0 {
		return core.LocalResult{Code: hintRefusalCode(why)}
	}
	r.hints.countStored()
	invariant.Check(hasDataFor(after.owners, w.For), "a fallback keeps a write for each owner that it votes for")
	result.Set, result.Batch = after.set, r.pendingBatch()
	return result
}

// hintRefusalCode returns the result of a write whose hint was refused.
func hintRefusalCode(why core.Refusal) contract.Code {
	if why == core.RefusedStorageFull {
		return contract.CodeStorageFull
	}
	return contract.CodeOverloaded
}

// repeatHintWrite handles a write that was executed before. The request may
// name further owners. This node votes for each of them, so the hint must be for them
// too.
func (r *Replica) repeatHintWrite(w core.LocalWrite, before, after record, minted earlierVersions, batch uint64, out *core.Out) core.LocalResult {
	after.owners = addHints(after.owners, &w)
	if !slices.Equal(after.owners, before.owners) || !after.set.Equal(before.set) {
		if why := r.putHint(w.Key, before, after, out); why != 0 {
			return core.LocalResult{Code: hintRefusalCode(why)}
		}
		r.hints.countStored()
		batch = r.pendingBatch()
	}
	return repeated(&w, after.set, minted, batch)
}

// HintChunk returns the hints at the positions first to last, up to the limit,
// beginning with the key at, or with the first one if at is zero. next is the key at
// which to continue, or zero at the end. The limit applies to the sets to deliver, of
// which the last one may exceed it.
func (r *Replica) HintChunk(first, last ring.Position, at kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.HintItem, next kvstore.Key) {
	from, to := kvstore.HintRange(first, last)
	if !at.IsZero() {
		from = at.Hint()
	}
	found, more, _, ok := r.scan(from, to, limit, out)
	if !ok {
		return nil, kvstore.Key{}
	}
	size := 0
	for _, e := range found {
		key := kvstore.KeyAt(e.key)
		if len(items) > 0 && size >= limit.Bytes {
			return items, key
		}
		set, ok := r.deliverySet(key, e.record, out)
		if !ok {
			return nil, kvstore.Key{}
		}
		items = append(items, clientop.HintItem{Key: key, Owners: e.record.owners, Set: set})
		size += set.Size()
	}
	if more == nil {
		if at.IsZero() {
			r.checkTally(first, last, len(found), out)
		}
		return items, kvstore.Key{}
	}
	return items, kvstore.KeyAt(more)
}
