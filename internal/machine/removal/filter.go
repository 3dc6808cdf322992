package removal

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// With filterBytesPerKey and filterProbes, a filter that has all keys of its round has 0.14 % false positives.
	filterBytesPerKey = 2
	filterProbes      = 5

	// minFilterBytes lets a round with few keys succeed beside some hundred hints for other keys.
	minFilterBytes = 512
)

// filter is a Bloom filter of ring positions. It takes no memory while it is empty. Its bits are part of core.Tracked, so the
// hash function must not change.
type filter struct {
	seed uint64 // differs between rounds, so that a false positive delays a key only once
	size int    // in bytes
	bits []byte // nil while the filter is empty
}

func filterSizeFor(keys int) int { return max(minFilterBytes, keys*filterBytesPerKey) }

func (f *filter) isEmpty() bool { return f.bits == nil }

func (f *filter) add(at ring.Position) {
	f.allocate()
	hash := f.hash(at)
	for probe := range uint32(filterProbes) {
		i, mask := f.bit(hash, probe)
		f.bits[i] |= mask
	}
}

func (f *filter) mayHave(at ring.Position) bool {
	if f.isEmpty() {
		return false
	}
	hash := f.hash(at)
	for probe := range uint32(filterProbes) {
		if i, mask := f.bit(hash, probe); f.bits[i]&mask == 0 {
			return false
		}
	}
	return true
}

// merge adds the bits of a filter that has the same seed and size, or is empty.
func (f *filter) merge(other []byte) {
	for i, b := range other {
		f.allocate()
		f.bits[i] |= b
	}
}

func (f *filter) allocate() {
	if f.bits == nil {
		f.bits = make([]byte, f.size)
	}
}

func (f *filter) hash(at ring.Position) uint64 {
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], f.seed)
	binary.BigEndian.PutUint64(b[8:], uint64(at))
	return xxhash.Sum64(b[:])
}

// bit returns the place of one probe, by double hashing.
func (f *filter) bit(hash uint64, probe uint32) (index uint64, mask byte) {
	n := uint64(uint32(hash)+probe*uint32(hash>>32)) * uint64(8*f.size) >> 32
	return n / 8, 1 << (n % 8)
}
