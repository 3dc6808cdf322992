package grpcapi

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc/peer"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// callOn returns the context of a call on a new connection.
func callOn(t *testing.T) (context.Context, net.Conn) {
	conn, _ := net.Pipe()
	return peer.NewContext(t.Context(), &peer.Peer{Addr: &stalledStream{Addr: conn.RemoteAddr(), conn: conn}}), conn
}

func largeReply() *dynamov1.GetReply {
	return &dynamov1.GetReply{Values: []*dynamov1.Value{{Data: make([]byte, 2*rules.SmallBytes)}}}
}

func TestLargeReplyCountsUntilItIsSent(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *Service, *frame.Message, net.Conn){
		"sent":   func(_ *testing.T, _ *Service, m *frame.Message, _ net.Conn) { m.Free() },
		"closed": func(_ *testing.T, _ *Service, _ *frame.Message, conn net.Conn) { _ = conn.Close() },
		"stalled": func(t *testing.T, s *Service, m *frame.Message, conn net.Conn) {
			t.Helper()
			wantStallToEnd(t, s)
			s.memory.Release(s.memory.Held())
			m.Free() // must not release the memory again
			if !isClosed(conn) {
				t.Error("the connection is still open")
			}
		},
	} {
		withPipes(t, func(t *testing.T, s *Service, _ func() framedClient) {
			ctx, conn := callOn(t)
			reply, err := s.limitReply(ctx, new(dynamov1.GetRequest), largeReply())
			if held := s.memory.Held(); err != nil || held != int64(largeReply().SizeVT()) {
				t.Fatalf("%s: the reply has %d bytes, %v", name, held, err)
			}
			end(t, s, reply.(*frame.Message), conn)
			time.Sleep(2 * rules.StallInterval)
			if held := s.memory.Held(); held != 0 {
				t.Errorf("%s: the reply still has %d bytes", name, held)
			}
		})
	}
}

func TestLargeReplyIsRefusedWithoutMemory(t *testing.T) {
	withPipes(t, func(t *testing.T, s *Service, _ func() framedClient) {
		s.memory.Add(rules.MaxHeldBytes)
		ctx, _ := callOn(t)
		_, err := s.limitReply(ctx, new(dynamov1.GetRequest), largeReply())
		if _, f := failureOf(t, err); f.Reason != dynamov1.Reason_REASON_OVERLOADED {
			t.Errorf("a get: %v", f)
		}
		s.Watches = rules.NewWatches(nil, nil, 10, nil)
		reply, err := s.limitReply(ctx, &dynamov1.GetRequest{Wait: new(dynamov1.Wait)}, largeReply())
		if err != nil {
			t.Fatalf("a get that has waited does not use the memory of waiters: %v", err)
		}
		reply.(*frame.Message).Free()
	})
}
