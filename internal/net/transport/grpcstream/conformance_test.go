package grpcstream

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestConformance(t *testing.T) { transporttest.Run(t, streams()) }

func BenchmarkRoundTrip(b *testing.B) { transporttest.RoundTrip(b, streams()) }

// streams returns the protocol, whose servers also have the services.
func streams(services ...func(grpc.ServiceRegistrar)) transporttest.Protocol {
	serve := func(tb testing.TB, t *transport.Transport, ln net.Listener) (stop func()) {
		s := NewServer(t, 0)
		return transporttest.Go(tb, func() error { return s.Serve(ln, services...) }, s.Close)
	}
	return transporttest.Protocol{Carrier: Carrier(), Serve: serve, Inject: inject}
}

// inject connects as a peer of its own and sends b after the hello.
func inject(tb testing.TB, addr string, b []byte) error {
	tb.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(frame.Codec{})))
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	defer cancel()
	stream, err := peerpb.NewPeerClient(conn).Stream(ctx)
	if err != nil {
		return err
	}
	var hello, more frame.Message
	if err := stream.RecvMsg(&hello); err != nil {
		return err
	}
	hello.Free()
	if err := stream.SendMsg(frame.Of(b)); err != nil {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	if err := stream.RecvMsg(&more); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
