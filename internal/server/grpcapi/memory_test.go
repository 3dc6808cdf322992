package grpcapi

import (
	"context"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// withPipes runs a test with a service whose keys have a value of 1 KiB. The connections have no buffers.
func withPipes(t *testing.T, test func(t *testing.T, s *Service, connect func() framedClient)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		f := &fake{result: found(dotted(strings.Repeat("v", 1<<10)))}
		f.status = telemetry.ClusterStatus{Cluster: 7, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}}
		s := New(Options{Backend: f, Limits: testLimits, Logger: slog.New(slog.DiscardHandler)})
		test(t, s, func() framedClient {
			here, there := net.Pipe()
			t.Cleanup(func() { _ = here.Close() })
			go s.serveFrames(there)
			if _, err := io.WriteString(here, frame.ClientPreface); err != nil {
				t.Fatal(err)
			}
			c := framedClient{frame.NewConn(here, 1<<30), t}
			c.hello()
			return c
		})
	})
}

// A large frame waits for the memory that other large frames have. A small one does not.
func TestArrivingFramesShareMemory(t *testing.T) {
	withPipes(t, func(t *testing.T, s *Service, connect func() framedClient) {
		for range rules.MaxHeldBytes / (64 << 20) {
			if _, err := io.WriteString(connect(), "\x04\x00\x00\x00"+strings.Repeat("x", rules.SmallBytes-4)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(silentFor / 2)
		c, began := connect(), time.Now()
		c.send(put(1, "v"))
		if collect(t, c.Recv, 1); time.Since(began) > 0 {
			t.Error("a small frame has waited")
		}
		c.send(put(2, strings.Repeat("v", 2*rules.SmallBytes)))
		if got := collect(t, c.Recv, 1); got[2].GetWritten() == nil || time.Since(began) != silentFor/2 {
			t.Errorf("after %v a large frame gets %v; want it to wait for the end of the others", time.Since(began), got)
		}
		synctest.Wait()
		if !s.arriving.Reserve(0, rules.MaxHeldBytes) {
			t.Error("memory is still reserved")
		}
	})
}

// Over gRPC a large call is refused while others have the memory. This test fails if gRPC has dropped a method of rawStream.
func TestArrivingCallsShareMemory(t *testing.T) {
	kv, s := start(t, &fake{result: found(dotted("v"))})
	small, large := put(1, "v").GetPut(), put(2, strings.Repeat("v", 2*rules.SmallBytes)).GetPut()
	s.arriving.Reserve(0, rules.MaxHeldBytes)
	if _, err := kv.Put(t.Context(), small); err != nil {
		t.Errorf("a small call: %v", err)
	}
	_, err := kv.Put(t.Context(), large)
	if _, f := failureOf(t, err); f.Reason != dynamov1.Reason_REASON_OVERLOADED || f.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN {
		t.Errorf("a large call: %v", f)
	}
	s.arriving.Release(rules.MaxHeldBytes)
	for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
		if _, err := kv.Put(t.Context(), large, options...); err != nil {
			t.Errorf("a large call with free memory and the options %v: %v", options, err)
		}
	}
	if !s.arriving.Reserve(0, rules.MaxHeldBytes) {
		t.Error("memory is still reserved")
	}
}

// A count and a delete of rows have the same message. If the node refuses it unread, only the delete has an outcome.
func TestOutcomeOfUnreadDeleteOfRows(t *testing.T) {
	kv, s := start(t, &fake{})
	s.arriving.Reserve(0, rules.MaxHeldBytes)
	large := &dynamov1.CollectionRequest{Collection: []byte("c"), Cursor: make([]byte, 2*rules.SmallBytes)}
	_, err := kv.collections.Delete(t.Context(), large)
	if _, f := failureOf(t, err); f.Reason != dynamov1.Reason_REASON_OVERLOADED || f.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN {
		t.Errorf("a delete: %v", f)
	}
	_, err = kv.collections.Count(t.Context(), large)
	if _, f := failureOf(t, err); f.Reason != dynamov1.Reason_REASON_OVERLOADED || f.Outcome != dynamov1.WriteOutcome_WRITE_OUTCOME_UNSPECIFIED {
		t.Errorf("a count: %v", f)
	}
}

// A large message of a stream waits for the memory that others have.
func TestArrivingMessagesShareMemory(t *testing.T) {
	kv, s := start(t, &fake{result: found(dotted("v"))})
	stream, err := kv.Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s.arriving.Reserve(0, rules.MaxHeldBytes-1)
	if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{put(1, strings.Repeat("v", 2*rules.SmallBytes))}}); err != nil {
		t.Fatal(err)
	}
	for limit := time.Now().Add(time.Minute); s.arriving.Reserve(0, 1); runtime.Gosched() { // fails when the message waits
		if s.arriving.Release(1); time.Now().After(limit) {
			t.Fatal("the message does not wait for memory")
		}
	}
	s.arriving.Release(rules.MaxHeldBytes - 1)
	if got := collect(t, stream.Recv, 1); got[1].GetWritten() == nil {
		t.Errorf("the reply is %v", got)
	}
	wantEnd(t, stream)
	if !s.arriving.Reserve(0, rules.MaxHeldBytes) {
		t.Error("memory is still reserved")
	}
}

