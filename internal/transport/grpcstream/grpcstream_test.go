package grpcstream

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/certs"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/frame"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
	"github.com/dynamo-kv/dynamo/internal/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/transport/outbox"
	"github.com/dynamo-kv/dynamo/internal/transport/socket"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// sink records the envelopes of a transport.
type sink struct{ delivered, failed chan *core.Envelope }

func newSink() *sink {
	return &sink{make(chan *core.Envelope, 2*outbox.MaxEnvelopes), make(chan *core.Envelope, 2*outbox.MaxEnvelopes)}
}

func (s *sink) Deliver(e *core.Envelope)    { s.delivered <- e }
func (*sink) Process()                      {}
func (s *sink) SendFailed(e *core.Envelope) { s.failed <- e }

// clock is a Mono that tests can advance.
type clock struct{ now atomic.Int64 }

func (c *clock) mono() time.Duration { return time.Duration(c.now.Load()) }

func (c *clock) pass(d time.Duration) { c.now.Add(int64(d)) }

type testNode struct {
	*Transport
	*sink
	*clock
	addr string
}

// start returns a node that listens. It is closed at the end of the test.
func start(t *testing.T, change func(*Options)) *testNode {
	t.Helper()
	n := newNode(t, change)
	n.addr = serve(t, n.Transport, "")
	return n
}

