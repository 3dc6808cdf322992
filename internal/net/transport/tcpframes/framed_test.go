package tcpframes

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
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

func start(t *testing.T, n *memconn.Network, host string) *testNode {
	t.Helper()
	return startWith(t, n, host, protocol(nil), transport.Options{})
}

// startIn starts a node that is in another datacentre than some of its peers.
func startIn(t *testing.T, n *memconn.Network, host string, distanceTo func(string) core.Distance) *testNode {
	t.Helper()
	return startWith(t, n, host, protocol(distanceTo), transport.Options{})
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
		From: a.Self(), To: "other", Req: core.ReqID(req), Deadline: a.mono() + id.MaxMessageAge, Msg: &core.Read{Key: kvstore.NewKey("k")},
	}) {
		t.Fatalf("request %d is refused", req)
	}
}

// An idle connection stays open. A connection without answers is closed before a message in
// it is too old.
func TestPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		a, b := start(t, n, "a"), start(t, n, "b")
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

// answerPrefaces answers each preface at the address b:1 with a greeting. It returns a function that stops this, and returns the
// bytes that have arrived after the greetings.
func answerPrefaces(t *testing.T, n *memconn.Network, greet func(net.Conn) error) (stop func() []byte) {
	t.Helper()
	ln, err := n.Listen("b:1")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	var received bytes.Buffer
	running.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			_, err := io.ReadFull(conn, make([]byte, len(Preface)))
			if err := errors.Join(err, greet(conn)); err != nil {
				t.Error(err)
			}
			_, _ = received.ReadFrom(conn) // until the sender closes the connection
			_ = conn.Close()
		}
	})
	return func() []byte {
		_ = ln.Close()
		running.Wait()
		return received.Bytes()
	}
}

// greetAsHTTP answers like release 0.1, which takes the preface for a malformed HTTP request.
func greetAsHTTP(conn net.Conn) error {
	_, err := io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n")
	return err
}

// greetWithOlderFormat answers like release 0.9.
func greetWithOlderFormat(conn net.Conn) error {
	hello, err := (&peerpb.Batch{From: "b", Format: uint32(core.FormatOldest - 1)}).MarshalVT()
	if err != nil {
		return err
	}
	peer := frame.NewConn(conn, maxFrame)
	copy(peer.Alloc(len(hello)), hello)
	return peer.Send()
}

func TestOlderReleaseGetsNoMessagesUntilItsUpgrade(t *testing.T) {
	for want, greet := range map[core.Format]func(net.Conn) error{0: greetAsHTTP, core.FormatOldest - 1: greetWithOlderFormat} {
		synctest.Test(t, func(t *testing.T) {
			n := memconn.New()
			reported := make(chan core.Format, 10)
			a := startWith(t, n, "a", protocol(nil), transport.Options{OlderRelease: func(_ string, f core.Format) { reported <- f }})
			stop := answerPrefaces(t, n, greet)
			a.ask(t, 1)
			if e, got := <-a.failed, <-reported; e.Req != 1 || got != want {
				t.Errorf("request %d comes back, and format %d is reported; want format %d", e.Req, got, want)
			}
			if received := stop(); len(received) > 0 {
				t.Errorf("the peer with format %d gets %q", want, received)
			}

			b := start(t, n, "b")
			time.Sleep(time.Minute) // the pause after a failed attempt ends
			a.ask(t, 2)
			if e := <-b.delivered; e.Req != 2 {
				t.Errorf("request %d arrives after the upgrade", e.Req)
			}
		})
	}
}
