package grpcapi

import (
	"context"
	"net"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// connOf returns the connection of a call, or nil if the listener does not tell it.
func connOf(ctx context.Context) net.Conn {
	if p, ok := peer.FromContext(ctx); ok {
		if from, ok := p.Addr.(interface{ NetConn() net.Conn }); ok {
			return from.NetConn()
		}
	}
	return nil
}

// cancellationDelay is enough for gRPC to read what has arrived on a connection during a pause.
const cancellationDelay = 20 * time.Millisecond

// awaitCancellation delays a call that may have waited during a pause. A gRPC client that gives up keeps its connection, and its
// cancellation may be in the socket behind the request.
func awaitCancellation(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(cancellationDelay):
	}
}

// watchWrites returns a watchdog for the writes of the session. It closes the connection if the client does not read, and
// keeps memory that others need.
func (t *session) watchWrites(conn net.Conn, latest *arrival) *watchdog.Watchdog {
	return watchdog.New(rules.StallInterval, func(_ watchdog.Step, lasted time.Duration) {
		held := t.held.Load()
		needed := t.service.memory.IsShort(held) || latest.held.Load() > 0 || t.delaysWaiters()
		if lasted >= rules.MaxStall && needed {
			rules.CloseStalled(conn, held, t.service.Logger)
		}
	})
}

// markBusy reports that a request has started on the connection of a call. It returns the
// argument for markIdle.
func (s *Service) markBusy(ctx context.Context) net.Addr {
	from, ok := peer.FromContext(ctx)
	if s.Connections == nil || !ok {
		return nil
	}
	s.Connections.BeginRequest(from.Addr)
	return from.Addr
}

// markIdle reports that the request has ended.
func (s *Service) markIdle(from net.Addr) {
	if from != nil {
		s.Connections.EndRequest(from)
	}
}

// isStopping reports whether clients are told to use other nodes.
func (s *Service) isStopping() bool {
	select {
	case <-s.Stopping:
		return true
	default:
		return false
	}
}
