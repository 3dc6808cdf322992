package grpckv

import (
	"context"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// Connections gets the start and end of each request, with the remote address of its
// connection. A connection without requests may be closed to accept another one.
type Connections interface {
	BeginRequest(from net.Addr)
	EndRequest(from net.Addr)
}

// markBusy reports that a request has started on the connection of a call. It returns the
// argument for markIdle.
func (s *service) markBusy(ctx context.Context) net.Addr {
	from, ok := peer.FromContext(ctx)
	if s.connections == nil || !ok {
		return nil
	}
	s.connections.BeginRequest(from.Addr)
	return from.Addr
}

// markIdle reports that the request has ended.
func (s *service) markIdle(from net.Addr) {
	if from != nil {
		s.connections.EndRequest(from)
	}
}

// isStopping reports whether clients are told to use other nodes.
func (s *service) isStopping() bool {
	select {
	case <-s.stopping:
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
