package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// connection sends messages of requests to a node and receives messages of replies.
type connection interface {
	frame.Carrier
	// Next returns the next message of replies. The message is valid until the next call.
	Next() ([]byte, error)
}

// open connects to the node and checks that it belongs to the client's cluster. It fails
// after connectTimeout.
func (l *link) open(ctx context.Context) (conn connection, err error) {
	ctx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(connectTimeout, cancel)
	conn, err = l.openFrames(ctx)
	if errors.Is(err, errNoFrames) && ctx.Err() == nil {
		conn, err = l.openStream(ctx, cancel)
	}
	if !late.Stop() {
		err = errNoHello
	}
	if err != nil {
		cancel()
		return nil, err
	}
	return conn, nil
}

// errNoFrames means that a node, or a proxy in front of it, understands only HTTP.
var errNoFrames = errors.New("the node does not understand frames")

// framed is a connection that carries frames.
type framed struct {
	*frame.Conn
	link *link
}

// openFrames opens a connection that carries frames over TCP or TLS, without gRPC.
func (l *link) openFrames(ctx context.Context) (connection, error) {
	if err := l.client.cfg.checkPath(l.node.addr); err != nil {
		return nil, err
	}
	raw, err := dialerOf(&l.client.cfg)(ctx, l.node.addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	conn, hello, err := handshake(ctx, raw, l.node.addr, l.client.cfg.TLS)
	if stop() && err == nil {
		if err = l.accept(hello); err == nil {
			err = authorize(conn, l.client.cfg.credentials().Authorization())
		}
		if err == nil {
			l.readClock(time.Now(), hello.Clock)
			return &framed{Conn: conn, link: l}, nil
		}
	}
	_ = raw.Close()
	if err == nil {
		err = ctx.Err()
	}
	return nil, err
}

// authorize tells a node who the client is. It does nothing if the client does not say it.
func authorize(conn *frame.Conn, who string) error {
	if who == "" {
		return nil
	}
	message := &dynamov1.Requests{Authorization: who}
	if _, err := message.MarshalToSizedBufferVT(conn.Alloc(message.SizeVT())); err != nil {
		return err
	}
	return conn.Send()
}

// handshake starts a connection of frames. It returns the node's first message, which has its cluster and its
// datacentre.
func handshake(ctx context.Context, raw net.Conn, addr string, secure *tls.Config) (*frame.Conn, *dynamov1.TopologyReply, error) {
	conn, first, err := startFrames(ctx, raw, addr, secure)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errNoFrames, err)
	}
	hello := new(dynamov1.TopologyReply)
	return conn, hello, hello.UnmarshalVT(first)
}

// startFrames sends the client's preface, encrypted if secure is not nil, and returns the node's
// first message.
func startFrames(ctx context.Context, raw net.Conn, addr string, secure *tls.Config) (*frame.Conn, []byte, error) {
	if secure != nil {
		secure = secure.Clone()
		secure.NextProtos = nil
		if secure.ServerName == "" {
			secure.ServerName, _, _ = net.SplitHostPort(addr)
		}
		encrypted := tls.Client(raw, secure)
		if err := encrypted.HandshakeContext(ctx); err != nil {
			return nil, nil, err
		}
		raw = encrypted
	}
	conn := frame.NewConn(raw, maxReplyBytes)
	if _, err := io.WriteString(raw, frame.ClientPreface); err != nil {
		return nil, nil, err
	}
	first, err := conn.Next()
	return conn, first, err
}

// Next returns the next message of replies. If the node is silent for pingAfter, Next pings
// it.
func (f *framed) Next() ([]byte, error) {
	b, err := f.NextWithin(time.Now(), pingAfter, pingAfter/2)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return b, err
	}
	if err := f.SetDeadline(time.Now().Add(pingTimeout)); err != nil { // this also ends writes that are blocked
		return nil, err
	}
	f.link.ping()
	b, err = f.Conn.Next()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, errNoPong
	}
	if err == nil {
		err = f.SetWriteDeadline(time.Time{})
	}
	return b, err
}

// openStream opens a gRPC stream to a node that does not understand frames. Closing the
// connection calls end.
func (l *link) openStream(ctx context.Context, end func()) (connection, error) {
	conn, err := l.client.connect(l.node.addr)
	if err != nil {
		return nil, err
	}
	kv := dynamov1.NewKVClient(conn)
	hello, err := greet(ctx, kv)
	if err == nil {
		err = l.accept(hello)
	}
	if err == nil {
		stream, failed := kv.Stream(metadata.AppendToOutgoingContext(ctx, frame.MaxMessageKey, strconv.Itoa(maxReplyBytes)))
		if err = failed; err == nil {
			return frame.NewStreamed(stream, func() {
				end()
				_ = conn.Close()
			}), nil
		}
	}
	return nil, errors.Join(err, conn.Close())
}
