package grpckv

import (
	"context"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// markBusy reports that a request has started on the connection of a call. It returns the
// argument for markIdle.
func (s *service) markBusy(ctx context.Context) net.Addr {
	from, ok := peer.FromContext(ctx)
	if s.Connections == nil || !ok {
		return nil
	}
	s.Connections.BeginRequest(from.Addr)
	return from.Addr
}

// markIdle reports that the request has ended.
func (s *service) markIdle(from net.Addr) {
	if from != nil {
		s.Connections.EndRequest(from)
	}
}

// isStopping reports whether clients are told to use other nodes.
func (s *service) isStopping() bool {
	select {
	case <-s.Stopping:
		return true
	default:
		return false
	}
}

// errStopping returns the error of calls that last until the node stops.
func errStopping() error {
	return status.Error(codes.Unavailable, "the node is stopping; use another node")
}

// stopped returns the result of a request that arrives after the node has begun to stop.
func stopped() core.Result {
	return core.NotExecuted(core.CodeStopped)
}
