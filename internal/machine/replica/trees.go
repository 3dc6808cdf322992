package replica

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// trees has the hash trees of this shard's partitions that the node owns. A tree is
// updated in the same step as the data, and covers all records that the overlay shows.
// It may include writes that are not durable. A crash loses these writes and the tree
// together. saved.go has the trees in the store.
type trees struct {
	partitionsKnown bool  // SetView has set partitionBits
	partitionBits   uint8 // there are 1<<partitionBits partitions
	maxDepth        uint8 // of the trees
	shard, shards   int
	partitions      []partitionTree  // partition p is at index p/shards
	buildQueue      []ring.Partition // trees to build, the current one first
	nextLoad        int              // the index at which loadTrees continues
	previous        *Journals        // of the previous start, while loadTrees needs it
	nextSave        int              // the index at which SaveTrees continues
	scratch         []byte           // for the input of hashes
	counts          core.TreeReport
}

// partitionTree is the hash tree of one partition.
type partitionTree struct {
	owned      bool         // this node owns the partition, so it needs a tree
	saved      savedTree    // the tree in the store
	tree       *merkle.Tree // the complete tree, or nil
	unfinished *merkle.Tree // the tree that is being built; covers the data keys before cursor
	cursor     []byte
	ingesting  bool   // the tree has the keys of an ingest, which a crash may lose; it must not be saved
	trusted    bool   // unfinished is built only because tree is too small, or to scrub it
	changedIn  uint32 // the first lap of the journal with a change that the saved tree needs; 0: none
}

// isComplete reports whether there is a tree that is not in doubt.
func (pt *partitionTree) isComplete() bool {
	return pt.tree != nil && (pt.unfinished == nil || pt.trusted)
}

// isWorthSaving reports whether the tree is complete and has keys.
func (pt *partitionTree) isWorthSaving() bool {
	return pt.isComplete() && !pt.ingesting && !pt.tree.Root().IsZero()
}

// SetView installs a view. It creates a hash tree for each partition of this shard that the node owns in a
// live layout, and removes the other trees. BuildTrees builds them.
func (r *Replica) SetView(v *core.View) {
	r.due.since = v.Indexed
	r.journal.allowed = v.Agreed >= core.FormatCells
	r.largeVersions = 0
	if v.Agreed >= core.FormatSummaries {
		r.largeVersions = r.config.LargeVersions
	}
	l := v.ReadLayout()
	if l == nil {
		return
	}
	t := &r.trees
	partitionBits := uint8(bits.Len(uint(l.Partitions())) - 1)
	if !t.partitionsKnown || partitionBits != t.partitionBits {
		// The number of partitions only changes when a node without keys joins another cluster.
		t.partitionsKnown, t.partitionBits = true, partitionBits
		t.buildQueue = nil
		t.nextLoad, r.journal.refreshed = 0, 0 // both are indexes in t.partitions
		t.partitions = make([]partitionTree, (l.Partitions()-t.shard+t.shards-1)/t.shards)
	}
	count := 1 // the trees in memory: one that is being built, and one for each owned partition
	for i := range t.partitions {
		p, pt := t.at(i)
		switch owned := v.Layouts.Owns(r.config.Self, p); {
		case owned && !pt.owned:
			pt.owned = true
			t.buildQueue = append(t.buildQueue, p)
		case !owned && pt.owned:
			*pt = partitionTree{saved: pt.saved, changedIn: pt.changedIn}
		}
		if pt.owned {
			count++
		}
	}
	t.maxDepth = 0
	if v.Agreed >= core.FormatCells {
		t.maxDepth = maxDepthOf(count, maxTreeBytes/t.shards)
	}
	for i := range t.partitions {
		r.fitDepth(t.at(i))
	}
}

// LargestPartition returns the number of keys in the largest hash tree.
func (r *Replica) LargestPartition() (keys uint64) {
	for i := range r.trees.partitions {
		if tree := r.trees.partitions[i].tree; tree != nil {
			keys = max(keys, uint64(max(0, tree.Keys())))
		}
	}
	return keys
}

// at returns the partition at an index of partitions, and its tree.
func (t *trees) at(i int) (ring.Partition, *partitionTree) {
	return ring.Partition(i*t.shards + t.shard), &t.partitions[i]
}

// find returns the tree of a partition, or nil if the partition belongs to another
// shard.
func (t *trees) find(p ring.Partition) *partitionTree {
	if i := int(p) / t.shards; int(p)%t.shards == t.shard && i < len(t.partitions) {
		return &t.partitions[i]
	}
	return nil
}

