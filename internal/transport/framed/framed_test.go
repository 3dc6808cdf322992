package framed

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
	"github.com/dynamo-kv/dynamo/internal/transport/outbox"
	"github.com/dynamo-kv/dynamo/internal/transport/pause"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
)

// sink records the envelopes of a transport.
type sink struct{ delivered, failed chan *core.Envelope }

func (s sink) Deliver(e *core.Envelope)    { s.delivered <- e }
func (sink) Process()                      {}
func (s sink) SendFailed(e *core.Envelope) { s.failed <- e }

// testNode is a node of a network in memory, with virtual time.
type testNode struct {
	*Transport
	sink
	began time.Time
	dials atomic.Int32
}

func start(t *testing.T, n *memconn.Network, host string, older func(*outbox.Peer) outbox.Sender) *testNode {
	t.Helper()
	return startWith(t, n, host, Options{Older: older})
}

// startIn starts a node that is in another datacentre than some of its peers.
func startIn(t *testing.T, n *memconn.Network, host string, isRemote func(string) bool) *testNode {
	t.Helper()
	return startWith(t, n, host, Options{IsRemote: isRemote})
}

func startWith(t *testing.T, n *memconn.Network, host string, o Options) *testNode {
	t.Helper()
	a := &testNode{sink: sink{make(chan *core.Envelope, 100), make(chan *core.Envelope, 100)}, began: time.Now()}
	dial := n.Dialer(host)
	o.Self, o.Handler, o.Mono = id.Node(host), a.sink, a.mono
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		a.dials.Add(1)
		return dial(ctx, addr)
	}
	var err error
	if a.Transport, err = New(o); err != nil {
		t.Fatal(err)
	}
	ln, err := n.Listen(host + ":1")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- a.Serve(ln) }()
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return a
}

func (a *testNode) mono() time.Duration { return time.Since(a.began) }

// ask sends a request to node b.
func (a *testNode) ask(t *testing.T, req uint64) {
	t.Helper()
	if !a.Send("b:1", &core.Envelope{
		From: a.self, To: "other", Req: core.ReqID(req), Deadline: a.mono() + id.MaxMessageAge, Msg: &core.Read{Key: core.NewKey("k")},
	}) {
		t.Fatalf("request %d is refused", req)
	}
}

// An idle connection stays open. A connection without answers is closed before a message in
// it is too old.
func TestPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		a, b := start(t, n, "a", nil), start(t, n, "b", nil)
		a.ask(t, 1)
		<-b.delivered
		<-time.After(4 * time.Minute) // less than the time after which the outbox removes an idle address
		a.ask(t, 2)
		<-b.delivered
		if a.dials.Load() != 1 {
			t.Errorf("%d connections were made for one idle peer", a.dials.Load())
		}
		n.Split([]string{"a"}, []string{"b"})
		<-time.After(pause.Silence + time.Second)
		n.Heal()
		a.ask(t, 3)
		if e := <-b.delivered; e.Req != 3 || a.dials.Load() != 2 {
			t.Errorf("request %d arrives after the cut, over connection %d", e.Req, a.dials.Load())
		}
	})
}

// older is a sender for nodes that do not understand frames.
type older struct {
	sent   chan core.ReqID
	broken chan struct{}
}

func (o *older) Ready() bool                             { return true }
func (o *older) Reaches(id.Node) bool                    { return true }
func (o *older) Send(_ time.Duration, e []core.Envelope) { o.sent <- e[0].Req }
func (o *older) Format() core.Format                     { return core.FormatReleased }
func (o *older) SendPart(*wire.Part) outbox.Fate         { return outbox.Lost }
func (o *older) Answers() <-chan wire.PartAnswer         { return nil }
func (o *older) Broken() <-chan struct{}                 { return o.broken }
func (o *older) Drop()                                   {}

// A node of the first release answers the preface like a malformed HTTP request. It gets
// its messages through the other sender until it is upgraded.
func TestOlderNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		by := &older{sent: make(chan core.ReqID, 1), broken: make(chan struct{})}
		a := start(t, n, "a", func(*outbox.Peer) outbox.Sender { return by })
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
		if a.dials.Load() != 1 {
			t.Errorf("the node was asked for frames %d times", a.dials.Load())
		}
		if err := ln.Close(); err != nil {
			t.Fatal(err)
		}
		b := start(t, n, "b", nil)
		close(by.broken)
		synctest.Wait()
		a.ask(t, 2)
		if e := <-b.delivered; e.Req != 2 {
			t.Errorf("request %d arrives", e.Req)
		}
	})
}
