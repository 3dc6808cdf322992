package coretest

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Backend executes requests with a function that may wait. It has the methods with which servers pass requests to the runtime.
type Backend func(q *clientop.Request, timeout time.Duration) clientop.Result

// Do executes a request.
func (b Backend) Do(_ context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	return b(q, timeout)
}

// Enqueue executes a request on a goroutine of its own.
func (b Backend) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	go func() {
		if f := to.Take(&clientop.Reply{Request: q, Result: b(q, timeout)}); f != nil {
			f.Flush()
		}
	}()
}

// Process does nothing.
func (Backend) Process() {}
