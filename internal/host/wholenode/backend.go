package wholenode

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/increments"
)

// backend is the runtime as HTTP, gRPC and the library use it. Its Do also takes requests with a core.Increment.
type backend struct {
	*runtime.Runtime
	increments *increments.Executor
}

func newBackend(r *runtime.Runtime, requestTimeout time.Duration) backend {
	return backend{Runtime: r, increments: increments.New(r, requestTimeout)}
}

// Do implements rules.Backend.
func (b backend) Do(ctx context.Context, q *core.Request, timeout time.Duration) core.Result {
	return b.increments.Do(ctx, q, timeout)
}
