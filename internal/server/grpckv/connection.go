package grpckv

import (
	"context"
	"net"

	"google.golang.org/grpc/peer"
)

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
