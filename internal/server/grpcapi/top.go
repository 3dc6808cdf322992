package grpcapi

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// withSender returns the context of a gRPC call with its origin, in which its requests count for its client in /v1/top.
func (s *Service) withSender(ctx context.Context, isStream bool) context.Context {
	c := top.Client{Interface: top.GRPC}
	if p, ok := peer.FromContext(ctx); ok {
		c.Address = p.Addr.String()
	}
	if s.Users != nil {
		c.User = s.sessionOf(ctx).ClaimedName()
	}
	ctx = rules.WithOrigin(ctx, &rules.Origin{Conn: connOf(ctx), Done: ctx.Done(), IsStream: isStream})
	return top.WithClient(ctx, c)
}

// streamWithSender is a stream whose context is from withSender.
type streamWithSender struct {
	grpc.ServerStream
	ctx context.Context //nolint:containedctx // as in the stream itself
}

// Context implements grpc.ServerStream.
func (s streamWithSender) Context() context.Context { return s.ctx }

// nameClient lets further requests count for the client of the session's context, as the user that it has named last.
func (t *session) nameClient(ctx context.Context) {
	var c top.Client
	if from := top.SenderOf(ctx); from != nil {
		c = from.Client
	}
	c.User = t.access.ClaimedName()
	t.client = top.NewSender(c)
	top.SetClient(ctx, c)
}
