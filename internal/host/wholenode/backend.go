package wholenode

import (
	"cmp"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/increments"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// backend is the runtime as HTTP, gRPC and the library use it. Its Do also takes requests with a clientop.Increment.
type backend struct {
	*runtime.Runtime
	increments *increments.Executor
	top        *top.Recorder
	library    *top.Sender // the program that embeds the node
}

func newBackend(r *runtime.Runtime, recorder *top.Recorder, jobs *runner.Runner) backend {
	return backend{Runtime: r, top: recorder, library: top.NewSender(top.Client{Interface: top.Library}), increments: increments.New(r, jobs)}
}

// Do implements rules.Backend. It counts the request for the sender in ctx. Only the library's calls have none.
func (b backend) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	request, began := b.begin(ctx, q), time.Now()
	return b.end(q, &request, began, b.increments.Do(ctx, q, timeout))
}

// Start implements rules.Starter. It counts the request as Do does.
func (b backend) Start(ctx context.Context, q *clientop.Request, timeout time.Duration, ready func()) (wait func() clientop.Result) {
	request, began := b.begin(ctx, q), time.Now()
	waitForRuntime := b.Runtime.Start(ctx, q, timeout, ready)
	return func() clientop.Result { return b.end(q, &request, began, waitForRuntime()) }
}

// begin adds to a request what its context says about the client.
func (b backend) begin(ctx context.Context, q *clientop.Request) top.Begun {
	q.BindWriteID()
	if at, ok := rules.BeginByOf(ctx); ok && q.Op.IsWrite() {
		q.BeginBy = max(1, b.Mono()+time.Until(at))
	}
	sender := cmp.Or(top.SenderOf(ctx), b.library)
	q.Connection = sender.Connection()
	q.Origin = rules.OriginOf(ctx)
	rules.LatestStandstill(b.LatestStandstill).StampCall(q)
	q.WithCounts = true
	return top.Begin(sender, q)
}

// end counts a request, and returns the result for its client.
func (b backend) end(q *clientop.Request, request *top.Begun, began time.Time, result clientop.Result) clientop.Result {
	result.Measured.Took = time.Since(began) // the runtime has not measured it if the caller has given up
	b.top.End(request, &result)
	result.Code = rules.ClientCode(q, &result)
	return result
}

// Enqueue implements rules.Pipeline.
func (b backend) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	q.BindWriteID()
	b.Runtime.Enqueue(q, timeout, to)
}
