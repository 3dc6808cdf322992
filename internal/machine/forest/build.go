package forest

import (
	"bytes"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Record is what a tree needs of a stored record.
type Record struct {
	Key   []byte      // the store key
	Hash  merkle.Hash // zero: the tree leaves the record out
	Bytes int         // of its value
}

// Scan returns the records in [from, to), up to about the limit, with all changes for which Update was called. next is the key at
// which to continue, or nil at the end. If the store fails, it sets out.Failed.
type Scan func(from, to []byte, limit kvstore.Limit, out *core.Out) (records []Record, next []byte)

// maxTreesPerCall limits the trees that one call of Build begins. Even an empty
// partition costs a scan.
const maxTreesPerCall = 16

// Build continues to build trees, up to the limit, and returns how many are left.
// The old tree of a partition is used until the new one is complete.
func (f *Forest) Build(limit kvstore.Limit, out *core.Out) (left int) {
	if !f.Load(out) {
		return len(f.buildQueue)
	}
	for n := 0; n < maxTreesPerCall && len(f.buildQueue) > 0 && limit.Keys > 0 && limit.Bytes > 0 && out.Failed == nil; n++ {
		p := f.buildQueue[0]
		pt := f.find(p)
		if !pt.owned || pt.tree != nil && pt.unfinished == nil || f.buildTree(p, pt, &limit, out) {
			f.buildQueue = f.buildQueue[1:]
		}
	}
	return len(f.buildQueue)
}

// beginTree begins to build a tree of at least the given depth.
func (f *Forest) beginTree(p ring.Partition, pt *partitionTree, depth uint8) {
	pt.unfinished, pt.trusted = merkle.New(depth), false
	pt.cursor, _ = f.config.Kind.Range(f.Span(p))
}

// buildTree scans the next records of a partition and reports whether its tree is
// complete. Writes to keys before the cursor update the unfinished tree, and the scan
// will include the keys after it. So each key is counted once.
func (f *Forest) buildTree(p ring.Partition, pt *partitionTree, limit *kvstore.Limit, out *core.Out) (done bool) {
	from, to := f.config.Kind.Range(f.Span(p))
	if pt.unfinished == nil {
		f.beginTree(p, pt, 0)
	}
	found, next := f.config.Scan(pt.cursor, to, *limit, out)
	if out.Failed != nil {
		return false
	}
	if bytes.Equal(pt.cursor, from) { // the first keys show how many there are
		keys := int64(len(found))
		if next != nil {
			keys = f.estimateKeys(len(found), next)
		}
		pt.unfinished = merkle.New(max(pt.unfinished.Depth(), f.depthFor(keys)))
	}
	for _, r := range found {
		pt.unfinished.Add(f.Offset(r.Key), r.Hash)
		limit.Keys--
		limit.Bytes -= len(r.Key) + r.Bytes
	}
	if next != nil {
		pt.cursor = next
		return false
	}
	wrong := pt.tree != nil && !pt.tree.Agrees(pt.unfinished)
	pt.tree, pt.unfinished, pt.cursor = pt.unfinished, nil, nil
	if f.mayJournal(pt) && pt.isWorthSaving() {
		f.writeCheckpoint(p, pt, out)
	} else {
		f.removeSaved(p, pt, out)
	}
	f.counts.Built++
	if wrong {
		f.counts.Wrong++
	}
	if wrong && f.config.OnWrong != nil {
		f.config.OnWrong(p, out)
	}
	f.fitDepth(p, pt)
	return true
}

// Rebuild builds a partition's tree again from the start. Until it is complete, a
// saved tree is not loaded and the current one is not saved, because both may be wrong.
func (f *Forest) Rebuild(p ring.Partition) {
	pt := f.find(p)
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
		f.buildQueue = append(f.buildQueue, p)
	}
	f.beginTree(p, pt, 0)
	if invariant.Checking() {
		invariant.Check(slices.Contains(f.buildQueue, p), "an unfinished tree is in the queue")
	}
}

// Distrust removes the saved tree of a partition, and builds the tree again.
func (f *Forest) Distrust(p ring.Partition, out *core.Out) {
	if pt := f.find(p); pt != nil {
		f.removeSaved(p, pt, out)
		f.Rebuild(p)
	}
}

// DistrustAll is Distrust for all trees. They may count lost records, or lack a part of the journal.
func (f *Forest) DistrustAll(out *core.Out) {
	for i := range f.partitions {
		p, _ := f.at(i)
		f.Distrust(p, out)
	}
}

// HandleLostJournal reports whether a record that the disk has lost belongs to this shard's journal, and then distrusts all trees.
func (f *Forest) HandleLostJournal(storeKey []byte, out *core.Out) bool {
	key, ok := f.config.Kind.ParseJournalKey(storeKey)
	if !ok || key.Shards != f.config.Shards || key.Shard != f.config.Shard {
		return false
	}
	f.DistrustAll(out)
	out.Writes = append(out.Writes, kvstore.Write{Key: storeKey, Delete: true}) // or the engine would report it again
	return true
}

// Scrub lets Build compare the tree of a partition with its records.
func (f *Forest) Scrub(p ring.Partition) {
	if pt := f.find(p); pt != nil && pt.tree != nil && pt.unfinished == nil {
		f.replaceTree(p, pt, pt.tree.Depth())
	}
}

// maxPrefetchedJournal limits the bytes of the journal that are prefetched. Further ones might push the first out of the caches.
const maxPrefetchedJournal = 4 << 20

// Prefetch returns what the next call of Build needs.
func (f *Forest) Prefetch(limit kvstore.Limit) core.Prefetch {
	var saved [][]byte
	for i := f.nextLoad; i < min(f.nextLoad+maxLookups, len(f.partitions)); i++ {
		if p, pt := f.at(i); pt.saved == savedUnknown {
			saved = append(saved, f.config.Kind.TreeKey(p))
		}
	}
	var ranges []kvstore.KeyRange
	for _, p := range f.buildQueue[:min(len(f.buildQueue), maxTreesPerCall)] {
		from, to := f.config.Kind.Range(f.Span(p))
		switch pt := f.find(p); {
		case pt.unfinished != nil:
			ranges = append(ranges, kvstore.KeyRange{From: pt.cursor, To: to})
		case pt.owned && pt.tree == nil:
			ranges = append(ranges, kvstore.KeyRange{From: from, To: to})
		}
	}
	var journal core.Prefetch
	if len(saved) > 0 && f.nextLoad == 0 && f.previous == nil {
		from, to := f.config.Kind.JournalRange(f.config.Shards, f.config.Shard)
		journal = core.PrefetchScan(from, to, kvstore.Limit{Keys: math.MaxInt32, Bytes: maxPrefetchedJournal})
	}
	return journal.Then(core.PrefetchKeys(saved...)).Then(core.PrefetchRanges(ranges, limit))
}
