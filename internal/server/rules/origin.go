package rules

import (
	"context"
	"net"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

// Origin is the clientop.Origin of the requests of one connection or gRPC call.
type Origin struct {
	Conn net.Conn        // may be nil
	Done <-chan struct{} // closed when the client cancels the call; may be nil
	// IsStream says that requests may wait in memory while the server reads later ones. The socket then does not show their age.
	IsStream bool
}

// IsClosedAndSilent implements clientop.Origin.
func (o *Origin) IsClosedAndSilent(silence time.Duration) bool {
	select {
	case <-o.Done:
		return true
	default:
		return poll.IsClosedAndSilent(o.Conn, silence)
	}
}

// originKey is the context key for an *Origin.
type originKey struct{}

// WithOrigin returns the context of a connection or call.
func WithOrigin(ctx context.Context, o *Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin in a context, or nil.
func OriginOf(ctx context.Context) clientop.Origin {
	origin, _ := ctx.Value(originKey{}).(clientop.Origin)
	return origin
}

// SincePause returns the time since the node's latest pause; see core.MinPause. nil stands for a node that never pauses.
type SincePause func() time.Duration

// Time returns the time since the latest pause, or core.Never.
func (since SincePause) Time() time.Duration {
	if since == nil {
		return core.Never
	}
	return since()
}
