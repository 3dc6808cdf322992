package wire

import "github.com/dynamo-kv/dynamo/internal/model/clientop"

// traceBytes is the length of an encoded clientop.Trace.
const traceBytes = 16 + 8

// appendTrace appends an encoded trace to b. It returns nil if t is nil.
func appendTrace(b []byte, t *clientop.Trace) []byte {
	if t == nil {
		return nil
	}
	b = append(b, t.ID[:]...)
	return append(b, t.Span[:]...)
}

// decodeTrace decodes a trace, or returns nil if there is none. It also returns nil for a
// malformed one, because tracing must not fail a request.
func decodeTrace(b []byte) *clientop.Trace {
	if len(b) != traceBytes {
		return nil
	}
	t := &clientop.Trace{ID: [16]byte(b), Span: clientop.SpanID(b[16:])}
	if t.ID == [16]byte{} || t.Span == (clientop.SpanID{}) {
		return nil
	}
	return t
}
