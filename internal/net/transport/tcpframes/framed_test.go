package tcpframes

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/bubble"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

// sink records the envelopes of a transport.
type sink struct{ delivered, failed chan *core.Envelope }

func (s sink) Deliver(e *core.Envelope)    { s.delivered <- e }
func (sink) Process()                      {}
func (s sink) SendFailed(e *core.Envelope) { s.failed <- e }

// testNode is a node of a network in memory, with virtual time.
type testNode struct {
	*transporttest.Served
	sink
	began time.Time
	dials atomic.Int32
}

func start(t *testing.T, n *memconn.Network, host string, older *transport.Carrier) *testNode {
	t.Helper()
	return startWith(t, n, host, protocol(nil, older), transport.Options{})
}

// startIn starts a node that is in another datacentre than some of its peers.
func startIn(t *testing.T, n *memconn.Network, host string, distanceTo func(string) core.Distance) *testNode {
	t.Helper()
	return startWith(t, n, host, protocol(distanceTo, nil), transport.Options{})
}

func startWith(t *testing.T, n *memconn.Network, host string, p transporttest.Protocol, o transport.Options) *testNode {
	t.Helper()
	a := &testNode{sink: sink{make(chan *core.Envelope, 100), make(chan *core.Envelope, 100)}, began: time.Now()}
	dial := n.Dialer(host)
	o.Self, o.Handler, o.Mono = id.Node(host), a.sink, a.mono
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		a.dials.Add(1)
		return dial(ctx, addr)
	}
	ln, err := n.Listen(host + ":1")
	if err != nil {
		t.Fatal(err)
	}
	a.Served = p.Start(t, ln, o)
	return a
}

func (a *testNode) mono() time.Duration { return time.Since(a.began) }

// ask sends a request to node b.
func (a *testNode) ask(t *testing.T, req uint64) {
	t.Helper()
	if !a.Send("b:1", &core.Envelope{
		From: a.Self(), To: "other", Req: core.ReqID(req), Deadline: a.mono() + id.MaxMessageAge, Msg: &core.Read{Key: core.NewKey("k")},
	}) {
		t.Fatalf("request %d is refused", req)
	}
}

// An idle connection stays open. A connection without answers is closed before a message in
// it is too old.
func TestPings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := memconn.New()
		a, b := start(t, n, "a", nil), start(t, n, "b", nil)
		a.ask(t, 1)
		<-b.delivered
		time.Sleep(4 * time.Minute) // less than the time after which the transport removes an idle address
		a.ask(t, 2)
		<-b.delivered
		if a.dials.Load() != 1 {
			t.Errorf("%d connections were made for one idle peer", a.dials.Load())
		}
		n.Split([]string{"a"}, []string{"b"})
		time.Sleep(transport.Silence + time.Second)
		n.Heal()
		a.ask(t, 3)
		if e := <-b.delivered; e.Req != 3 || a.dials.Load() != 3 { // the second attempt has failed during the cut
			t.Errorf("request %d arrives after the cut, over connection %d", e.Req, a.dials.Load())
		}
	})
}

// older is a link to a node that does not understand frames.
type older struct {
	sent   chan core.ReqID
	broken chan struct{}
	end    func() // closes broken
}

func (o *older) Send(m *transport.Message) error {
	m.Begin(0)
	o.sent <- m.Envelopes[0].Req
	return nil
}

func (o *older) Receive() (wire.PartAnswer, error) {
	<-o.broken
	return wire.PartAnswer{}, io.EOF
}

func (o *older) Close() error {
	o.end()
	return nil
}

// A node of the first release answers the preface like a malformed HTTP request. It gets
// its messages through the other carrier until it is upgraded.
func TestOlderNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := memconn.New()
		by := &older{sent: make(chan core.ReqID, 1), broken: make(chan struct{})}
		by.end = sync.OnceFunc(func() { close(by.broken) })
		a := start(t, n, "a", &transport.Carrier{Handshake: func(conn net.Conn, _ string, _ certs.Nodes) (transport.Link, core.Format, error) {
			return by, core.FormatReleased, conn.Close()
		}})
		ln, err := n.Listen("b:1")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				_, _ = io.ReadFull(conn, make([]byte, len(Preface)))
				_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n")
				_ = conn.Close()
			}
		}()
		for req := range uint64(2) {
			a.ask(t, req)
			if got := <-by.sent; got != core.ReqID(req) {
				t.Errorf("request %d is sent, want %d", got, req)
			}
		}
		if a.dials.Load() != 2 {
			t.Errorf("%d connections were made; want one for each carrier", a.dials.Load())
		}
		if err := ln.Close(); err != nil {
			t.Fatal(err)
		}
		b := start(t, n, "b", nil)
		time.Sleep(time.Second) // a shorter connection would count as a failure
		by.end()
		synctest.Wait()
		a.ask(t, 2)
		if e := <-b.delivered; e.Req != 2 {
			t.Errorf("request %d arrives", e.Req)
		}
	})
}
