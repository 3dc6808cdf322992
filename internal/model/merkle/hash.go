package merkle

import (
	"encoding/binary"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// Hash is the hash of a key and its sibling set, or a sum of such hashes. It has 128
// bits, the low half first. The zero Hash is the sum of no hashes.
type Hash [2]uint64

// HashBytes is the length of an encoded Hash.
const HashBytes = 16

// highSeed is the seed of the high half, so that the halves differ. It is part of the
// format of trees, on disk and on the wire.
const highSeed = 0x9e3779b97f4a7c15

// HashOf returns the hash of b: xxhash64 with seed 0, and with highSeed.
func HashOf(b []byte) Hash {
	var high xxhash.Digest
	high.ResetWithSeed(highSeed)
	_, _ = high.Write(b) // Write never fails
	return Hash{xxhash.Sum64(b), high.Sum64()}
}

// IsZero reports whether h is the zero Hash.
func (h Hash) IsZero() bool { return h == Hash{} }

// Plus returns h + o.
func (h Hash) Plus(o Hash) Hash {
	low, carry := bits.Add64(h[0], o[0], 0)
	high, _ := bits.Add64(h[1], o[1], carry)
	return Hash{low, high}
}

// Minus returns h - o.
func (h Hash) Minus(o Hash) Hash {
	low, borrow := bits.Sub64(h[0], o[0], 0)
	high, _ := bits.Sub64(h[1], o[1], borrow)
	return Hash{low, high}
}

// AppendBinary appends the encoding of h, which has HashBytes bytes, to b.
func (h Hash) AppendBinary(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, h[0])
	return binary.LittleEndian.AppendUint64(b, h[1])
}

// DecodeHash decodes the first HashBytes bytes of b.
func DecodeHash(b []byte) Hash {
	return Hash{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}
