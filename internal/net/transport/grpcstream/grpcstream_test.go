package grpcstream

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

// sink records the envelopes of a transport.
type sink struct{ delivered, failed chan *core.Envelope }

func newSink() *sink {
	return &sink{make(chan *core.Envelope, 2*transport.MaxEnvelopes), make(chan *core.Envelope, 2*transport.MaxEnvelopes)}
}

func (s *sink) Deliver(e *core.Envelope)    { s.delivered <- e }
func (*sink) Process()                      {}
func (s *sink) SendFailed(e *core.Envelope) { s.failed <- e }

type testNode struct {
	*transporttest.Served
	*sink
}

// mono is a clock that stands still.
func mono() time.Duration { return 0 }

// start returns a node that listens. It is closed at the end of the test.
func start(t *testing.T) *testNode {
	t.Helper()
	return startWith(t, streams(), transporttest.Listen(t, ""), nil)
}

func startWith(t *testing.T, p transporttest.Protocol, ln net.Listener, dial func(context.Context, string) (net.Conn, error)) *testNode {
	t.Helper()
	s := newSink()
	return &testNode{p.Start(t, ln, transport.Options{Handler: s, Mono: mono, Dial: dial}), s}
}

func (n *testNode) request(req uint64) *core.Envelope {
	return &core.Envelope{
		From: "n1", To: "n2", Req: core.ReqID(req), Deadline: id.MaxMessageAge,
		Msg: &core.Read{Key: kvstore.NewKey("k")},
	}
}

func (n *testNode) send(t *testing.T, addr string, req uint64) {
	t.Helper()
	if !n.Send(addr, n.request(req)) {
		t.Fatalf("envelope %d is not accepted", req)
	}
}

func receive[T any](t *testing.T, what string, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(30 * time.Second):
		t.Fatalf("%s: nothing after 30 seconds", what)
		panic("unreachable")
	}
}

// Addresses come from gossip. No address makes a node connect in another way than by TCP.
func TestOddAddresses(t *testing.T) {
	a := start(t)
	var config net.ListenConfig
	socket := filepath.Join(t.TempDir(), "s")
	ln, err := config.Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	accepted := make(chan net.Conn, 10)
	go func() {
		defer close(accepted)
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			accepted <- conn
		}
	}()
	for i, addr := range []string{"", ":", "x", "%", "%zz:1", "a b:1", "127.0.0.1:99999", "[::1", "unix:" + socket, "unix://" + socket, "dns:///x"} {
		a.send(t, addr, uint64(i))
		if e := receive(t, addr, a.failed); e.Req != core.ReqID(i) {
			t.Errorf("%q: request %d comes back, want %d", addr, e.Req, i)
		}
	}
	if err := ln.Close(); err != nil {
		t.Error(err)
	}
	for conn := range accepted {
		t.Error("the node has connected to a Unix socket")
		_ = conn.Close()
	}
}

// soon returns the next value if it arrives within a short time, or else nil.
func soon(c <-chan *core.Envelope) *core.Envelope {
	select {
	case e := <-c:
		return e
	case <-time.After(20 * time.Millisecond):
		return nil
	}
}

// oddPeer is a server that violates the protocol.
type oddPeer struct {
	peerpb.UnimplementedPeerServer
	says [][]byte
}

func (o *oddPeer) Stream(stream grpc.BidiStreamingServer[peerpb.Batch, peerpb.Batch]) error {
	for _, b := range o.says {
		if err := stream.SendMsg(frame.Of(b)); err != nil {
			return err
		}
	}
	<-stream.Context().Done()
	return nil
}

// A peer whose first message is not a hello gets no messages.
func TestOddPeers(t *testing.T) {
	hello := wire.EncodeHello("n2")
	for name, c := range map[string]struct {
		says [][]byte
		sent bool // something may be sent before the fault is detected
	}{
		"garbage":         {says: [][]byte{[]byte("hello")}},
		"no name":         {says: [][]byte{nil}},
		"a huge hello":    {says: [][]byte{make([]byte, maxHelloBytes+1)}},
		"two hellos":      {says: [][]byte{hello, hello}, sent: true},
		"no such service": {},
	} {
		t.Run(name, func(t *testing.T) {
			server := grpc.NewServer(grpc.ForceServerCodecV2(frame.Codec{}))
			defer server.Stop()
			if c.says != nil {
				peerpb.RegisterPeerServer(server, &oddPeer{says: c.says})
			}
			ln := transporttest.Listen(t, "")
			served := make(chan error, 1)
			go func() { served <- server.Serve(ln) }()
			a := start(t)
			for req := uint64(1); a.Stats().Failed == 0; req++ {
				a.send(t, ln.Addr().String(), req)
				soon(a.failed)
			}
			if !c.sent && a.Stats().Sent.Envelopes > 0 {
				t.Error("envelopes were sent to it")
			}
			server.Stop()
			if err := receive(t, "the server", served); err != nil {
				t.Error(err)
			}
		})
	}
}

