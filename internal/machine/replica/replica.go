package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Config configures a Replica. The fields from CacheBytes on are optional.
type Config struct {
	Self  id.Node
	Start uint64 // the random number of this start of the process
	// Shard is the number of this shard, from 0, and Shards is the number of shards.
	// All shards of a node have the same start, so each uses only the epoch numbers
	// that are Shard modulo Shards.
	Shard, Shards int
	// MaxHintBytes limits the size of the hints of this shard, including their keys.
	MaxHintBytes uint64
	// CacheBytes limits the memory for cached records of this shard. 0 disables the
	// cache.
	CacheBytes int
	// PackedBytes limits the memory for the records that this cache has evicted. They are kept encoded.
	PackedBytes int
	// JournalBytes and SmallTreeKeys are as in forest.Config.
	JournalBytes, SmallTreeKeys int
	// PageKeys is the most keys in a page of the index of rows. 0 means the default; tests set it lower.
	PageKeys int
	// LargeVersions is the number of versions from which a set or map gets an index, or 0 if none does. IndexBytes is this shard's
	// part of the memory for these indexes.
	LargeVersions, IndexBytes int
	// IndexTotal counts that memory for all shards, so that this one can use what the others leave. It may be nil.
	IndexTotal share.Counter
	// Watch is notified of each change. It may be nil.
	Watch Watcher
}

// Watcher observes changes of replicas and hints. Package removal implements it.
type Watcher interface {
	// Changed is called for each change of a replica or hint, with the key's position
	// and the new sibling set. The set is empty if the record was removed. It is not called when
	// a replica only loses the data of expired values.
	Changed(at ring.Position, set version.Siblings)
	// NeedsWhole reports whether Changed must get the whole set of a key. Otherwise it may get an excerpt.
	NeedsWhole(at ring.Position) bool
	// Dropped returns the clock entries that this node has recently removed from a key
	// with Drop. Peers and clients may still send them, and the replica ignores them.
	Dropped(key kvstore.Key) version.Clock
	// Crowded asks for a removal round for a key that has many expired lives.
	Crowded(key kvstore.Key)
}

// Replica has the replicas and hints of one shard.
type Replica struct {
	config   Config
	store    overlay
	hints    hints
	due      dueIndex
	rows     rowIndex
	epochs   uint64 // number of epochs used since the start
	alarms   core.Alarms
	trees    *forest.Forest
	scratch  []byte // for the input of hashes
	space    space
	replaced replacedWrites
	lostKeys map[string]bool // data keys whose records the disk has lost; see maxLost
	unfilled []bool          // by partition; see IsFilled
	ingested ring.Partition  // of the latest ingest

	replacedMembers replacedMembers
}

// New returns a Replica for the content of base.
func New(c Config, base kvstore.Store) *Replica {
	r := &Replica{config: c, store: newOverlay(base, c)}
	r.trees = forest.New(forest.Config{
		Kind: kvstore.OrdinaryTrees, Start: c.Start, Shard: c.Shard, Shards: c.Shards, JournalBytes: c.JournalBytes, SmallTreeKeys: c.SmallTreeKeys,
		Scan: r.scanHashes, OnWrong: r.repairLoss,
	}, base)
	r.rows = newRowIndex(base, c)
	r.SetSpace(nil)
	return r
}

// Alarms returns the alarms since the start.
func (r *Replica) Alarms() core.Alarms { return r.alarms }

// Cache returns the counters of the record cache.
func (r *Replica) Cache() telemetry.CacheCounters {
	c := r.store.cache.counters()
	c.Bytes += uint64(r.store.large.size)
	return c
}

// Conflict counts a set that a peer has refused because of equal dots with different
// data.
func (r *Replica) Conflict() { r.alarms.Conflicts++ }

// EndBatch ends the current batch and returns its number. The batch contains all writes
// since the previous call.
func (r *Replica) EndBatch() uint64 {
	clear(r.due.written)
	r.store.large.trim()
	r.fitPacked()
	r.rows.endBatch((r.config.CacheBytes + r.config.PackedBytes) / pageCacheShare)
	r.trees.EndBatch()
	r.store.sealed = false
	n := r.store.batch
	r.store.batch++
	return n
}

// Durable must be called when batch n is durable, and with it all before it.
func (r *Replica) Durable(n uint64) {
	invariant.Check(n < r.store.batch, "a batch ends before it becomes durable")
	r.store.durable(n)
	r.rows.durable = n
}

// Read returns the siblings of a key, and the batch that makes them durable. The set is
// empty if the key is missing. If the store fails, it sets out.Failed.
func (r *Replica) Read(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64) {
	rec, batch := r.readRecord(key, out)
	return rec.set, batch
}

