package forest

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxTreeBytes limits the memory for the hash trees of a node, for each kind of keys. Trees without cells exceed it from 3,450 partitions.
	maxTreeBytes = 64 << 20

	// smallTreeKeys is the default of Config.SmallTreeKeys: 16 keys in a leaf. A cell may have cellFactor times as many, because
	// it is read only if several of its keys differ. So a repair reads at most about 20 keys for each one that differs.
	smallTreeKeys = 16 * merkle.Leaves
	cellFactor    = 4

	// growthFactor is how much the keys of a new tree with cells can grow until it must be built again.
	growthFactor = 8
)

// maxDepthOf returns the greatest depth with which a number of trees fit into a number of bytes.
func maxDepthOf(trees, bytes int) (depth uint8) {
	for depth < merkle.MaxDepth && merkle.MaxBytes(depth+1) <= bytes/trees {
		depth++
	}
	return depth
}

// capacity returns the most keys that a tree of a depth should have.
func (f *Forest) capacity(depth uint8) int64 {
	keys := int64(cmp.Or(f.config.SmallTreeKeys, smallTreeKeys))
	if depth == 0 {
		return keys
	}
	return keys * cellFactor << depth
}

// depthFor returns the depth of a new tree for a number of keys.
func (f *Forest) depthFor(keys int64) (depth uint8) {
	if keys <= f.capacity(0) {
		return min(f.config.MinDepth, f.maxDepth)
	}
	for depth < f.maxDepth && f.capacity(depth) < keys*growthFactor {
		depth++
	}
	return depth
}

// estimateKeys returns about how many keys a partition has, if it has n before a store key.
func (f *Forest) estimateKeys(n int, storeKey []byte) int64 {
	return int64(n) << 32 / (int64(f.Offset(storeKey)) + 1)
}

// isTooSmall reports whether a tree should be deeper for a number of keys, and may be.
func (f *Forest) isTooSmall(tree *merkle.Tree, keys int64) bool {
	return tree.Depth() < f.maxDepth && keys > f.capacity(tree.Depth())
}

// fitDepth folds a partition's trees if they take too much memory, and lets the tree grow if it has too many keys.
func (f *Forest) fitDepth(p ring.Partition, pt *partitionTree) {
	if pt.tree != nil {
		pt.tree.Fold(f.maxDepth)
	}
	switch {
	case pt.unfinished != nil:
		pt.unfinished.Fold(f.maxDepth)
	case pt.tree != nil && f.isTooSmall(pt.tree, pt.tree.Keys()):
		f.replaceTree(p, pt, pt.tree.Depth()+1)
	}
}

// replaceTree begins to build a tree of at least the given depth. The current one is used and journaled until then.
func (f *Forest) replaceTree(p ring.Partition, pt *partitionTree, depth uint8) {
	f.beginTree(p, pt, depth)
	pt.trusted = true
	f.buildQueue = append(f.buildQueue, p)
}

// BuildBefore prepares the tree of a partition for some sorted copies, of which last is the last one.
// The first ones show how many keys
// will come. The partition is nearly empty then, so a tree of the right depth is complete at once, and grows with the copy.
// Otherwise it would have to read all keys again, and so would the copy from the second owner.
func (f *Forest) BuildBefore(copies int, last kvstore.Key, out *core.Out) {
	p := f.PartitionAt(last.Position())
	pt := f.find(p)
	if pt == nil || !pt.owned {
		return
	}
	if pt.saved == savedUnknown {
		f.loadTree(p, pt, out)
	}
	switch keys := f.estimateKeys(copies-1, last.Data()); { // too few for later copies
	case pt.unfinished != nil:
		return
	case pt.tree == nil:
		f.beginTree(p, pt, f.depthFor(keys))
	case f.isTooSmall(pt.tree, keys):
		f.replaceTree(p, pt, f.depthFor(keys))
	default:
		return
	}
	f.buildTree(p, pt, &kvstore.Limit{Keys: 256, Bytes: 256 << 10}, out)
}