// rawBytes is a rawStream with some data.
type rawBytes struct{ from io.Reader }

func (rawBytes) RecvCompress() string { return "" }

func (rawBytes) WriteStatus(*status.Status) error { return nil }

func (r rawBytes) ReadMessageHeader(header []byte) error {
	_, err := io.ReadFull(r.from, header)
	return err
}

func (r rawBytes) Read(n int) (mem.BufferSlice, error) {
	b := make([]byte, n)
	return mem.BufferSlice{mem.SliceBuffer(b)}, r.ReadMessageHeader(b)
}

func TestMalformedMessagesOfGRPC(t *testing.T) {
	for data, want := range map[string]codes.Code{
		"\x00\x00\x00\x00\x00":       codes.OK,
		"\x01\x00\x00\x00\x00":       codes.Internal,          // compressed
		"\x00\x00\x00\x00\x02\n\xff": codes.Internal,          // no protobuf
		"\x00\x01\x00\x00\x00":       codes.Internal,          // only a length
		"\x00\xff\x00\x00\x00":       codes.ResourceExhausted, // too large
	} {
		err := readMessage(rawBytes{strings.NewReader(data)}, new(dynamov1.GetRequest), func(int64) error {
			t.Errorf("%q reserves memory", data)
			return nil
		})
		if status.Code(err) != want {
			t.Errorf("%q: %v; want %v", data, err, want)
		}
	}
}

// A client that reads no replies loses its connection, but only if others need the memory.
func TestStalledReaderOfFrames(t *testing.T) {
	withPipes(t, func(t *testing.T, s *Service, connect func() framedClient) {
		c := connect()
		gets := make([]*dynamov1.Request, maxRunning*3/4)
		for i := range gets {
			gets[i] = get(uint64(i), "k")
			gets[i].Timeout = 0 // so that the frame is small
		}
		c.send(gets...)
		c.send(gets...) // the session waits with some of these
		wantStallToEnd(t, s)
	})
}

// stalledStream is a stream whose client sends one get, and reads nothing until its connection is closed.
type stalledStream struct {
	grpc.BidiStreamingServer[dynamov1.Requests, dynamov1.Replies]
	net.Addr
	t     *testing.T
	conn  net.Conn
	asked bool
}

func (s *stalledStream) NetConn() net.Conn { return s.conn }

func (s *stalledStream) Context() context.Context {
	return peer.NewContext(s.t.Context(), &peer.Peer{Addr: s})
}

func (s *stalledStream) SendMsg(any) error {
	_, err := s.conn.Write([]byte{0})
	return err
}

func (s *stalledStream) RecvMsg(m any) error {
	if s.asked {
		_, err := s.conn.Read([]byte{0})
		return err
	}
	s.asked = true
	*m.(*frame.Message) = *frame.Of(encoded(s.t, &dynamov1.Requests{Requests: []*dynamov1.Request{get(1, "k")}}))
	return nil
}

func TestStalledReaderOfStream(t *testing.T) {
	withPipes(t, func(t *testing.T, s *Service, _ func() framedClient) {
		conn, _ := net.Pipe()
		go func() { _ = s.Stream(&stalledStream{Addr: conn.RemoteAddr(), t: t, conn: conn}) }()
		wantStallToEnd(t, s)
	})
}

// wantStallToEnd checks that a stalled client keeps its memory until that is short.
func wantStallToEnd(t *testing.T, s *Service) {
	t.Helper()
	time.Sleep(2 * rules.MaxStall)
	if s.memory.Held() == 0 {
		t.Error("the replies were dropped, although there is enough memory")
	}
	const others = rules.MaxHeldBytes * 3 / 4
	s.memory.Add(others)
	time.Sleep(2 * rules.StallInterval)
	if held := s.memory.Held() - others; held != 0 {
		t.Errorf("the client still has %d bytes", held)
	}
}
