package audit

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"
)

// A value has the number of its write, a checksum of the number, the key and the padding, and
// the padding.
const (
	valueNumber = 8
	valueHeader = valueNumber + 8
)

// NewValue returns the value of a write. It is unique and has a checksum.
func NewValue(number int, key []byte, padding int) []byte {
	b := make([]byte, valueHeader+padding)
	binary.BigEndian.PutUint64(b, uint64(number))
	random := rand.NewPCG(uint64(number), 0) // engines cannot compress it
	for rest := b[valueHeader:]; len(rest) > 0; {
		var next [8]byte
		binary.BigEndian.PutUint64(next[:], random.Uint64())
		rest = rest[copy(rest, next[:]):]
	}
	binary.BigEndian.PutUint64(b[valueNumber:], valueSum(b, key))
	return b
}

func valueSum(b, key []byte) uint64 {
	d := xxhash.New()
	_, _ = d.Write(b[:valueNumber]) // a digest takes everything
	_, _ = d.Write(key)
	_, _ = d.Write(b[valueHeader:])
	return d.Sum64()
}

// ParseValue returns the number of the write that has created b for key. ok is false if no
// write has.
func ParseValue(b, key []byte) (number int, ok bool) {
	if len(b) < valueHeader || binary.BigEndian.Uint64(b[valueNumber:]) != valueSum(b, key) {
		return 0, false
	}
	return int(binary.BigEndian.Uint64(b)), true
}