// partitionAt returns the partition of a position.
func (t *trees) partitionAt(position ring.Position) ring.Partition {
	return ring.Partition(position >> (64 - t.partitionBits)) // a shift by 64 gives 0
}

// span returns the first and the last position of a partition.
func (t *trees) span(p ring.Partition) (first, last ring.Position) {
	first = ring.Position(p) << (64 - t.partitionBits)
	return first, first + ^ring.Position(0)>>t.partitionBits
}

// offset returns the offset of a data key in its partition.
func (t *trees) offset(dataKey []byte) uint32 {
	return merkle.Offset(uint64(core.DataPosition(dataKey)), t.partitionBits)
}

// hash returns the hash of a key and its set, or zero if the set is empty.
func (t *trees) hash(key []byte, set version.Siblings) merkle.Hash {
	if set.IsEmpty() {
		return merkle.Hash{}
	}
	t.scratch = HashInput(t.scratch[:0], key, set)
	return merkle.HashOf(t.scratch)
}

// Hash returns the hash of a key and its set, as the hash trees have it.
func (r *Replica) Hash(key core.Key, set version.Siblings) core.TreeHash {
	return core.TreeHash(r.trees.hash(key.Bytes(), set))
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
	r.replaced.add(dataKey, before.set.Versions, after.set.Versions)
	r.store.putEncoded(dataKey, after, value, out)
	r.store.replaces(before.set.Clock)
	out.Writes[len(out.Writes)-1].Frees = max(0, before.set.Size()-after.set.Size())
}

// updateTree updates the hash tree for a change of a key, and the saved tree in
// the same batch. It returns the hash of the new state, or zero if no tree needs it.
func (r *Replica) updateTree(dataKey []byte, before, after record, out *core.Out) (newHash merkle.Hash) {
	if len(r.lostKeys) > 0 {
		delete(r.lostKeys, string(dataKey)) // it may be lost again later
	}
	t := &r.trees
	if !t.partitionsKnown {
		return newHash // nothing was written before, so there is no saved tree
	}
	p := t.partitionAt(core.DataPosition(dataKey))
	pt := t.find(p)
	if pt == nil {
		return newHash
	}
	if pt.owned && pt.saved == savedUnknown {
		r.loadTree(p, pt, out) // it still matches the data before this write
	}

	// The batch of the write either removes the saved tree, or adds the change to the journal. Otherwise a restart after
	// a crash would load a tree that does not match the data, and anti-entropy would miss the difference.
	journaled := r.mayJournal(pt)
	if !journaled {
		pt.removeSaved(p, out)
	}
	invariant.Check((pt.unfinished == nil) == (pt.cursor == nil), "a tree has a cursor exactly while it is being built")
	covered := pt.unfinished != nil && bytes.Compare(dataKey, pt.cursor) < 0
	if pt.tree == nil && !covered {
		return newHash // the scan that builds the tree will include the key
	}
	key := core.ClientKey(dataKey)
	oldHash := before.hash
	if oldHash.IsZero() {
		oldHash = t.hash(key, before.set)
	}
	newHash = after.hash
	if !after.isExcerpt {
		newHash = t.hash(key, after.set)
	}
	c := merkle.ChangeOf(t.offset(dataKey), oldHash, newHash)
	if journaled && newHash != oldHash {
		r.logChange(p, pt, c, out)
	}
	if pt.tree != nil {
		pt.tree.Apply(c)
	}
	if covered {
		pt.unfinished.Apply(c)
	}
	if c.Keys > 0 {
		r.fitDepth(p, pt)
	}
	return newHash
}

// Tree returns the hash tree of a partition, or nil if it is not complete. The tree
// must not be changed, and is valid until the next step.
func (r *Replica) Tree(p ring.Partition) *merkle.Tree {
	if pt := r.trees.find(p); pt != nil {
		return pt.tree
	}
	return nil
}

// Trees returns the number of trees to build, and the counters since the start.
func (r *Replica) Trees() core.TreeReport {
	report := r.trees.counts
	report.Building = len(r.trees.buildQueue)
	return report
}

// maxTreesPerCall limits the trees that one call of BuildTrees begins. Even an empty
// partition costs a scan.
const maxTreesPerCall = 16

// BuildTrees continues to build trees, up to the limit, and returns how many are left.
// The old tree of a partition is used until the new one is complete.
func (r *Replica) BuildTrees(limit core.Limit, out *core.Out) (left int) {
	t := &r.trees
	if !r.loadTrees(out) {
		return len(t.buildQueue)
	}
	for n := 0; n < maxTreesPerCall && len(t.buildQueue) > 0 && limit.Keys > 0 && limit.Bytes > 0 && out.Failed == nil; n++ {
		p := t.buildQueue[0]
		pt := t.find(p)
		if !pt.owned || pt.tree != nil && pt.unfinished == nil || r.buildTree(p, pt, &limit, out) {
			t.buildQueue = t.buildQueue[1:]
		}
	}
	return len(t.buildQueue)
}