// newNode returns a node that does not listen.
func newNode(t *testing.T, change func(*Options)) *testNode {
	t.Helper()
	n := &testNode{sink: newSink(), clock: new(clock)}
	o := Options{Self: "n1", Handler: n.sink, Mono: n.clock.mono}
	change(&o)
	var err error
	if n.Transport, err = New(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func plain(*Options) {}

func (n *testNode) request(req uint64) *core.Envelope {
	return &core.Envelope{
		From: "n1", To: "n2", Req: core.ReqID(req), Deadline: n.clock.mono() + id.MaxMessageAge,
		Msg: &core.Read{Key: core.NewKey("k")},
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

func TestNewChecksItsOptions(t *testing.T) {
	good := Options{Self: "n1", Handler: newSink(), Mono: new(clock).mono}
	for name, breaks := range map[string]func(*Options){
		"self":    func(o *Options) { o.Self = "a~b" },
		"handler": func(o *Options) { o.Handler = nil },
		"mono":    func(o *Options) { o.Mono = nil },
	} {
		o := good
		breaks(&o)
		if _, err := New(o); err == nil {
			t.Errorf("New accepts invalid options: %s", name)
		}
	}
}

// A peer that accepts connections and does not answer, like a suspended process, fills only
// its own outbox. The requests were not sent, so they come back.
func TestSilentPeer(t *testing.T) {
	a, c := start(t, plain), start(t, plain)
	ln := transporttest.Listen(t, "")
	accepted := make(chan net.Conn, 10)
	go func() {
		defer close(accepted)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			accepted <- conn
		}
	}()
	addr := ln.Addr().String()
	for req := range uint64(outbox.MaxEnvelopes) {
		a.send(t, addr, req)
	}
	if a.Send(addr, a.request(0)) {
		t.Error("the outbox of a silent peer is not bounded")
	}
	a.send(t, c.addr, 1)
	receive(t, "the other peer", c.delivered)

	conn := receive(t, "a connection", accepted)
	if len(a.failed) > 0 {
		t.Errorf("%d requests have come back already", len(a.failed))
	}
	if err := ln.Close(); err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	for range outbox.MaxEnvelopes {
		receive(t, "what comes back", a.failed)
	}
	if s := a.Stats(); s.Sent.Envelopes != 1 || s.Failed != outbox.MaxEnvelopes {
		t.Errorf("the stats count %+v", s)
	}
}

// Addresses come from gossip. No address makes a node connect in another way than by TCP.
func TestOddAddresses(t *testing.T) {
	a := start(t, plain)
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

// A host name is resolved.
func TestHostNames(t *testing.T) {
	a, b := start(t, plain), start(t, plain)
	_, port, err := net.SplitHostPort(b.addr)
	if err != nil {
		t.Fatal(err)
	}
	a.send(t, net.JoinHostPort("localhost", port), 1)
	receive(t, "localhost", b.delivered)
}

// Close does not wait for a peer that does not answer.
func TestCloseWhileConnecting(t *testing.T) {
	a := start(t, plain)
	ln := transporttest.Listen(t, "")
	defer func() { _ = ln.Close() }()
	a.send(t, ln.Addr().String(), 1)
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	began := time.Now()
	if err := a.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took >= connectTimeout {
		t.Errorf("Close took %s", took)
	}
	if len(a.failed) != 1 {
		t.Errorf("%d requests have come back, want 1", len(a.failed))
	}
}

// After a pause of the process, a node accepts nothing from older streams, because the
// messages may be too old. Its peers connect again.
func TestSuspendedReceiver(t *testing.T) {
	a, b := start(t, plain), start(t, plain)
	a.send(t, b.addr, 1)
	receive(t, "before", b.delivered)
	b.pass(silence + 1)
	a.send(t, b.addr, 2)
	var e *core.Envelope
	for req := uint64(3); e == nil; req++ {
		a.send(t, b.addr, req)
		e = soon(b.delivered)
	}
	if e.Req == 2 {
		t.Error("an envelope from a stream that is older than the pause is delivered")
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

// After a pause of the process, a node does not use its older connections.
func TestSuspendedSender(t *testing.T) {
	dialled := make(chan net.Conn, 10)
	a, b := start(t, func(o *Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := socket.Dial(ctx, addr)
			if err == nil {
				dialled <- conn
			}
			return conn, err
		}
	}), start(t, plain)
	a.send(t, b.addr, 1)
	receive(t, "before", b.delivered)
	before := receive(t, "the first connection", dialled)
	a.pass(silence + 1)
	a.send(t, b.addr, 2)
	if e := receive(t, "after", b.delivered); e.Req != 2 {
		t.Errorf("envelope %d arrives, want 2", e.Req)
	}
	receive(t, "a second connection", dialled)
	if err := before.SetDeadline(time.Time{}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the connection that is older than the pause is still open: %v", err)
	}
}

// oddPeer is a server that violates the protocol.
type oddPeer struct {
	dynamov1.UnimplementedPeerServer
	says [][]byte
}

func (o *oddPeer) Stream(stream grpc.BidiStreamingServer[dynamov1.Batch, dynamov1.Batch]) error {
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
				dynamov1.RegisterPeerServer(server, &oddPeer{says: c.says})
			}
			ln := transporttest.Listen(t, "")
			served := make(chan error, 1)
			go func() { served <- server.Serve(ln) }()
			a := start(t, plain)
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

// releasedPeer is a node of the first release. Its hello has no format, and it does not
// understand parts.
type releasedPeer struct {
	dynamov1.UnimplementedPeerServer
	got chan *dynamov1.Batch
}

func (r *releasedPeer) Stream(stream grpc.BidiStreamingServer[dynamov1.Batch, dynamov1.Batch]) error {
	if err := stream.Send(&dynamov1.Batch{From: "n2"}); err != nil {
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

// A node that does not understand parts gets whole large messages. Requests that are too
// large for it come back at once.
func TestReleasedPeer(t *testing.T) {
	server := grpc.NewServer(grpc.MaxRecvMsgSize(id.MaxMessageBytes))
	defer server.Stop()
	peer := &releasedPeer{got: make(chan *dynamov1.Batch, 10)}
	dynamov1.RegisterPeerServer(server, peer)
	ln := transporttest.Listen(t, "")
	go func() { _ = server.Serve(ln) }()

	a := start(t, plain)
	for req, values := range []int{2, id.MaxMessageBytes / id.MaxValueBytes} {
		var set version.Siblings
		for range values {
			set, _ = set.Put(version.Clock{}, version.Actor{Node: "n1", Epoch: version.Epoch{Seq: 1}}, version.Write{Data: make([]byte, id.MaxValueBytes)})
		}
		e := a.request(uint64(req))
		e.Msg = &core.Apply{Key: core.NewKey("k"), Set: set}
		if !a.Send(ln.Addr().String(), e) {
			t.Fatalf("envelope %d is not accepted", req)
		}
	}
	if b := receive(t, "the large message", peer.got); b.Part != nil || len(b.Envelopes) != 1 || b.Envelopes[0].Req != 0 {
		t.Errorf("the peer gets a part: %v, with %d envelopes", b.Part != nil, len(b.Envelopes))
	}
	if e := receive(t, "the one that is too large", a.failed); e.Req != 1 {
		t.Errorf("envelope %d comes back; want 1", e.Req)
	}
	if len(peer.got) > 0 {
		t.Error("the peer gets more")
	}
}

// The messages are standard protobuf. A client with code generated from peer.proto can send
// them.
func TestPlainProtobufClient(t *testing.T) {
	b := start(t, plain)
	conn, err := grpc.NewClient(b.addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	stream, err := dynamov1.NewPeerClient(conn).Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	hello, err := stream.Recv()
	if err != nil || hello.From != "n1" {
		t.Fatalf("the hello is %v: %v", hello, err)
	}
	read := &dynamov1.Envelope{
		Req: 9, Remaining: 1000, Message: &dynamov1.Envelope_Read{Read: &dynamov1.Read{Key: []byte("k")}},
	}
	if err := stream.Send(&dynamov1.Batch{From: "x", Envelopes: []*dynamov1.Envelope{read}}); err != nil {
		t.Fatal(err)
	}
	if e := receive(t, "the read", b.delivered); e.From != "x" || e.Req != 9 {
		t.Errorf("the envelope %+v arrives", e)
	}
	if err := stream.Send(&dynamov1.Batch{From: "x", Envelopes: []*dynamov1.Envelope{{}}}); err != nil {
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
	a, b := start(t, func(o *Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			c := config.Clone()
			c.ServerName = "127.0.0.1"
			d := tls.Dialer{Config: c}
			return d.DialContext(ctx, "tcp", addr)
		}
	}), newNode(t, plain)
	split := mux.New(tls.NewListener(transporttest.Listen(t, ""), config), mux.LimitsFor(0, 0), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = split.Close() })
	ln := split.HTTP2()
	states := make(chan *tls.ConnectionState, 1)
	go func() {
		_ = b.Serve(ln, func(r grpc.ServiceRegistrar) { dynamov1.RegisterKVServer(r, &kvServer{states: states}) })
	}()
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
