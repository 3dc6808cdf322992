package wholenode

import (
	"cmp"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/batch"
	"github.com/dynamo-kv/dynamo/internal/server/increments"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// backend is the runtime as HTTP, gRPC and the library use it. Its Do also takes requests with a clientop.Increment.
type backend struct {
	*runtime.Runtime
	increments *increments.Executor
	top        *top.Recorder
	library    *top.Sender // the program that embeds the node
}

func newBackend(r *runtime.Runtime, recorder *top.Recorder, batches *batch.Runner) backend {
	return backend{Runtime: r, top: recorder, library: top.NewSender(top.Client{Interface: top.Library}), increments: increments.New(r, batches)}
}

// Do implements rules.Backend. It counts the request for the sender in ctx. Only the library's calls have none.
func (b backend) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	sender := cmp.Or(top.SenderOf(ctx), b.library)
	q.Connection = sender.Connection()
	request := top.Begin(sender, q)
	began := time.Now()
	result := b.increments.Do(ctx, q, timeout)
	result.Measured.Took = time.Since(began) // the runtime has not measured it if the caller has given up
	b.top.End(&request, &result)
	return result
}
