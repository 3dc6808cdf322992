package ring

import "github.com/cespare/xxhash/v2"

// Position is a point in the 64-bit hash space.
type Position uint64

// Hash returns the position of a key: xxhash64 with seed 0. It is part of the disk and
// wire formats and must never change, or existing clusters would not find their keys.
func Hash(key []byte) Position {
	return Position(xxhash.Sum64(key))
}

// Partition is the number of a partition, from 0 to Q-1, in the order of the positions.
type Partition uint32

// Partition returns the partition of a key.
func (l *Layout) Partition(key []byte) Partition {
	return l.At(Hash(key))
}

// At returns the partition of a position.
func (l *Layout) At(pos Position) Partition {
	return Partition(pos >> l.shift()) // with one partition the shift is 64, and the result 0
}

// Range returns the first and the last position of a partition. For an unknown partition
// it returns an empty range, in which first is larger than last.
func (l *Layout) Range(p Partition) (first, last Position) {
	if !l.valid(p) {
		return 1, 0
	}
	size := Position(1)<<l.shift() - 1 // with one partition this is 0-1, the whole hash space
	first = Position(p) << l.shift()
	return first, first + size
}

func (l *Layout) shift() uint {
	return 64 - uint(l.bits)
}

func (l *Layout) valid(p Partition) bool {
	return uint64(p) < 1<<l.bits
}
