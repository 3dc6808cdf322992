package coretest

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Backend executes requests with a function that may wait. It has the methods with which servers pass requests to the runtime.
type Backend func(q *core.Request, timeout time.Duration) core.Result

// Do executes a request.
func (b Backend) Do(_ context.Context, q *core.Request, timeout time.Duration) core.Result {
	return b(q, timeout)
}

// Enqueue executes a request on a goroutine of its own.
func (b Backend) Enqueue(q *core.Request, timeout time.Duration, to core.ResultReceiver) {
	go func() {
		if f := to.Take(&core.Reply{Request: q, Result: b(q, timeout)}); f != nil {
			f.Flush()
		}
	}()
}

// Process does nothing.
func (Backend) Process() {}
