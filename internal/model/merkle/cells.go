package merkle

import (
	"math/bits"
	"slices"
)

// MaxDepth limits the depth of a tree. With it, the cells take 8 MiB.
const MaxDepth = 9

// CellBytes is the size of a Cell, in memory and encoded.
const CellBytes = 16

// Cell has two sums modulo 2^64 over the keys in a part of a leaf.
type Cell struct {
	Sum      uint64 // of the low halves of their hashes
	Weighted uint64 // of these halves, each multiplied by the offset of its key
}

// CellOf returns the cell of a single key.
func CellOf(offset uint32, h Hash) Cell { return Cell{h[0], h[0] * uint64(offset)} }

// Plus returns c + o.
func (c Cell) Plus(o Cell) Cell { return Cell{c.Sum + o.Sum, c.Weighted + o.Weighted} }

// Locate returns the offset of the key that differs between two cells of a span. ok is false if keys
// at several offsets differ. It takes several keys for one less than once in 2^40 comparisons.
func Locate(a, b Cell, in Span) (offset uint32, ok bool) {
	// For one key, weighted = sum * offset. Only odd numbers have an inverse, so each factor 2 of sum costs a bit of the solution.
	sum, weighted := a.Sum-b.Sum, a.Weighted-b.Weighted
	zeros := bits.TrailingZeros64(sum)
	if zeros > 32 {
		return 0, false
	}
	offset = uint32(weighted >> zeros * inverse(sum>>zeros))
	return offset, sum*uint64(offset) == weighted && in.Contains(offset)
}

// inverse returns the inverse of an odd number modulo 2^64, by Newton's method.
func inverse(odd uint64) uint64 {
	x := odd // correct in 3 bits; each step doubles them
	for range 5 {
		x *= 2 - odd*x
	}
	return x
}

// Span is a range of offsets. First is at most Last.
type Span struct{ First, Last uint32 }

// LeafSpan returns the span of a leaf.
func LeafSpan(leaf uint32) Span { return SpanAt(leaf<<leafShift, 0) }

// SpanAt returns the span of the cell that has an offset. At depth 0 it is that of the leaf.
func SpanAt(offset uint32, depth uint8) Span {
	mask := uint32(1)<<(leafShift-depth) - 1
	return Span{offset &^ mask, offset | mask}
}

// CellSpan returns the span of the i-th cell of a leaf.
func CellSpan(leaf uint32, depth uint8, i int) Span {
	return SpanAt(leaf<<leafShift|uint32(i)<<(leafShift-depth), depth)
}

// Leaf returns the leaf in which the span begins.
func (s Span) Leaf() uint32 { return s.First >> leafShift }

// Contains reports whether an offset is in the span.
func (s Span) Contains(offset uint32) bool { return s.First <= offset && offset <= s.Last }

// Positions returns the first and the last ring position of the span. first and last are those of the
// partition, which must have at least 2^32 positions.
func (s Span) Positions(first, last uint64) (from, to uint64) {
	shift := bits.Len64(last-first) - 32
	return first + uint64(s.First)<<shift, first + (uint64(s.Last)+1)<<shift - 1
}

// Cells returns how many cells of a depth fit into the span.
func (s Span) Cells(depth uint8) int { return int(s.size() >> (leafShift - depth)) }

func (s Span) size() uint64 { return uint64(s.Last-s.First) + 1 }

// Part returns the i-th of n equal parts of the span.
func (s Span) Part(i, n int) Span {
	size := s.size() / uint64(n)
	first := uint64(s.First) + uint64(i)*size
	return Span{uint32(first), uint32(first + size - 1)}
}

