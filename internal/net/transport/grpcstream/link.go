package grpcstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

var (
	errSendTimeout = fmt.Errorf("a message was not sent within %s", sendTimeout)
	errClosed      = errors.New("the connection was closed")
)

// Carrier returns the carrier that sends over a gRPC stream.
func Carrier() transport.Carrier {
	return transport.Carrier{Handshake: handshake, PartBytes: transport.PartBytes}
}

// link is a connection to a peer with one stream. The peer has sent its hello.
type link struct {
	client  *grpc.ClientConn
	stream  grpc.ClientStream
	ctx     context.Context // of the stream
	cancel  context.CancelCauseFunc
	overdue *time.Timer // ends the stream if a message is not sent within sendTimeout
}

// dialOptions returns the options of a client that uses conn and no other connection.
func dialOptions(conn net.Conn) []grpc.DialOption {
	var taken atomic.Bool
	dial := func(context.Context, string) (net.Conn, error) {
		if taken.Swap(true) {
			return nil, errClosed
		}
		return conn, nil
	}
	return []grpc.DialOption{
		grpc.WithTransportCredentials(certs.Reporting()),
		grpc.WithDefaultCallOptions(
			grpc.ForceCodecV2(frame.Codec{}),
			grpc.MaxCallSendMsgSize(id.MaxMessageBytes+messageSlack),
			grpc.MaxCallRecvMsgSize(maxHelloBytes),
		),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: transport.PingAfter, Timeout: transport.PingTimeout, PermitWithoutStream: true,
		}),
		grpc.WithReadBufferSize(ioBuffer),
		grpc.WithWriteBufferSize(ioBuffer),
		grpc.WithMaxHeaderListSize(maxHeaderBytes),
		// The transport decides when to connect again. No message may be sent twice.
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
		grpc.WithContextDialer(dial),
	}
}

// handshake opens a stream over conn and reads the peer's hello.
func handshake(conn net.Conn, addr string, nodes certs.Nodes) (transport.Link, core.Format, error) {
	target := url.URL{Scheme: "passthrough", Path: "/" + addr}
	client, err := grpc.NewClient(target.String(), dialOptions(conn)...)
	if err != nil {
		return nil, 0, err
	}
	l := &link{client: client}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	l.overdue = time.AfterFunc(sendTimeout, func() { l.cancel(errSendTimeout) })
	l.overdue.Stop()
	hello, err := l.open(nodes)
	if err != nil {
		return nil, 0, errors.Join(err, l.Close())
	}
	return l, hello.Format, nil
}

// open opens the stream and returns the hello, which must be from one of the nodes.
func (l *link) open(nodes certs.Nodes) (hello wire.Hello, err error) {
	if l.stream, err = peerpb.NewPeerClient(l.client).Stream(l.ctx); err != nil {
		return hello, err
	}
	var m frame.Message
	if err := l.stream.RecvMsg(&m); err != nil {
		return hello, err
	}
	defer m.Free()
	return wire.DecodeHello(m.Bytes(), nodes)
}

// Send sends m over the stream.
func (l *link) Send(m *transport.Message) error {
	var out frame.Message
	m.Begin(len(m.Encode(out.Alloc)))
	l.overdue.Reset(sendTimeout)
	defer l.overdue.Stop()
	return l.stream.SendMsg(&out)
}

// Receive returns the next answer to a part. A peer sends nothing else after its hello.
func (l *link) Receive() (wire.PartAnswer, error) {
	var m frame.Message
	if err := l.stream.RecvMsg(&m); err != nil {
		return wire.PartAnswer{}, cmp.Or(context.Cause(l.ctx), err) // gRPC's error does not contain the cause
	}
	defer m.Free()
	return wire.DecodeAnswer(m.Bytes())
}

// Close ends the stream and closes the connection.
func (l *link) Close() error {
	l.cancel(errClosed)
	return l.client.Close()
}
