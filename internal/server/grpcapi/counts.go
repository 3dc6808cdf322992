package grpcapi

import (
	"context"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The Go client of release 0.9 decodes the contexts in its replies, and fails if they have version.Counts. So in a stream or a
// connection of frames, a request must ask for them.

// withoutCountsKey is the context key that marks a request which has not asked for counts.
type withoutCountsKey struct{}

// contextFor returns the context in which a request of a session is executed.
func contextFor(ctx context.Context, r *dynamov1.Request) context.Context {
	if r.Counts {
		return ctx
	}
	return context.WithValue(ctx, withoutCountsKey{}, true)
}

// readsCounts reports whether the client of a request can read contexts with counts.
func readsCounts(ctx context.Context) bool { return ctx.Value(withoutCountsKey{}) == nil }

// listedContext returns the context of the listed key at a position.
func listedContext(at ring.Position, c *rules.Content, withCounts bool) version.Context {
	if !withCounts {
		return version.ContextAt(uint64(at), c.Context)
	}
	return c.ContextAt(at)
}