// Sum returns the sum of the cells in a span. ok is false unless the span consists of whole cells of this tree.
func (t *Tree) Sum(s Span) (sum Cell, ok bool) {
	if t.depth == 0 || s.First > s.Last || SpanAt(s.First, t.depth).First != s.First || SpanAt(s.Last, t.depth).Last != s.Last {
		return sum, false
	}
	perBlock := Fanout << t.depth
	first := int(s.First >> (leafShift - t.depth))
	end := first + s.Cells(t.depth)
	for i := first / perBlock; i*perBlock < end; i++ {
		if b := t.blocks[i]; b != nil {
			sum = sum.Plus(sumOf(b.cells[max(0, first-i*perBlock):min(perBlock, end-i*perBlock)]))
		}
	}
	return sum, true
}

// cellsOf returns the cells of the i-th leaf of a block.
func (b *block) cellsOf(i int, depth uint8) []Cell { return b.cells[i<<depth : (i+1)<<depth] }

// AppendCells appends the 1<<depth cells that a leaf has at a depth, which is from 1 to that of the tree.
func (t *Tree) AppendCells(cells []Cell, leaf uint32, depth uint8) []Cell {
	b := t.blocks[leaf/Fanout]
	if b == nil {
		return append(cells, make([]Cell, 1<<depth)...)
	}
	return appendFolded(cells, b.cellsOf(int(leaf%Fanout), t.depth), t.depth-depth)
}

// appendFolded appends one cell for each 1<<levels of the given ones.
func appendFolded(to, cells []Cell, levels uint8) []Cell {
	for ; len(cells) > 0; cells = cells[1<<levels:] {
		to = append(to, sumOf(cells[:1<<levels]))
	}
	return to
}

func sumOf(cells []Cell) (sum Cell) {
	for _, c := range cells {
		sum = sum.Plus(c)
	}
	return sum
}

// Fold reduces the depth of the tree, if it is greater than the given one.
func (t *Tree) Fold(depth uint8) {
	if depth >= t.depth {
		return
	}
	for _, b := range t.blocks {
		switch {
		case b == nil:
		case depth == 0:
			b.cells = nil
		default:
			b.cells = appendFolded(make([]Cell, 0, Fanout<<depth), b.cells, t.depth-depth)
		}
	}
	t.depth = depth
}

// Contradicts reports whether the tree has other sums for a span than the given ones. It can tell this
// only for a leaf, and for a cell at any depth up to its own.
func (t *Tree) Contradicts(s Span, hash Hash, cell Cell) bool {
	leaf := s.Leaf()
	if s == LeafSpan(leaf) {
		return t.Node(Leaf, int(leaf)) != hash
	}
	for depth := uint8(1); depth <= t.depth; depth++ {
		if s == SpanAt(s.First, depth) {
			return t.AppendCells(nil, leaf, depth)[s.First>>(leafShift-depth)%(1<<depth)] != cell
		}
	}
	return false
}

// Agrees reports whether two trees have the same leaves, and the same cells at the smaller depth.
func (t *Tree) Agrees(o *Tree) bool {
	depth := min(t.depth, o.depth)
	var ours, theirs []Cell
	for leaf := range uint32(Leaves) {
		if t.Node(Leaf, int(leaf)) != o.Node(Leaf, int(leaf)) {
			return false
		}
		if depth == 0 || t.blocks[leaf/Fanout] == nil && o.blocks[leaf/Fanout] == nil {
			continue
		}
		ours, theirs = t.AppendCells(ours[:0], leaf, depth), o.AppendCells(theirs[:0], leaf, depth)
		if !slices.Equal(ours, theirs) {
			return false
		}
	}
	return true
}

// Weighted returns the sum of Cell.Weighted over all cells.
func (t *Tree) Weighted() (sum uint64) {
	for _, b := range t.blocks {
		if b != nil {
			sum += sumOf(b.cells).Weighted
		}
	}
	return sum
}

// MaxBytes returns the most memory that a tree of a depth takes.
func MaxBytes(depth uint8) int {
	const withoutCells = 19 << 10 // with what the allocator rounds up
	if depth == 0 {
		return withoutCells
	}
	return withoutCells + Leaves*CellBytes<<depth
}