// readRecord returns the record of a key, and the batch that must be durable before an answer shows it.
func (r *Replica) readRecord(key kvstore.Key, out *core.Out) (record, uint64) {
	rec, _, batch, _ := r.load(key.Data(), out)

	// If the answer did not wait for the batch, a client could read a value that no node has after a power loss.
	return rec, batch
}

// dropped returns the clock entries that the replica of a key must ignore.
func (r *Replica) dropped(key kvstore.Key) version.Clock {
	if r.config.Watch == nil {
		return version.Clock{}
	}
	return r.config.Watch.Dropped(key)
}

// Apply merges a set from another node into the replica, and returns the batch that
// makes the result durable. It may be repeated. It refuses the set, and changes
// nothing, if the set breaks an invariant or the node has no space for it. If the store
// fails, it sets out.Failed and refuses nothing.
func (r *Replica) Apply(key kvstore.Key, set version.Siblings, out *core.Out) (batch uint64, why core.Refusal) {
	rec, _, batch, ok := r.load(key.Data(), out)
	if !ok {
		return 0, 0
	}
	return r.merge(key, rec, batch, set, out)
}

// Complete returns the whole set of a message that may have only a difference; see core.Apply. ok is false if the replica
// lacks the rest, or has more.
func (r *Replica) Complete(key kvstore.Key, set version.Siblings, digest uint64, out *core.Out) (whole version.Siblings, ok bool) {
	if digest == 0 {
		return set, true
	}
	stored, _ := r.Read(key, out)
	whole, err := version.Merge(stored, set)
	if err != nil {
		return whole, false
	}
	// This replica may have missed the value to which the difference belongs, or dropped its data. It would then vote
	// for a write that it stores only in part, and the value would have fewer than W copies.
	return whole, core.DigestOf(whole) == digest
}

// merge merges a set into the record that a key has. batch makes that record durable.
func (r *Replica) merge(key kvstore.Key, rec record, batch uint64, set version.Siblings, out *core.Out) (uint64, core.Refusal) {
	set = r.withoutRestored(key, set.Without(r.dropped(key)))
	dataKey := key.Data()
	had := rec.set
	merged, err := version.Merge(had, set)
	if err != nil {
		r.Conflict()
		return 0, core.RefusedInvalid
	}
	lost := r.detectLostData(rec, set.Clock)
	if !lost && rec.set.Covers(set) {
		// Nothing changes, but the first copy of this set may not be durable yet. The acknowledgement waits for its
		// batch, or a power loss could undo an acknowledged write.
		return batch, 0
	}
	if !r.space.reserve(key, rec.set, merged) {
		return 0, core.RefusedStorageFull
	}
	invariant.Require(merged.Clock.Dominates(had.Clock), "a merge never lowers the clock of a replica")
	if invariant.Checking() {
		invariant.Check(merged.Covers(set), "a replica covers each set that it acknowledges")
	}
	before := rec

	// A merge can end the record's epoch, but never takes one from the clock. A late set may lack the last dots of that
	// epoch, and this node would mint one of them again for another value.
	if lost {
		rec.epoch = version.Epoch{}
	}
	rec.set = merged

	// put also updates the hash tree. Otherwise owners that differ could have equal trees, and would not be repaired.
	r.put(dataKey, before, rec, out)
	return r.pendingBatch(), 0
}

// pendingBatch returns the batch that makes the latest writes durable.
func (r *Replica) pendingBatch() uint64 {
	// Acknowledgements wait for this batch. Otherwise W nodes could acknowledge a write, lose power, and all lack it.
	return r.store.batch
}

// Write mints a version. In one step it removes the siblings that the context covers,
// adds the context to the clock, and adds the new version (contributing/design.md, "Writes").
// If the write was executed before, nothing is minted.
func (r *Replica) Write(w core.LocalWrite, out *core.Out) core.LocalResult {
	if len(w.For) > 0 {
		return r.writeHint(w, out)
	}
	w.Context = w.Context.Without(r.dropped(w.Key))
	w.Known = r.withoutRestored(w.Key, w.Known)
	if w.Large {
		if result, ok := r.writeLarge(w, out); ok {
			return result
		}
	}
	dataKey := w.Key.Data()
	rec, _, batch, ok := r.load(dataKey, out)
	if !ok {
		return core.LocalResult{Code: contract.CodeStopped}
	}
	if after, minted, ok := r.findEarlier(rec, &w); ok {
		return r.repeatWrite(&w, rec, after, minted, batch, out)
	}
	if w.RefuseLongClock && rec.epoch.Start != r.config.Start && max(rec.set.Clock.Len(), w.Context.Len()) >= id.LongClockEntries {
		return core.LocalResult{Code: contract.CodeClockTooLong, Set: rec.set}
	}
	before := rec
	rec, result := r.applyAttempt(rec, w)
	if result.Code != contract.CodeOK {
		return result
	}
	if w.Update != nil && rec.set.Equal(before.set) { // it had no effect, which is durable when the state that it has found is
		result.Set, result.Batch = before.set, batch
		return result
	}
	invariant.Require(rec.set.Clock.Dominates(before.set.Clock), "a write never lowers the clock of a replica")
	rec.arrival = r.arrivalFor(dataKey, before, rec.set, out)
	value, rec := rec.encode() // before the checks, which need its length
	if code := checkLimits(before.set, rec.set, &w); code != contract.CodeOK {
		return core.LocalResult{Code: code}
	}
	if !r.space.reserve(w.Key, before.set, rec.set) {
		return core.LocalResult{Code: contract.CodeStorageFull}
	}
	r.putEncoded(dataKey, before, rec, value, out)
	result.Set, result.Batch = rec.set, r.pendingBatch()
	return result
}

