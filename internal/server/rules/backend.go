package rules

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Backend executes requests that a server has parsed and checked.
type Backend interface {
	// Do executes q, which Limits.Check has accepted. It returns when timeout has passed or
	// ctx has ended, or earlier. The code of the result says how the request ended. The
	// slices of the result must not be changed.
	Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result
	// Refuses returns the code with which the backend would refuse a request with this key and
	// timeout at the moment, and counts the request as refused. CodeOK means that it would accept the
	// request. The server calls it before it reads a body, so that the client of a refused
	// request need not send one.
	Refuses(from clientop.Connection, op clientop.Op, key kvstore.Key, timeout time.Duration) contract.Code
	// Status returns a snapshot that the caller may change.
	Status() telemetry.ClusterStatus
}

// Tracer starts the trace of a request, as a child of its W3C traceparent if it has one.
// place is nil if the request is not traced. The server calls end with the result.
type Tracer interface {
	Begin(ctx context.Context, op clientop.Op, traceparent, requestID string) (place *clientop.Trace, end func(clientop.Result))
}

// Pipeline is a Backend for servers that run many requests of a connection at a time, without a goroutine for each.
type Pipeline interface {
	Backend
	// Enqueue queues q, which Process executes like Do. It passes the reply to to, before it returns or later.
	Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver)
	// Process executes what Enqueue has queued.
	Process()
}

// Starter lets one goroutine run the requests of a batch. Those that it starts before one call of Process share their messages.
type Starter interface {
	// Start queues q, which must not have an Increment. It calls ready once when the request has ended, before it returns or later, and
	// from any goroutine; ready must not block. The caller calls wait once, which blocks and returns like Backend.Do.
	Start(ctx context.Context, q *clientop.Request, timeout time.Duration, ready func()) (wait func() clientop.Result)
	// Process executes what Start has queued.
	Process()
}
