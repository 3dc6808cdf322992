package clientop

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

// SpanID identifies a span within a trace. It is not zero.
type SpanID [8]byte

// Trace is a position in a trace: the span of the current work. Requests that are not traced
// have nil. The machines pass it on and create children, but do not depend on it.
type Trace struct {
	ID   [16]byte // of the trace; not zero
	Span SpanID
}

// Child returns the position of the n-th child span of t. The same t and n always give the same
// child, so a machine needs no random numbers for it.
func (t *Trace) Child(n uint64) *Trace {
	var b [16]byte
	copy(b[:8], t.Span[:])
	binary.BigEndian.PutUint64(b[8:], n)
	child := &Trace{ID: t.ID}
	binary.BigEndian.PutUint64(child.Span[:], max(xxhash.Sum64(b[:]), 1))
	return child
}