// beginTree begins to build a tree of at least the given depth.
func (t *trees) beginTree(p ring.Partition, pt *partitionTree, depth uint8) {
	pt.unfinished, pt.trusted = merkle.New(depth), false
	pt.cursor, _ = core.DataRange(t.span(p))
}

// buildTree scans the next records of a partition and reports whether its tree is
// complete. Writes to keys before the cursor update the unfinished tree, and the scan
// will include the keys after it. So each key is counted once.
func (r *Replica) buildTree(p ring.Partition, pt *partitionTree, limit *core.Limit, out *core.Out) (done bool) {
	t := &r.trees
	from, to := core.DataRange(t.span(p))
	if pt.unfinished == nil {
		t.beginTree(p, pt, 0)
	}
	found, next, _, ok := r.scan(pt.cursor, to, *limit, out)
	if !ok {
		return false
	}
	if bytes.Equal(pt.cursor, from) { // the first keys show how many there are
		keys := int64(len(found))
		if next != nil {
			keys = t.estimateKeys(len(found), next)
		}
		pt.unfinished = merkle.New(max(pt.unfinished.Depth(), r.depthFor(keys)))
	}
	for i := range found {
		e := &found[i]
		key := core.ClientKey(e.key)
		pt.unfinished.Add(t.offset(e.key), t.hash(key, e.record.set))
		r.verifyIndexed(p, e, out)
		limit.Keys--
		limit.Bytes -= len(e.key) + e.record.set.Size()
	}
	if next != nil {
		pt.cursor = next
		return false
	}
	wrong := pt.tree != nil && !pt.tree.Agrees(pt.unfinished)
	pt.tree, pt.unfinished, pt.cursor = pt.unfinished, nil, nil
	if r.mayJournal(pt) && pt.isWorthSaving() {
		r.writeCheckpoint(p, pt, out)
	} else {
		pt.removeSaved(p, out)
	}
	t.counts.Built++
	if wrong {
		t.counts.Wrong++
		r.repairLoss(p, out)
	}
	r.fitDepth(p, pt)
	return true
}

// Bucket returns the keys of a span with their hashes. It starts behind the key after,
// or at the first one if after is zero. It reduces limit by what it reads. more is true
// if the span has further keys. If the hashes do not add up to those of its leaf or cell, the
// tree is wrong. Then it is rebuilt, but used until the new one is complete.
func (r *Replica) Bucket(p ring.Partition, span merkle.Span, after core.Key, limit *core.Limit, out *core.Out) (keys []core.KeyHash, more bool) {
	t := &r.trees
	first, last := t.span(p)
	a, b := span.Positions(uint64(first), uint64(last))
	from, to := core.DataRange(ring.Position(a), ring.Position(b))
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
		key := core.KeyAt(found[i].key)
		limit.Keys--
		limit.Bytes -= len(found[i].key) + found[i].record.set.Size()
		h := t.hash(key.Bytes(), found[i].record.set)
		invariant.Check(found[i].record.hash.IsZero() || found[i].record.hash == h, "the cached hash of a record is that of its set")
		if h.IsZero() {
			continue
		}
		sum, cell = sum.Plus(h), cell.Plus(merkle.CellOf(t.offset(found[i].key), h))
		keys = append(keys, core.KeyHash{Key: key, Hash: core.TreeHash(h)})
	}
	if pt := t.find(p); fromStart && next == nil && pt != nil && pt.isComplete() && pt.tree.Contradicts(span, sum, cell) {
		r.rebuildTree(p)
	}
	return keys, next != nil
}

// rebuildTree builds a partition's tree again from the start. Until it is complete, a
// saved tree is not loaded and the current one is not saved, because both may be wrong.
func (r *Replica) rebuildTree(p ring.Partition) {
	t := &r.trees
	pt := t.find(p)
	if pt == nil {
		return
	}
	if pt.saved != savedNone {
		pt.saved = savedInvalid // or unknown, which is treated the same
	}
	if pt.tree == nil && pt.unfinished == nil {
		return // building has not begun yet
	}
	if pt.unfinished == nil {
		t.buildQueue = append(t.buildQueue, p)
	}
	t.beginTree(p, pt, 0)
	if invariant.Checking() {
		invariant.Check(slices.Contains(t.buildQueue, p), "an unfinished tree is in the queue")
	}
}
