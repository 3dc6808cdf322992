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
	q.BindWriteID()
	if at, ok := rules.BeginByOf(ctx); ok && q.Op.IsWrite() {
		q.BeginBy = max(1, b.Mono()+time.Until(at))
	}
	sender := cmp.Or(top.SenderOf(ctx), b.library)
	q.Connection = sender.Connection()
	q.Origin = rules.OriginOf(ctx)
	rules.LatestStandstill(b.LatestStandstill).StampCall(q)
	q.WithCounts = true
	request := top.Begin(sender, q)
	began := time.Now()
	result := b.increments.Do(ctx, q, timeout)
	result.Measured.Took = time.Since(began) // the runtime has not measured it if the caller has given up
	b.top.End(&request, &result)
	result.Code = rules.ClientCode(q, &result)
	return result
}

// Enqueue implements rules.Pipeline.
func (b backend) Enqueue(q *clientop.Request, timeout time.Duration, to clientop.ResultReceiver) {
	q.BindWriteID()
	b.Runtime.Enqueue(q, timeout, to)
}
