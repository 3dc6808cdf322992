package merkle

// The shape of all trees above their cells. With 1,024 leaves, a partition of a thousand keys has about
// one key in each leaf.
const (
	Fanout = 32
	Leaves = Fanout * Fanout

	leafBits  = 10            // Leaves is 1<<leafBits
	leafShift = 32 - leafBits // a leaf has 1<<leafShift offsets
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

// Tree is the hash tree of one partition. The zero Tree is empty, and has no cells.
type Tree struct {
	root   Hash
	keys   int64
	depth  uint8          // each leaf has 1<<depth cells; 0: none
	blocks [Fanout]*block // nil if no key was ever in the block
}

// block has the hash of a branch, and the hashes and cells of its leaves.
type block struct {
	sum    Hash
	leaves [Fanout]Hash
	cells  []Cell
}

// New returns an empty tree with a depth of up to MaxDepth.
func New(depth uint8) *Tree { return &Tree{depth: depth} }

// Depth returns the depth of the tree. Each leaf has 1<<depth cells, but none at depth 0.
func (t *Tree) Depth() uint8 { return t.depth }

// Keys returns the number of keys. It is an estimate if the tree was once decoded from version 1, which lacks that number.
func (t *Tree) Keys() int64 { return t.keys }

// Offset returns the first 32 bits of a ring position within its partition, if the ring has
// 1<<partitionBits partitions.
func Offset(position uint64, partitionBits uint8) uint32 {
	return uint32(position << partitionBits >> 32)
}

// Change is what a write of one key does to a tree.
type Change struct {
	Offset uint32
	Keys   int8 // 1 if the key is added, -1 if it is removed
	By     Hash // is added to the sums
}

// ChangeOf returns the change that replaces the hash of a key. The zero Hash stands for a missing key.
func ChangeOf(offset uint32, before, after Hash) Change {
	c := Change{Offset: offset, By: after.Minus(before)}
	if before.IsZero() {
		c.Keys++
	}
	if after.IsZero() {
		c.Keys--
	}
	return c
}

// Add adds a key that the tree does not have.
func (t *Tree) Add(offset uint32, h Hash) { t.Apply(ChangeOf(offset, Hash{}, h)) }

// Apply applies a change in O(1).
func (t *Tree) Apply(c Change) {
	if c.By.IsZero() {
		return
	}
	t.keys += int64(c.Keys)
	b := t.addToLeaf(int(c.Offset>>leafShift), c.By)
	if t.depth > 0 {
		cell := &b.cells[c.Offset>>(leafShift-t.depth)&(Fanout<<t.depth-1)]
		*cell = cell.Plus(CellOf(c.Offset, c.By))
	}
}

// addToLeaf adds a hash to a leaf and to the nodes above it, and returns its block.
func (t *Tree) addToLeaf(leaf int, by Hash) *block {
	b := t.blocks[leaf/Fanout]
	if b == nil {
		b = new(block)
		if t.depth > 0 {
			b.cells = make([]Cell, Fanout<<t.depth)
		}
		t.blocks[leaf/Fanout] = b
	}
	l := &b.leaves[leaf%Fanout]
	*l = l.Plus(by)
	b.sum = b.sum.Plus(by)
	t.root = t.root.Plus(by)
	return b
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
