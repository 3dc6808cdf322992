package replica

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file changes large sets and maps through their indexes (README.md, "Large sets and maps"). Each function gives up at anything
// unusual. The code for whole sets then does the work, with the same result.

// A record may grow by a quarter, and by at least minSpareBytes, before it is written without its changes.
const spareShare, minSpareBytes = 4, 2 << 10

// writeLarge is Write for an update of some fields. If ok is false, it has minted nothing.
func (r *Replica) writeLarge(w core.LocalWrite, out *core.Out) (result core.LocalResult, ok bool) {
	if !w.Known.IsEmpty() {
		if _, why := r.Apply(w.Key, w.Known, out); why != 0 {
			return result, false
		}
		w.Known = version.Siblings{}
	}
	k, _, batch := r.open(w.Key, indexAlways, out)
	names := w.Update.Names()
	if k == nil || names == nil || r.isUnusual(k, &w) {
		return result, false
	}
	if t := w.Update.Transaction; t != nil && (t.Reads == nil || len(t.Expected) > 0) {
		w.Found = types.SnapshotOf(k.index.Set().Siblings(), w.Wall)
	}
	before := k.excerpt(names)
	after, result := r.applyAttempt(before, w)
	if result.Code != contract.CodeOK {
		return result, true
	}
	if k.index.NeedsWhole(before.set, after.set, version.Actor{Node: r.config.Self, Epoch: after.epoch}, w.Wall) {
		return result, false
	}
	if k.isChecked() {
		r.checkExcerpt(k, before, after, w, result.Number)
	}
	whole := k.whole
	set := k.index.Set()
	if change := version.ChangeOf(before.set, after.set); !change.IsEmpty() {
		if added := after.set.Size(); k.whole.Size+added > id.MaxSetBytes || !r.reserveChange(w.Key, k, added) {
			return result, false
		}
		k.history.Add(version.NewWritten(&change))
		whole, batch = r.putChange(w.Key, k, &change, after.set.Clock, after.epoch, out), r.pendingBatch()
	}
	k.sent = set.Clock()
	return core.LocalResult{
		Code: contract.CodeOK, Number: result.Number, Found: result.Found, Context: result.Context, Batch: batch,
		Summary: set.Summary(k.history.TakeUnsent()), Whole: whole,
	}, true
}

// isUnusual reports whether a write may have been executed before, or may meet a limit of the clock.
func (r *Replica) isUnusual(k *largeKey, w *core.LocalWrite) bool {
	clock := k.index.Set().Clock()
	wasReplaced := w.Earlier == core.EarlierPossible && (w.Replaced != nil || r.FindReplaced(w.Key, w.Write.ID, clock) != nil)
	addsEntry := k.head.epoch.Start != r.config.Start
	isLong := max(clock.Len(), w.Context.Len()) >= id.LongClockEntries
	return w.Retry() > 0 || k.index.HasWrite(w.Write.ID) || wasReplaced || addsEntry && isLong || r.hasLostData(k.head.epoch, clock, w.Context)
}

// isChecked reports whether tests compare each change of this key with that of its whole set. They measure the costs of larger keys.
func (x *indexed) isChecked() bool { return invariant.Checking() && x.index.Set().Len() < 150 }

// checkExcerpt asserts that a write changes the whole key as it has changed its excerpt.
func (r *Replica) checkExcerpt(k *largeKey, before, after record, w core.LocalWrite, number int64) {
	whole, result := r.applyAttempt(record{epoch: after.epoch, set: k.whole.Get()}, w)
	got, want := version.ChangeOf(before.set, after.set), version.ChangeOf(k.whole.Get(), whole.set)
	added := func(c version.Change) version.Siblings { // the expiry versions of several lives may get their dots in any order
		slices.SortStableFunc(c.Added, func(a, b version.Version) int { return cmp.Compare(a.Life, b.Life) })
		for i := range c.Added {
			c.Added[i].Dot = version.Dot{}
		}
		return version.Siblings{Versions: c.Added}
	}
	isSame := result.Number == number && slices.Equal(got.Removed, want.Removed) && added(got).Equal(added(want))
	isTooMuchWork := result.Code == contract.CodeRefused
	invariant.Check(isTooMuchWork || isSame, "a write changes an excerpt as it changes the whole key")
}

// Summarize returns the summary of a large key for a node that has this clock. For other keys it is Read.
func (r *Replica) Summarize(key kvstore.Key, since version.Clock, out *core.Out) (s *version.Summary, set version.Siblings, batch uint64) {
	k, set, batch := r.open(key, indexAlways, out)
	if k == nil {
		return nil, set, batch
	}
	return k.index.Set().Summary(k.history.Between(since.Join(k.sent), k.index.Set().Clock())), set, batch
}

