package keystate

import "slices"

// Buffer has a large state behind maxHeadBytes that are free, so that one record can be made of it without a copy.
type Buffer []byte

// NewBuffer returns a buffer with the state that consists of these two parts.
func NewBuffer(withoutData, data []byte) Buffer {
	return slices.Concat(make([]byte, maxHeadBytes), withoutData, data)
}

// State returns the encoded state in the buffer.
func (b Buffer) State() []byte { return b[maxHeadBytes:] }

// Has reports whether a state is in the memory of b, which may be nil.
func (b Buffer) Has(state []byte) bool { return b != nil && IsSameMemory(b.State(), state) }

// withHead writes the head of a record before the state, and returns that record.
func (b Buffer) withHead(head []byte) []byte {
	encoded := b[maxHeadBytes-len(head):]
	copy(encoded, head)
	return encoded
}

// IsSameMemory reports whether two slices are the same bytes in memory, and are not empty.
func IsSameMemory(a, b []byte) bool { return len(a) > 0 && len(a) == len(b) && &a[0] == &b[0] }
