// Package forest maintains the hash trees of one shard, for one kind of keys. It builds them from the records (build.go), sizes
// them (depth.go), and keeps them in the store (saved.go), with a journal of their changes (journal.go, replay.go).
//
// The packages replica and guarded each have a Forest, and decide what the hash of a record covers. Their tests cover this package.
package forest

import (
	"bytes"
	"math/bits"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Config configures a Forest.
type Config struct {
	Kind          kvstore.TreeKind
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	// JournalBytes is the smallest size of a lap in the journal. With 0 there is no journal, and a crash loses the trees of
	// changed partitions.
	JournalBytes int
	// SmallTreeKeys is the most keys in a tree without cells. 0 means the default; tests set it lower.
	SmallTreeKeys int
	// MinDepth is the depth of small trees, if the memory allows it.
	MinDepth uint8
	Scan     Scan
	// OnWrong is called when a partition's records have changed without a write. It may be nil.
	OnWrong func(p ring.Partition, out *core.Out)
}

// Forest has the hash trees of the partitions that a shard owns. A tree is updated in the same step as the data, so it may
// include writes that are not durable. A crash loses these writes and the tree together.
type Forest struct {
	config  Config
	store   kvstore.Store
	journal journal

	partitionsKnown bool             // SetPartitions has set partitionBits
	partitionBits   uint8            // there are 1<<partitionBits partitions
	maxDepth        uint8            // of the trees
	partitions      []partitionTree  // partition p is at index p/Shards
	buildQueue      []ring.Partition // trees to build, the current one first
	nextLoad        int              // the index at which Load continues
	previous        *Journals        // of the previous start, while Load needs it
	nextSave        int              // the index at which Save continues
	counts          core.TreeReport
}

// New returns a Forest that keeps its trees in a store.
func New(c Config, store kvstore.Store) *Forest {
	return &Forest{config: c, store: store, journal: journal{lap: 1}}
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

// SetPartitions plans a tree for each partition of this shard that the node owns, and removes the other trees.
func (f *Forest) SetPartitions(partitions int, owns func(ring.Partition) bool) {
	partitionBits := uint8(bits.Len(uint(partitions)) - 1)
	if !f.partitionsKnown || partitionBits != f.partitionBits {
		// The number of partitions only changes when a node without keys joins another cluster.
		f.partitionsKnown, f.partitionBits = true, partitionBits
		f.buildQueue = nil
		f.nextLoad, f.journal.refreshed = 0, 0 // both are indexes in f.partitions
		f.partitions = make([]partitionTree, (partitions-f.config.Shard+f.config.Shards-1)/f.config.Shards)
	}
	count := 1 // the trees in memory: one that is being built, and one for each owned partition
	for i := range f.partitions {
		p, pt := f.at(i)
		switch owned := owns(p); {
		case owned && !pt.owned:
			pt.owned = true
			f.buildQueue = append(f.buildQueue, p)
		case !owned && pt.owned:
			*pt = partitionTree{saved: pt.saved, changedIn: pt.changedIn}
		}
		if pt.owned {
			count++
		}
	}
	f.maxDepth = maxDepthOf(count, maxTreeBytes/f.config.Shards)
	for i := range f.partitions {
		f.fitDepth(f.at(i))
	}
}

// LargestPartition returns the number of keys in the largest hash tree.
func (f *Forest) LargestPartition() (keys uint64) {
	for i := range f.partitions {
		if tree := f.partitions[i].tree; tree != nil {
			keys = max(keys, uint64(max(0, tree.Keys())))
		}
	}
	return keys
}

// at returns the partition at an index of partitions, and its tree.
func (f *Forest) at(i int) (ring.Partition, *partitionTree) {
	return ring.Partition(i*f.config.Shards + f.config.Shard), &f.partitions[i]
}

// find returns the tree of a partition, or nil if the partition belongs to another
// shard.
func (f *Forest) find(p ring.Partition) *partitionTree {
	if i := int(p) / f.config.Shards; int(p)%f.config.Shards == f.config.Shard && i < len(f.partitions) {
		return &f.partitions[i]
	}
	return nil
}

// PartitionAt returns the partition of a position.
func (f *Forest) PartitionAt(position ring.Position) ring.Partition {
	return ring.Partition(position >> (64 - f.partitionBits)) // a shift by 64 gives 0
}

// Span returns the first and the last position of a partition.
func (f *Forest) Span(p ring.Partition) (first, last ring.Position) {
	first = ring.Position(p) << (64 - f.partitionBits)
	return first, first + ^ring.Position(0)>>f.partitionBits
}

// Offset returns the offset of a store key in its partition.
func (f *Forest) Offset(storeKey []byte) uint32 {
	return merkle.Offset(uint64(kvstore.DataPosition(storeKey)), f.partitionBits)
}

// InShard reports whether a partition belongs to this shard.
func (f *Forest) InShard(p ring.Partition) bool { return f.find(p) != nil }

// Update updates a tree for a change of a record, and the saved tree in the same batch. It calls hashes only if a tree needs them.
// The zero hash stands for a missing record.
func (f *Forest) Update(storeKey []byte, out *core.Out, hashes func() (before, after merkle.Hash)) {
	if !f.partitionsKnown {
		return // nothing was written before, so there is no saved tree
	}
	p := f.PartitionAt(kvstore.DataPosition(storeKey))
	pt := f.find(p)
	if pt == nil {
		return
	}
	if pt.owned && pt.saved == savedUnknown {
		f.loadTree(p, pt, out) // it still matches the data before this write
	}

	// The batch of the write either removes the saved tree, or adds the change to the journal. Otherwise a restart after
	// a crash would load a tree that does not match the data, and anti-entropy would miss the difference.
	journaled := f.mayJournal(pt)
	if !journaled {
		f.removeSaved(p, pt, out)
	}
	invariant.Check((pt.unfinished == nil) == (pt.cursor == nil), "a tree has a cursor exactly while it is being built")
	covered := pt.unfinished != nil && bytes.Compare(storeKey, pt.cursor) < 0
	if pt.tree == nil && !covered {
		return // the scan that builds the tree will include the key
	}
	oldHash, newHash := hashes()
	c := merkle.ChangeOf(f.Offset(storeKey), oldHash, newHash)
	if journaled && newHash != oldHash {
		f.logChange(p, pt, c, out)
	}
	if pt.tree != nil {
		pt.tree.Apply(c)
	}
	if covered {
		pt.unfinished.Apply(c)
	}
	if c.Keys > 0 {
		f.fitDepth(p, pt)
	}
}

// EndBatch must be called at the end of each batch.
func (f *Forest) EndBatch() { f.journal.write = kvstore.Write{} }

// BeginIngest must be called before the updates for records that are not part of the batch.
func (f *Forest) BeginIngest(p ring.Partition) {
	if pt := f.find(p); pt != nil {
		// The tree is not saved until the ingest is durable. After a crash it could otherwise have keys that the store
		// has lost, and peers with an equal tree would never send them.
		pt.ingesting = true
	}
}

// EndIngest saves the tree again, when those records are durable.
func (f *Forest) EndIngest(p ring.Partition, out *core.Out) {
	pt := f.find(p)
	if pt == nil {
		return
	}
	if pt.ingesting = false; pt.saved == savedNone && f.mayJournal(pt) && pt.isWorthSaving() {
		f.writeCheckpoint(p, pt, out)
	}
}

// Tree returns the hash tree of a partition, or nil if it is not complete. The tree
// must not be changed, and is valid until the next step.
func (f *Forest) Tree(p ring.Partition) *merkle.Tree {
	if pt := f.find(p); pt != nil {
		return pt.tree
	}
	return nil
}

// TrustedTree is like Tree, but also returns nil while the tree is in doubt.
func (f *Forest) TrustedTree(p ring.Partition) *merkle.Tree {
	if pt := f.find(p); pt != nil && pt.isComplete() {
		return pt.tree
	}
	return nil
}

// SettledTree is like Tree, but also returns nil while the tree is being replaced, and during an ingest.
func (f *Forest) SettledTree(p ring.Partition) *merkle.Tree {
	if pt := f.find(p); pt != nil && pt.unfinished == nil && !pt.ingesting {
		return pt.tree
	}
	return nil
}

// CountWrong counts another index that did not match its data.
func (f *Forest) CountWrong() { f.counts.Wrong++ }

// Report returns the number of trees to build, and the counters since the start.
func (f *Forest) Report() core.TreeReport {
	report := f.counts
	report.Building = len(f.buildQueue)
	return report
}
