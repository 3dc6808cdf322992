package merkle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// The encoding of a tree. Integers are little-endian.
//
//	tree  = format version (1 byte), depth (1 byte), keys (8 bytes), {block}, checksum (8 bytes)
//	block = index (1 byte), bitmap of the nonzero leaves (4 bytes, the first leaf
//	        in the lowest bit), {leaf}
//	leaf  = hash (16 bytes), {cell}
//	cell  = sum (8 bytes), weighted sum (8 bytes)
//
// Blocks are sorted by index, and blocks without a nonzero leaf are omitted. So a tree
// has only one encoding. Branches and the root are sums, and are not stored. The
// checksum is the xxhash64 of everything before it. The format version also covers the
// hash functions. Version 1, which releases before 0.4 have saved, has no depth, no number
// of keys and no cells.
const (
	leavesVersion = 1
	cellsVersion  = 2
	cellsHeader   = 1 + 8
	checksumBytes = 8
	blockHeader   = 1 + 4
)

// ErrMalformed is wrapped by all errors of Decode.
var ErrMalformed = errors.New("malformed hash tree")

// AppendBinary appends the encoding of t to b.
func (t *Tree) AppendBinary(b []byte) []byte {
	from := len(b)
	b = binary.LittleEndian.AppendUint64(append(b, cellsVersion, t.depth), uint64(t.keys))
	b = slices.Grow(b, Fanout*blockHeader+t.usedLeaves()*leafBytes(t.depth)+checksumBytes)
	for i, block := range t.blocks {
		used := block.used()
		if used == 0 {
			continue
		}
		b = append(b, byte(i))
		b = binary.LittleEndian.AppendUint32(b, used)
		for ; used != 0; used &= used - 1 {
			leaf := bits.TrailingZeros32(used)
			b = block.leaves[leaf].AppendBinary(b)
			if t.depth == 0 {
				continue
			}
			for _, c := range block.cellsOf(leaf, t.depth) {
				b = Hash{c.Sum, c.Weighted}.AppendBinary(b)
			}
		}
	}
	return binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b[from:]))
}

// leafBytes returns the length of an encoded leaf.
func leafBytes(depth uint8) int {
	if depth == 0 {
		return HashBytes
	}
	return HashBytes + CellBytes<<depth
}

// usedLeaves returns the number of nonzero leaves.
func (t *Tree) usedLeaves() (n int) {
	for _, b := range t.blocks {
		n += bits.OnesCount32(b.used())
	}
	return n
}

// manyKeys is more than any partition has.
const manyKeys = 1 << 40

// estimateKeys returns how many random keys it takes to use as many leaves as the tree does. If it uses all, they may be any number.
func (t *Tree) estimateKeys() int64 {
	used := t.usedLeaves()
	if used == Leaves {
		return manyKeys
	}
	const scale = 1 << 10
	var sum int64
	for i := range used {
		sum += scale * Leaves / int64(Leaves-i)
	}
	return sum / scale
}

// used returns a bitmap of the nonzero leaves.
func (b *block) used() (used uint32) {
	if b == nil {
		return 0
	}
	for i := range b.leaves {
		if !b.leaves[i].IsZero() {
			used |= 1 << i
		}
	}
	return used
}

// Decode decodes a tree that AppendBinary has encoded, or one of version 1. It accepts no other encoding.
func Decode(b []byte) (*Tree, error) {
	if len(b) < 1+checksumBytes {
		return nil, fmt.Errorf("%w: %d bytes; at least %d are needed", ErrMalformed, len(b), 1+checksumBytes)
	}
	if b[0] != leavesVersion && b[0] != cellsVersion {
		return nil, fmt.Errorf("%w: format %d; this program reads formats %d and %d", ErrMalformed, b[0], leavesVersion, cellsVersion)
	}
	body, sum := b[:len(b)-checksumBytes], binary.LittleEndian.Uint64(b[len(b)-checksumBytes:])
	if xxhash.Sum64(body) != sum {
		return nil, fmt.Errorf("%w: the checksum does not match", ErrMalformed)
	}
	t := new(Tree)
	if body = body[1:]; b[0] == cellsVersion {
		if len(body) < cellsHeader {
			return nil, fmt.Errorf("%w: it ends within its header", ErrMalformed)
		}
		t.depth, t.keys, body = body[0], int64(binary.LittleEndian.Uint64(body[1:])), body[cellsHeader:]
	}
	if t.depth > MaxDepth {
		return nil, fmt.Errorf("%w: depth %d; the limit is %d", ErrMalformed, t.depth, MaxDepth)
	}
	next := 0 // the lowest index that is allowed for the next block
	for len(body) > 0 {
		var err error
		if body, next, err = t.decodeBlock(body, next); err != nil {
			return nil, err
		}
	}
	if b[0] == leavesVersion {
		t.keys = t.estimateKeys()
	}
	return t, nil
}

// decodeBlock decodes the block at the start of body and adds its leaves to t. next is
// the lowest index that is allowed for this block, and after the one for the following
// block.
func (t *Tree) decodeBlock(body []byte, next int) (rest []byte, after int, err error) {
	if len(body) < blockHeader {
		return nil, 0, fmt.Errorf("%w: it ends within a block", ErrMalformed)
	}
	i, used := int(body[0]), binary.LittleEndian.Uint32(body[1:])
	body = body[blockHeader:]
	switch {
	case i < next || i >= Fanout:
		return nil, 0, fmt.Errorf("%w: block %d where %d to %d may appear", ErrMalformed, i, next, Fanout-1)
	case used == 0:
		return nil, 0, fmt.Errorf("%w: block %d is empty", ErrMalformed, i)
	case len(body) < bits.OnesCount32(used)*leafBytes(t.depth):
		return nil, 0, fmt.Errorf("%w: it ends within block %d", ErrMalformed, i)
	}
	for ; used != 0; used &= used - 1 {
		h := DecodeHash(body)
		if h.IsZero() {
			return nil, 0, fmt.Errorf("%w: a leaf of block %d is zero", ErrMalformed, i)
		}
		leaf := bits.TrailingZeros32(used)
		b := t.addToLeaf(i*Fanout+leaf, h)
		if t.depth > 0 && decodeCells(b.cellsOf(leaf, t.depth), body[HashBytes:]) != h[0] {
			return nil, 0, fmt.Errorf("%w: the cells of a leaf of block %d do not add up to it", ErrMalformed, i)
		}
		body = body[leafBytes(t.depth):]
	}
	return body, i + 1, nil
}

// decodeCells fills cells from b, and returns the sum of Cell.Sum.
func decodeCells(cells []Cell, b []byte) uint64 {
	for i := range cells {
		h := DecodeHash(b[i*CellBytes:])
		cells[i] = Cell{h[0], h[1]}
	}
	return sumOf(cells).Sum
}