// olderPeer is a node of release 0.9.
type olderPeer struct {
	peerpb.UnimplementedPeerServer
	got chan *peerpb.Batch
}

func (r *olderPeer) Stream(stream grpc.BidiStreamingServer[peerpb.Batch, peerpb.Batch]) error {
	if err := stream.Send(&peerpb.Batch{From: "n2", Format: uint32(core.FormatOldest - 1)}); err != nil {
		return err
	}
	for {
		b, err := stream.Recv()
		if err != nil {
			return nil //nolint:nilerr // the test has ended
		}
		r.got <- b
	}
}

func TestOlderReleaseGetsNoMessages(t *testing.T) {
	server := grpc.NewServer()
	defer server.Stop()
	peer := &olderPeer{got: make(chan *peerpb.Batch, 10)}
	peerpb.RegisterPeerServer(server, peer)
	ln := transporttest.Listen(t, "")
	go func() { _ = server.Serve(ln) }()

	reported := make(chan core.Format, 10)
	a := &testNode{sink: newSink()}
	a.Served = streams().Start(t, transporttest.Listen(t, ""), transport.Options{
		Handler: a.sink, Mono: mono, OlderRelease: func(_ string, f core.Format) { reported <- f },
	})
	a.send(t, ln.Addr().String(), 1)
	receive(t, "the unsent request", a.failed)
	if got := receive(t, "the report", reported); got != core.FormatOldest-1 {
		t.Errorf("format %d is reported; want %d", got, core.FormatOldest-1)
	}
	if len(peer.got) > 0 {
		t.Errorf("the peer gets %v", <-peer.got)
	}
}

// The messages are standard protobuf. A client with code generated from peer.proto can send
// them.
func TestPlainProtobufClient(t *testing.T) {
	b := start(t)
	conn, err := grpc.NewClient(b.Addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	stream, err := peerpb.NewPeerClient(conn).Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	hello, err := stream.Recv()
	if err != nil || hello.From != "n1" {
		t.Fatalf("the hello is %v: %v", hello, err)
	}
	read := &peerpb.Envelope{
		Req: 9, Remaining: 1000, Message: &peerpb.Envelope_Read{Read: &peerpb.Read{Key: []byte("k")}},
	}
	if err := stream.Send(&peerpb.Batch{From: "x", Envelopes: []*peerpb.Envelope{read}}); err != nil {
		t.Fatal(err)
	}
	if e := receive(t, "the read", b.delivered); e.From != "x" || e.Req != 9 {
		t.Errorf("the envelope %+v arrives", e)
	}
	if err := stream.Send(&peerpb.Batch{From: "x", Envelopes: []*peerpb.Envelope{{}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a malformed message is answered with %v", err)
	}
}

// The dialer and the listener encrypt the connections. gRPC passes the TLS state on.
func TestTLS(t *testing.T) {
	config := tlstest.Config(t)
	config.NextProtos = []string{"h2"}
	a := startWith(t, streams(), transporttest.Listen(t, ""), func(ctx context.Context, addr string) (net.Conn, error) {
		c := config.Clone()
		c.ServerName = "127.0.0.1"
		d := tls.Dialer{Config: c}
		return d.DialContext(ctx, "tcp", addr)
	})
	split := mux.New(mux.WithTLS(transporttest.Listen(t, ""), config, mux.PlainForNobody), mux.LimitsFor(0, 0), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = split.Close() })
	ln := split.HTTP2()
	states := make(chan *tls.ConnectionState, 1)
	b := startWith(t, streams(func(r grpc.ServiceRegistrar) { dynamov1.RegisterKVServer(r, &kvServer{states: states}) }), ln, nil)
	a.send(t, ln.Addr().String(), 1)
	receive(t, "over TLS", b.delivered)

	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := dynamov1.NewKVClient(conn).Get(t.Context(), &dynamov1.GetRequest{}); status.Code(err) != codes.Unimplemented {
		t.Errorf("a call over TLS: %v", err)
	}
	if s := receive(t, "the state", states); s == nil || len(s.PeerCertificates) != 1 {
		t.Errorf("the state is %+v", s)
	}
}

// kvServer records the TLS states of its calls.
type kvServer struct {
	dynamov1.UnimplementedKVServer
	states chan *tls.ConnectionState
}

func (s *kvServer) Get(ctx context.Context, q *dynamov1.GetRequest) (*dynamov1.GetReply, error) {
	s.states <- certs.State(ctx)
	return s.UnimplementedKVServer.Get(ctx, q)
}
