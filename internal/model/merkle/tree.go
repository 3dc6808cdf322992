package merkle

import "math/bits"

// The shape of all trees. With 1,024 leaves, a partition of a thousand keys has about
// one key in each leaf. A partition of a hundred thousand keys has about a hundred,
// whose hashes still fit into a few KiB.
const (
	Fanout = 32
	Leaves = Fanout * Fanout

	leafBits = 10 // Leaves is 1<<leafBits
)

// Level is a level of a tree.
type Level uint8

// The levels, from the root down.
const (
	Root     Level = iota // one node
	Branches              // Fanout nodes
	Leaf                  // Leaves nodes
)

// Width returns the number of nodes of the level, or 0 if the level does not exist.
func (l Level) Width() int {
	switch l {
	case Root:
		return 1
	case Branches:
		return Fanout
	case Leaf:
		return Leaves
	}
	return 0
}

// Tree is the hash tree of one partition. The zero Tree is empty.
type Tree struct {
	root   Hash
	blocks [Fanout]*block // nil if no key was ever in the block
}

// block has the hash of a branch and those of its leaves.
type block struct {
	sum    Hash
	leaves [Fanout]Hash
}

// LeafAt returns the leaf of a ring position, if the ring has 1<<partitionBits
// partitions.
func LeafAt(position uint64, partitionBits uint8) int {
	return int(position << partitionBits >> (64 - leafBits))
}

// LeafRange returns the first and the last position of a leaf. first and last are those
// of the partition, which must have at least Leaves positions. This is so with up to
// 1<<54 partitions.
func LeafRange(first, last uint64, leaf int) (from, to uint64) {
	shift := bits.Len64(last-first) - leafBits
	from = first + uint64(leaf)<<shift
	return from, from + (uint64(1)<<shift - 1)
}

// Change replaces the hash of a key in O(1). The zero Hash stands for a missing key.
func (t *Tree) Change(leaf int, before, after Hash) {
	if before == after {
		return
	}
	b := t.blocks[leaf/Fanout]
	if b == nil {
		b = new(block)
		t.blocks[leaf/Fanout] = b
	}
	by := after.Minus(before)
	l := &b.leaves[leaf%Fanout]
	*l = l.Plus(by)
	b.sum = b.sum.Plus(by)
	t.root = t.root.Plus(by)
}

// Root returns the hash of the root: the sum of all keys' hashes.
func (t *Tree) Root() Hash { return t.root }

// Node returns the hash of the i-th node of a level.
func (t *Tree) Node(l Level, i int) Hash {
	switch l {
	case Root:
		return t.root
	case Branches:
		if b := t.blocks[i]; b != nil {
			return b.sum
		}
	case Leaf:
		if b := t.blocks[i/Fanout]; b != nil {
			return b.leaves[i%Fanout]
		}
	}
	return Hash{}
}

// Children appends the nodes below node i to nodes. i must not be a leaf.
func Children(nodes []uint32, i uint32) []uint32 {
	for c := range uint32(Fanout) {
		nodes = append(nodes, i*Fanout+c)
	}
	return nodes
}