// MergeSummary is Apply for the summary of a set. It returns the merged set, or nil if it needs the whole set instead.
func (r *Replica) MergeSummary(key kvstore.Key, s *version.Summary, out *core.Out) (merged *core.LazySet, batch uint64) {
	k, _, batch := r.open(key, indexAlways, out)
	if k == nil {
		return nil, 0
	}
	for _, w := range s.Writes {
		k.history.Add(w)
	}
	clock := k.index.Set().Clock()
	change, ok := k.history.Merge(k.index.Set(), s)
	hasRemovedEntries := s.Clock.Without(r.dropped(key)).Len() < s.Clock.Len()
	switch {
	case !ok, hasRemovedEntries, r.hasLostData(k.head.epoch, clock, s.Clock):
		return nil, 0
	case !clock.SameCuts(s.Clock): // a cut may cancel any version of either set
		return nil, 0
	case change.IsEmpty() && clock.Dominates(s.Clock):
		return k.whole, batch
	case !r.reserveChange(key, k, s.Size()):
		return nil, 0
	}
	return r.putChange(key, k, &change, clock.Join(s.Clock), k.head.epoch, out), r.pendingBatch()
}

// reserveChange reports whether there is space for a change, and counts it. Most engines write the whole record, once for each batch.
func (r *Replica) reserveChange(key kvstore.Key, k *largeKey, bytes int) bool {
	if r.store.cache.batchOf(key.Data()) != r.store.batch {
		bytes += k.whole.Size
	}
	return r.space.take(key, bytes)
}

// putChange is put for a change of a large key. It returns the new set.
func (r *Replica) putChange(key kvstore.Key, k *largeKey, c *version.Change, clock version.Clock, epoch version.Epoch, out *core.Out) *core.LazySet {
	invariant.Require(k.index.Set().Fits(c, clock), "a change of a large key follows its present state")
	if k.head.hash.IsZero() {
		k.head.hash = r.hashLarge(key, k)
	}
	names := k.index.NamesIn(c)
	before := k.excerpt(names)
	k.index.Apply(c, clock)
	if !k.index.IsRegular() {
		after := k.index.Set().Siblings()
		r.put(key.Data(), record{arrival: before.arrival, set: k.whole.Get()}, record{epoch: epoch, set: after}, out)
		return decodedSet(after)
	}
	k.head.epoch, k.head.hash = epoch, r.hashLarge(key, k)
	after := k.excerpt(names)
	after.arrival = r.arrivalFor(key.Data(), before, after.set, out)
	k.head.arrival = after.arrival
	kept := k.appendChange(c)
	value := slices.Clip(k.stored)
	k.whole = decodeLater(value)
	if k.isChecked() {
		whole := record{set: k.whole.Get()}
		invariant.Check(after.hash == r.hash(key.Bytes(), whole.set), "the hash of an index is that of its record")
		invariant.Check(dueOf(key.Data(), &after) == dueOf(key.Data(), &whole), "an excerpt is due when its key is")
	}
	// The two excerpts may have different samples of a life. If the earlier sample counted as replaced, this node would remove that member.
	replaced := version.Siblings{Clock: before.set.Clock}
	for i := range before.set.Versions {
		if v := &before.set.Versions[i]; types.IsMember(v) && k.index.Set().Find(v.Dot) == nil {
			replaced.Versions = append(replaced.Versions, *v)
		}
	}
	r.replacedMembers.add(key.Data(), replaced, after.set)
	r.putEncoded(key.Data(), before, after, value, out)
	out.Writes[len(out.Writes)-1].Kept = kept
	return k.whole
}

// hashLarge is hash for an index. It reads about 4 bytes for each version, which takes a few microseconds.
func (r *Replica) hashLarge(key kvstore.Key, k *largeKey) merkle.Hash {
	r.scratch = append(k.index.Set().AppendIdentity(r.scratch[:0]), key.Bytes()...)
	return merkle.HashOf(r.scratch)
}

// appendChange appends a change to the encoded record, and returns the record's previous length. The index must already have the
// change. If there is no capacity left, appendChange encodes the record anew and returns 0.
func (x *indexed) appendChange(c *version.Change) (kept int) {
	var few [512]byte
	encoded := c.AppendBinary(x.head.appendHead(few[:0]), x.index.Set().Clock())
	if kept = len(x.stored); kept+len(encoded) <= cap(x.stored) {
		x.stored = append(x.stored, encoded...)
		return kept
	}
	rec := x.head
	rec.set = x.index.Set().Siblings()
	size := rec.size()
	x.stored = rec.set.AppendBinary(rec.appendHead(make([]byte, 0, size+max(size/spareShare, minSpareBytes))))
	if kept > 0 { // the old index keeps the memory of replaced versions
		x.index = types.NewIndex(mustDecode(x.stored).set)
	}
	return 0
}

// decodeLater returns the set of a record that this shard has encoded.
func decodeLater(value []byte) *core.LazySet {
	var set version.Siblings
	return &core.LazySet{Size: len(value), Get: func() version.Siblings {
		if set.IsEmpty() {
			set = mustDecode(value).set
		}
		return set
	}}
}

func decodedSet(set version.Siblings) *core.LazySet {
	return &core.LazySet{Size: set.Size(), Get: func() version.Siblings { return set }}
}

func mustDecode(value []byte) record {
	rec, err := decodeRecord(value)
	invariant.Require(err == nil, "a replica can decode what it has encoded")
	return rec
}
