package replica

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxTreeBytes limits the memory for the hash trees of a node. Trees without cells exceed it from 3,450 partitions.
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
func (r *Replica) capacity(depth uint8) int64 {
	keys := int64(cmp.Or(r.config.SmallTreeKeys, smallTreeKeys))
	if depth == 0 {
		return keys
	}
	return keys * cellFactor << depth
}

// depthFor returns the depth of a new tree for a number of keys.
func (r *Replica) depthFor(keys int64) (depth uint8) {
	if keys <= r.capacity(0) {
		return 0
	}
	for depth < r.trees.maxDepth && r.capacity(depth) < keys*growthFactor {
		depth++
	}
	return depth
}

// estimateKeys returns about how many keys a partition has, if it has n before a data key.
func (t *trees) estimateKeys(n int, dataKey []byte) int64 {
	return int64(n) << 32 / (int64(t.offset(dataKey)) + 1)
}

// isTooSmall reports whether a tree should be deeper for a number of keys, and may be.
func (r *Replica) isTooSmall(tree *merkle.Tree, keys int64) bool {
	return tree.Depth() < r.trees.maxDepth && keys > r.capacity(tree.Depth())
}

// fitDepth folds a partition's trees if they take too much memory, and lets the tree grow if it has too many keys.
func (r *Replica) fitDepth(p ring.Partition, pt *partitionTree) {
	if pt.tree != nil {
		pt.tree.Fold(r.trees.maxDepth)
	}
	switch {
	case pt.unfinished != nil:
		pt.unfinished.Fold(r.trees.maxDepth)
	case pt.tree != nil && r.isTooSmall(pt.tree, pt.tree.Keys()):
		r.replaceTree(p, pt, pt.tree.Depth()+1)
	}
}

// replaceTree begins to build a tree of at least the given depth. The current one is used and journaled until then.
func (r *Replica) replaceTree(p ring.Partition, pt *partitionTree, depth uint8) {
	r.trees.beginTree(p, pt, depth)
	pt.trusted = true
	r.trees.buildQueue = append(r.trees.buildQueue, p)
}

// buildBefore prepares the tree of a partition for some sorted copies. The first ones show how many keys
// will come. The partition is nearly empty then, so a tree of the right depth is complete at once, and grows with the copy.
// Otherwise it would have to read all keys again, and so would the copy from the second owner.
func (r *Replica) buildBefore(copies []core.Copy, out *core.Out) {
	t := &r.trees
	last := copies[len(copies)-1].Key
	p := t.partitionAt(last.Position())
	pt := t.find(p)
	if pt == nil || !pt.owned {
		return
	}
	if pt.saved == savedUnknown {
		r.loadTree(p, pt, out)
	}
	switch keys := t.estimateKeys(len(copies)-1, last.Data()); { // too few for later copies
	case pt.unfinished != nil:
		return
	case pt.tree == nil:
		t.beginTree(p, pt, r.depthFor(keys))
	case r.isTooSmall(pt.tree, keys):
		r.replaceTree(p, pt, r.depthFor(keys))
	default:
		return
	}
	r.buildTree(p, pt, &core.Limit{Keys: 256, Bytes: 256 << 10}, out)
}
