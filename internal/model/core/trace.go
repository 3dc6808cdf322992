package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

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
	Trace  *clientop.Trace // position of this span
	Parent clientop.SpanID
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
