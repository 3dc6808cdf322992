package replica

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// SetView installs a view. It creates a hash tree for each partition of this shard that the node owns in a
// live layout, and removes the other trees. BuildTrees builds them.
func (r *Replica) SetView(v *core.View) {
	r.due.since = v.Indexed
	l := v.ReadLayout()
	if l == nil {
		return
	}
	r.trees.SetPartitions(l.Partitions(), func(p ring.Partition) bool { return v.Layouts.Owns(r.config.Self, p) })
}

// hash returns the hash of a key and its set, or zero if the set is empty.
func (r *Replica) hash(key []byte, set version.Siblings) merkle.Hash {
	if set.IsEmpty() {
		return merkle.Hash{}
	}
	r.scratch = HashInput(r.scratch[:0], key, set)
	return merkle.HashOf(r.scratch)
}

// Hash returns the hash of a key and its set, as the hash trees have it.
func (r *Replica) Hash(key kvstore.Key, set version.Siblings) core.TreeHash {
	return core.TreeHash(r.hash(key.Bytes(), set))
}

// HashInput appends the bytes that a key's hash covers: the identity of its set, and
// the key. The identity contains its own length, so each input has only one meaning.
func HashInput(b, key []byte, set version.Siblings) []byte {
	return append(set.AppendIdentity(b), key...)
}

// put replaces the record of a data key and updates the hash tree.
func (r *Replica) put(dataKey []byte, before, after record, out *core.Out) {
	after.arrival = r.arrivalFor(dataKey, before, after.set, out)
	value, after := after.encode()
	r.putEncoded(dataKey, before, after, value, out)
}

// putEncoded does the same with an encoded record.
func (r *Replica) putEncoded(dataKey []byte, before, after record, value []byte, out *core.Out) {
	if invariant.Checking() {
		invariant.Check(isSortedByDot(after.set.Versions), "the versions of a replica are sorted, and no dot names two")
		invariant.Check(coversVersions(after.set), "the clock of a replica covers its versions")
	}
	after.hash = r.updateTree(dataKey, before, after, out)
	after.due = nil
	if len(after.set.Versions) > fewVersions {
		after.due = new(expiry.DueOf(after.set))
	}
	r.updateDue(dataKey, &before, &after, out)
	r.updateRows(dataKey, before, after, out)
	r.noteReplaced(dataKey, before.set.Versions, after.set.Versions, out)
	if !before.isExcerpt { // putChange does it for these
		r.replacedMembers.add(dataKey, before.set, after.set)
	}
	r.store.putEncoded(dataKey, after, value, out)
	r.store.replaces(before.set.Clock)
	written := &out.Writes[len(out.Writes)-1]
	written.Frees = max(0, before.set.Size()-after.set.Size())
	written.Headroom = r.space.headroom(dataKey, after.set)
}

// updateTree updates the hash tree for a change of a key, and the saved tree in
// the same batch. It returns the hash of the new state, or zero if no tree needs it.
func (r *Replica) updateTree(dataKey []byte, before, after record, out *core.Out) (newHash merkle.Hash) {
	if len(r.lostKeys) > 0 {
		delete(r.lostKeys, string(dataKey)) // it may be lost again later
	}
	r.trees.Update(dataKey, out, func() (oldHash, _ merkle.Hash) {
		key := kvstore.ClientKey(dataKey)
		oldHash = before.hash
		if oldHash.IsZero() {
			oldHash = r.hash(key, before.set)
		}
		newHash = after.hash
		if !after.isExcerpt {
			newHash = r.hash(key, after.set)
		}
		return oldHash, newHash
	})
	return newHash
}

// Tree is forest.Forest.Tree.
func (r *Replica) Tree(p ring.Partition) *merkle.Tree { return r.trees.Tree(p) }

// Trees is forest.Forest.Report.
func (r *Replica) Trees() core.TreeReport { return r.trees.Report() }

// LargestPartition returns the number of keys in the largest hash tree.
func (r *Replica) LargestPartition() uint64 { return r.trees.LargestPartition() }

// BuildTrees is forest.Forest.Build.
func (r *Replica) BuildTrees(limit kvstore.Limit, out *core.Out) (left int) {
	return r.trees.Build(limit, out)
}

// SaveTrees is forest.Forest.Save.
func (r *Replica) SaveTrees(out *core.Out) (more bool) { return r.trees.Save(out) }

// scanHashes is the forest.Scan of the replicas.
func (r *Replica) scanHashes(from, to []byte, limit kvstore.Limit, out *core.Out) (records []forest.Record, next []byte) {
	found, next, _, _ := r.scan(from, to, limit, out)
	records = make([]forest.Record, len(found))
	for i := range found {
		e := &found[i]
		records[i] = forest.Record{Key: e.key, Hash: r.hash(kvstore.ClientKey(e.key), e.record.set), Bytes: e.record.set.Size()}
		r.verifyIndexed(r.trees.PartitionAt(kvstore.DataPosition(e.key)), e, out)
	}
	return records, next
}

// Bucket returns the keys of a span with their hashes. It starts behind the key after,
// or at the first one if after is zero. It reduces limit by what it reads. more is true
// if the span has further keys. If the hashes do not add up to those of its leaf or cell, the
// tree is wrong. Then it is rebuilt, but used until the new one is complete.
func (r *Replica) Bucket(p ring.Partition, span merkle.Span, after kvstore.Key, limit *kvstore.Limit, out *core.Out) (keys []core.KeyHash, more bool) {
	first, last := r.trees.Span(p)
	a, b := span.Positions(uint64(first), uint64(last))
	from, to := kvstore.DataRange(ring.Position(a), ring.Position(b))
	fromStart := bytes.Compare(after.Data(), from) < 0
	if !fromStart {
		from = append(bytes.Clone(after.Data()), 0)
	}
	if bytes.Compare(from, to) >= 0 {
		return nil, false
	}
	found, next, _, ok := r.scan(from, to, *limit, out)
	if !ok {
		return nil, false
	}
	var (
		sum  merkle.Hash
		cell merkle.Cell
	)
	for i := range found {
		key := kvstore.KeyAt(found[i].key)
		limit.Keys--
		limit.Bytes -= len(found[i].key) + found[i].record.set.Size()
		h := r.hash(key.Bytes(), found[i].record.set)
		invariant.Check(found[i].record.hash.IsZero() || found[i].record.hash == h, "the cached hash of a record is that of its set")
		if h.IsZero() {
			continue
		}
		sum, cell = sum.Plus(h), cell.Plus(merkle.CellOf(r.trees.Offset(found[i].key), h))
		keys = append(keys, core.KeyHash{Key: key, Hash: core.TreeHash(h)})
	}
	if tree := r.trees.TrustedTree(p); fromStart && next == nil && tree != nil && tree.Contradicts(span, sum, cell) {
		r.trees.Rebuild(p)
	}
	return keys, next != nil
}
