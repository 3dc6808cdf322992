package grpcapi

import (
	"context"
	"net"
	"sync"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// gRPC queues one message of any size for each stream, and keeps it even after the call has ended. A large message
// therefore counts until gRPC has sent it.

// encodable is a reply with generated vtprotobuf code.
type encodable interface {
	SizeVT() int
	MarshalToSizedBufferVT(b []byte) (int, error)
}

// limitReply returns the reply of a unary call in a form that counts until it is sent. It refuses a large reply to a read
// if there is no memory.
func (s *Service) limitReply(ctx context.Context, request, reply any) (any, error) {
	m, ok := reply.(encodable)
	if !ok {
		return reply, nil
	}
	size := int64(m.SizeVT())
	conn := connOf(ctx)
	if size <= rules.SmallBytes || conn == nil {
		return reply, nil
	}
	held := min(size, maxHeld)
	release := func() { s.memory.Release(held) }
	isShort := func() bool { return s.memory.IsShort(held) }
	switch op := opOf(ctx, request); {
	case hasWait(request):
		release, isShort = s.Watches.ReserveCopy(ctx, size), s.Watches.IsShort
	case op.IsWrite():
		s.memory.Add(held) // the write was executed, so it is too late to refuse it
	case !s.memory.Reserve(0, held):
		return nil, s.turnAway(ctx, op, failed(op, overloaded()))
	}
	out := new(frame.Message)
	if _, err := m.MarshalToSizedBufferVT(out.Alloc(int(size))); err != nil {
		release()
		return nil, err
	}
	return s.holdUntilSent(conn, out, release, isShort), nil
}

// hasWait reports whether the request of a unary call is a get that waits.
func hasWait(request any) bool {
	if row, ok := request.(*dynamov1.RowRequest); ok {
		request = row.GetGet()
	}
	get, ok := request.(interface{ GetWait() *dynamov1.Wait })
	return ok && get.GetWait() != nil
}

// SendMsg implements frame.Stream.
func (l *limitedStream) SendMsg(m any) error {
	out, ok := m.(*frame.Message)
	if !ok || len(out.Bytes()) <= rules.SmallBytes || l.conn == nil {
		return l.ServerStream.SendMsg(m)
	}
	memory := l.service.memory
	held := min(int64(len(out.Bytes())), maxHeld)
	memory.Add(held) // the calls have reserved as much, but release it when SendMsg returns
	release := func() { memory.Release(held) }
	isShort := func() bool { return memory.IsShort(held) }
	return l.ServerStream.SendMsg(l.service.holdUntilSent(l.conn, out, release, isShort))
}

// holdUntilSent returns a message to send in place of m. It calls release once, when gRPC has sent the message or the connection
// has ended. It closes the connection if the client does not read, and isShort reports that others need the memory.
func (s *Service) holdUntilSent(conn net.Conn, m *frame.Message, release func(), isShort func() bool) *frame.Message {
	size := int64(len(m.Bytes()))
	release = sync.OnceFunc(release)
	var sending *watchdog.Watchdog
	sending = watchdog.New(rules.StallInterval, func(step watchdog.Step, lasted time.Duration) {
		switch {
		case isClosed(conn): // gRPC drops the messages of such a connection without freeing them
			sending.End(step)
			release()
		case lasted >= rules.MaxStall && isShort() && sending.End(step):
			rules.CloseStalled(conn, size, s.Logger)
			release()
		}
	})
	step := sending.Begin()
	return m.OnFree(func() {
		sending.End(step)
		release()
	})
}

// isClosed reports whether gRPC has closed a connection. The probe has no effect, because gRPC uses no deadlines after its handshake.
func isClosed(conn net.Conn) bool { return conn.SetReadDeadline(time.Time{}) != nil }