// detectLostData reports whether a clock from outside has a higher counter of the
// record's actor than this node has minted. Then the disk has lost data. It counts this
// as an alarm.
func (r *Replica) detectLostData(rec record, outside version.Clock) bool {
	lost := r.hasLostData(rec.epoch, rec.set.Clock, outside)
	if lost {
		r.alarms.LostData++
	}
	return lost
}

func (r *Replica) hasLostData(epoch version.Epoch, stored, outside version.Clock) bool {
	a := version.Actor{Node: r.config.Self, Epoch: epoch}
	return !epoch.IsZero() && epoch.Start == r.config.Start && outside.Max(a) > stored.Max(a)
}

// freshEpoch returns a new epoch that neither clock has. Only a forged clock can have a
// new epoch, and its counter may be too high to mint another version.
func (r *Replica) freshEpoch(stored, seen version.Clock) version.Epoch {
	invariant.Check(r.config.Shard < r.config.Shards, "the shards of a node use different epochs")
	for {
		r.epochs++
		e := version.Epoch{Start: r.config.Start, Seq: r.Epochs()}
		if a := (version.Actor{Node: r.config.Self, Epoch: e}); stored.Max(a) == 0 && seen.Max(a) == 0 {
			return e
		}
	}
}

// RemoveClockEntries removes the clock entries of actors that have no version in the set. It does so
// only if the key's set is durable and equal to the given one. It returns the number of
// removed actors. The caller must know from a round of contributing/design.md,
// "Removing tombstones", that no node has a version that these entries cover. If the node's own
// entry is removed, the record loses its actor too (scenario removed-own-entry).
func (r *Replica) RemoveClockEntries(key kvstore.Key, set version.Siblings, out *core.Out) int {
	dataKey := key.Data()
	rec, found, batch, _ := r.load(dataKey, out)
	unused := rec.set.Unused()
	if !found || batch != 0 || unused == 0 || !rec.set.Equal(set) {
		return 0
	}
	r.putShortened(dataKey, rec, rec.set.WithoutUnused(), out)
	return unused
}

// putShortened stores a record with a shorter clock.
func (r *Replica) putShortened(dataKey []byte, rec record, shortened version.Siblings, out *core.Out) {
	invariant.Require(len(shortened.Versions) == len(rec.set.Versions) && coversVersions(shortened), "a shortened clock still covers all versions of the key")
	before := rec
	rec.set = shortened
	own := version.Actor{Node: r.config.Self, Epoch: rec.epoch}
	lostOwnEntry := rec.set.Clock.Max(own) == 0
	if lostOwnEntry {
		// The counter of this actor would start again. A new version would get a dot that was used before, and a clock
		// that still covers that dot would delete the version.
		rec.epoch = version.Epoch{}
	}
	r.put(dataKey, before, rec, out)
}

// Drop removes the given cuts and clock entries, except those that a version in the set needs. It
// does so even if the key has changed. It returns the number of removed actors. The
// caller must know that these actors mint no more versions, and from a round of
// contributing/design.md, "Removing tombstones", that no node has a version of them.
func (r *Replica) Drop(key kvstore.Key, entries version.Clock, out *core.Out) int {
	dataKey := key.Data()
	rec, found, _, _ := r.load(dataKey, out)
	shortened := rec.set.Without(entries)
	actors := rec.set.Unused() - shortened.Unused()
	if found && (actors > 0 || !shortened.Clock.SameCuts(rec.set.Clock)) {
		r.putShortened(dataKey, rec, shortened, out)
	}
	return actors
}

