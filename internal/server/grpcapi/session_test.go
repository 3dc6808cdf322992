package grpcapi

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// idle returns a session that neither receives nor sends.
func idle() *session {
	return unsent(New(Options{Limits: testLimits, Logger: slog.New(slog.DiscardHandler)}))
}

// unsent returns a session that does not send replies. The test calls its Next.
func unsent(s *Service) *session {
	t := s.newSession(context.Background(), usualMessage, new(nowhere), nil)
	t.sender.End()
	return t
}

// processor is a Backend that counts the calls of Process.
type processor struct {
	Backend
	calls int
}

func (p *processor) Process() { p.calls++ }

// TestAdmit checks that a session runs at most maxRunning requests, and that admit returns
// when the stream ends. Before it waits, it has the queued requests processed.
func TestAdmit(t *testing.T) {
	s, backend := idle(), new(processor)
	s.service.Backend = backend
	for range maxRunning {
		if !s.admit(t.Context()) {
			t.Fatal("admit refuses a request below the limit")
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if s.admit(ended) {
		t.Errorf("%d requests are running; want at most %d", s.running, maxRunning)
	}
	if backend.calls != 1 {
		t.Errorf("Process was called %d times, want once", backend.calls)
	}
	s.release(make([]*call, 0), 1)
	if !s.admit(t.Context()) || s.running != maxRunning {
		t.Errorf("%d requests are running after one was answered", s.running)
	}
}

// TestEndedStreamsFreeMemory checks that the memory of calls is released whether they
// complete before or after the end of their stream.
func TestEndedStreamsFreeMemory(t *testing.T) {
	s := idle()
	const size = 1000
	var calls [2]call
	for i := range calls {
		calls[i].session = s
		if !calls[i].reserve(size) {
			t.Fatal("no memory")
		}
	}
	s.finish(&calls[0])
	if held := s.service.memory.Held(); held != 2*size {
		t.Fatalf("%d bytes are held", held)
	}
	s.close()
	if held := s.service.memory.Held(); held != size || s.held.Load() != size {
		t.Errorf("after the end of the stream %d bytes are held, %d by the stream; want %d", held, s.held.Load(), size)
	}
	s.finish(&calls[1])
	if held := s.service.memory.Held(); held != 0 || s.held.Load() != 0 {
		t.Errorf("after the last call %d bytes are held, %d by the stream", held, s.held.Load())
	}
}

// TestMalformedMessagesDoNotWait checks that a malformed message ends the stream at once,
// without waiting for running requests.
func TestMalformedMessagesDoNotWait(t *testing.T) {
	f := &fake{result: found(dotted("v")), holds: true}
	kv, s := start(t, f)
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	batch := &dynamov1.Requests{Requests: []*dynamov1.Request{put(1, "v")}}
	if err := stream.Send(batch); err != nil {
		t.Fatal(err)
	}
	for range maxRequests {
		batch.Requests = append(batch.Requests, get(2, "k"))
	}
	if err := stream.Send(batch); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("the stream ends with %v", err)
	}
	f.release()
	wantFree(t, s)
}

// TestCallTimeout checks the timeout of a unary call: its deadline minus a margin, at most
// rules.MaxTimeout, or the default of the node.
func TestCallTimeout(t *testing.T) {
	s := idle().service
	small, large := &clientop.Request{Value: []byte("v")}, &clientop.Request{Value: make([]byte, 3<<20)}
	if got := s.callTimeout(t.Context(), small); got != testLimits.Timeout {
		t.Errorf("without a deadline the timeout is %v", got)
	}
	if got := s.callTimeout(t.Context(), large); got != testLimits.Timeout+3*time.Second {
		t.Errorf("without a deadline the timeout of a write of 3 MiB is %v", got)
	}
	for _, test := range []struct{ left, most time.Duration }{
		{time.Hour, rules.MaxTimeout},
		{10 * time.Second, 10*time.Second - maxMargin},
		{10 * time.Millisecond, 9 * time.Millisecond},
		{-time.Second, 0},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), test.left)
		if got := s.callTimeout(ctx, small); got > test.most {
			t.Errorf("with %v left the timeout is %v; want at most %v", test.left, got, test.most)
		}
		cancel()
	}
}
