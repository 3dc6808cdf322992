package core

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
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

// SpanKind is the kind of work that a span measures.
type SpanKind uint8

// The kinds.
const (
	_              SpanKind = iota
	SpanCoordinate          // a request at the node that coordinates or forwards it
	SpanAsk                 // a request to a peer, until its answer
	SpanServe               // a peer's request at the node that answers it
	SpanEngine              // a read of the store, or the wait until a write is durable
)

// Span is a measured piece of work of a traced request.
type Span struct {
	Trace  *Trace // position of this span
	Parent SpanID
	Kind   SpanKind
	Name   string // operation, message, or part of the store
	// Peer is the node that was asked, or that has asked this node.
	Peer      id.Node
	Partition ring.Partition
	Begin     time.Duration // Mono
	End       time.Duration // Mono; 0: when the effects of its step leave
	Failed    string        // reason of a failure; empty: none
	// Result is the result of a SpanCoordinate.
	Result SpanResult
}

// SpanResult is the part of a Result that spans have.
type SpanResult struct {
	Code                              contract.Code
	Acknowledged, Required, Fallbacks int
}