// Remove removes the replica of a key if its set is durable and equal to the given one.
// It reports whether the key is gone. The caller must know that all current owners have
// durably stored the set.
func (r *Replica) Remove(key kvstore.Key, set version.Siblings, out *core.Out) bool {
	dataKey := key.Data()
	rec, found, batch, ok := r.load(dataKey, out)
	if !found {
		return ok
	}
	if batch != 0 || !rec.set.Equal(set) {
		return false
	}
	r.updateTree(dataKey, rec, record{}, out)
	r.updateDue(dataKey, &rec, &record{}, out)
	r.updateRows(dataKey, rec, record{}, out)
	r.store.remove(dataKey, out)
	out.Writes[len(out.Writes)-1].Frees = len(dataKey) + rec.set.Size()
	return true
}

// Chunk returns the replicas at the positions first to last, up to the limit. It starts
// behind the key after, or at first if after is zero. done is true if there are no
// more; otherwise there is at least one item. batch makes the items durable.
func (r *Replica) Chunk(first, last ring.Position, after kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.Item, done bool, batch uint64) {
	found, done, batch := r.scanChunk(first, last, after, limit, out)
	return itemsOf(found), done, batch
}

// CachedChunk is Chunk, and adds the records to the cache. So Remove need not read each of them again.
func (r *Replica) CachedChunk(first, last ring.Position, after kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.Item, done bool, batch uint64) {
	found, done, batch := r.scanChunk(first, last, after, limit, out)
	for _, e := range found {
		if r.store.cache.find(e.key) == nil {
			r.store.cache.addDurable(e.key, e.stored, e.record)
		}
	}
	return itemsOf(found), done, batch
}

func (r *Replica) scanChunk(first, last ring.Position, after kvstore.Key, limit kvstore.Limit, out *core.Out) (found []keyedRecord, done bool, batch uint64) {
	from, to := kvstore.DataRange(first, last)
	if !after.IsZero() {
		from = append(slices.Clip(after.Data()), 0)
	}
	found, done, batch = r.scanSome(from, to, limit, out)
	invariant.Check(done || len(found) > 0 || out.Failed != nil, "each chunk but the last has a key")
	return found, done, batch
}

func itemsOf(found []keyedRecord) (items []clientop.Item) {
	items = slices.Grow(items, len(found))
	for _, e := range found {
		items = append(items, clientop.Item{Key: kvstore.KeyAt(e.key), Set: e.record.set})
	}
	return items
}

// Holds reports whether there is a replica at the positions first to last. batch makes
// this answer durable.
func (r *Replica) Holds(first, last ring.Position, out *core.Out) (held bool, batch uint64) {
	from, to := kvstore.DataRange(first, last)
	return r.holds(from, to, out)
}

// holds reports whether there is a record in [from, to).
func (r *Replica) holds(from, to []byte, out *core.Out) (held bool, batch uint64) {
	found, _, batch := r.scanSome(from, to, kvstore.Limit{Keys: 1, Bytes: 1}, out)
	return len(found) > 0, batch
}

// scan returns data or hint records, as overlay.scan does. If the store fails, it sets out.Failed.
func (r *Replica) scan(from, to []byte, limit kvstore.Limit, out *core.Out) (found []keyedRecord, next []byte, batch uint64, ok bool) {
	found, next, batch, err := r.store.scan(from, to, limit)
	if err != nil {
		r.failAt(kvstore.DataPosition(from), err, out)
	}
	return found, next, batch, err == nil
}

// scanSome scans until it finds a record, because one scan may find only keys whose removal is
// pending. done means that no more records follow.
func (r *Replica) scanSome(from, to []byte, limit kvstore.Limit, out *core.Out) (found []keyedRecord, done bool, batch uint64) {
	for from != nil && len(found) == 0 {
		records, next, pending, ok := r.scan(from, to, limit, out)
		if !ok {
			return nil, false, 0
		}
		found, from, batch = records, next, max(batch, pending)
	}
	return found, from == nil, batch
}

// fail adds an error of the store to out.Failed, which stops the node.
func (r *Replica) fail(key []byte, err error, out *core.Out) { r.failAt(ring.Hash(key), err, out) }

// failAt is fail for a position.
func (r *Replica) failAt(at ring.Position, err error, out *core.Out) {
	if out.Failed == nil {
		// The log may be readable for people who must not see keys.
		out.Failed = fmt.Errorf("reading the record at position %016x: %w", uint64(at), err)
	} else {
		out.Failed = errors.Join(out.Failed, err)
	}
}

// coversVersions reports whether the clock of a set covers all of its versions.
func coversVersions(set version.Siblings) bool {
	for i := range set.Versions {
		if !set.Clock.Covers(set.Versions[i].Dot) {
			return false
		}
	}
	return true
}

// isSortedByDot reports whether versions are sorted by dot, without duplicates.
func isSortedByDot(versions []version.Version) bool {
	for i := 1; i < len(versions); i++ {
		if versions[i-1].Dot.Compare(versions[i].Dot) >= 0 {
			return false
		}
	}
	return true
}
