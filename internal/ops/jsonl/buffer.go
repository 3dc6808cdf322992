package jsonl

import "slices"

// buffer collects a text in pieces. A growing slice would need five times the memory of a text that is then refused as too long.
type buffer struct {
	full [][]byte // each has bufferBytes
	tail []byte   // empty only if the text is
}

func (b *buffer) reset() { b.full, b.tail = nil, b.tail[:0] }

func (b *buffer) add(c byte) {
	if len(b.tail) == bufferBytes {
		b.full = append(b.full, b.tail)
		b.tail = make([]byte, 0, bufferBytes)
	}
	b.tail = append(b.tail, c)
}

// take empties the buffer and returns its text, which is valid until the next call of add.
func (b *buffer) take() []byte {
	defer b.reset()
	if len(b.full) == 0 {
		return b.tail
	}
	return slices.Concat(append(b.full, b.tail)...)
}
