package grpcapi

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// framedClient is a client's connection to a service, with frames.
type framedClient struct {
	*frame.Conn
	t *testing.T
}

// serveFramed serves a backend with a layout. It returns the service and a function that
// connects to it.
func serveFramed(t *testing.T, f *fake, guard *users.Guard) (*Service, func() framedClient) {
	t.Helper()
	l, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	f.status = telemetry.ClusterStatus{Cluster: 7, Layouts: core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}}
	s := New(Options{Backend: f, Limits: testLimits, Stopping: f.stopping, Connections: &f.uses, Users: guard, Logger: slog.New(slog.DiscardHandler)})
	var config net.ListenConfig
	ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s.ServeFrames(ln) }()
	t.Cleanup(func() {
		s.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s, func() framedClient {
		var d net.Dialer
		conn, err := d.DialContext(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(conn, frame.ClientPreface); err != nil {
			t.Fatal(err)
		}
		return framedClient{frame.NewConn(conn, 1<<30), t}
	}
}

func (c framedClient) hello() {
	c.t.Helper()
	var m dynamov1.TopologyReply
	if b, err := c.Next(); err != nil || m.UnmarshalVT(b) != nil || m.Cluster != 7 {
		c.t.Fatalf("the hello is %v, %v", &m, err)
	}
}

func (c framedClient) send(requests ...*dynamov1.Request) {
	c.t.Helper()
	m := encoded(c.t, &dynamov1.Requests{Requests: requests})
	copy(c.Alloc(len(m)), m)
	if err := c.Send(); err != nil {
		c.t.Fatal(err)
	}
}

func (c framedClient) Recv() (*dynamov1.Replies, error) {
	b, err := c.Next()
	if err != nil {
		return nil, err
	}
	m := new(dynamov1.Replies)
	return m, m.UnmarshalVT(b)
}

// Requests in frames get replies in frames. A message without requests gets a message
// without replies.
func TestFrames(t *testing.T) {
	f := &fake{result: found(dotted("a", "b"))}
	_, connect := serveFramed(t, f, nil)
	c := connect()
	c.hello()
	c.send(get(1, "k"), put(2, "v"), get(3, ""))
	got := collect(t, c.Recv, 3)
	if len(got[1].GetGot().GetValues()) != 2 || got[2].GetWritten().GetReplicas() != 2 ||
		got[3].GetFailure().GetReason() != dynamov1.Reason_REASON_INVALID_REQUEST {
		t.Errorf("the replies are %v", got)
	}
	c.send()
	if m, err := c.Recv(); err != nil || len(m.Replies) > 0 || m.Leaving {
		t.Errorf("a message without requests gets %v, %v", m, err)
	}
	if n, requests := f.uses.sum(); n != 1 || requests != -1 { // -1 because the listener has counted the preface as a request
		t.Errorf("%d connections have %d requests", n, requests)
	}
	copy(c.Alloc(3), "\xff\xff\xff")
	if err := c.Send(); err != nil {
		t.Fatal(err)
	}
	if m, err := c.Recv(); err == nil {
		t.Errorf("a malformed message gets %v", m)
	}
}

// A client that does not read its replies delays no other client, and gets all replies when
// it reads them.
func TestUnreadReplies(t *testing.T) {
	const gets, size = 40, 1 << 20 // more than the buffers of a connection hold
	f := &fake{result: found(dotted(strings.Repeat("v", size)))}
	_, connect := serveFramed(t, f, nil)
	slow, other := connect(), connect()
	slow.hello()
	other.hello()
	for n := range uint64(gets) {
		slow.send(get(n, "k"))
	}
	for f.count() < gets {
		if t.Context().Err() != nil {
			t.Fatal("the requests do not arrive")
		}
	}
	other.send(get(1, "k"))
	if got := collect(t, other.Recv, 1); got[1].GetGot() == nil {
		t.Errorf("the other client gets %.100v", got[1])
	}
	for n, r := range collect(t, slow.Recv, gets) {
		if len(r.GetGot().GetValues()) != 1 && r.GetFailure().GetReason() != dynamov1.Reason_REASON_OVERLOADED {
			t.Errorf("request %d: %.100v", n, r)
		}
	}
}

// Clients are told that the node is stopping, and new connections are closed.
func TestFramesWhileStopping(t *testing.T) {
	f := &fake{result: found(dotted("v")), stopping: make(chan struct{})}
	s, connect := serveFramed(t, f, nil)
	c, late := connect(), connect()
	c.hello()
	late.hello()
	close(f.stopping)
	s.Leave()
	for _, c := range []framedClient{c, late} {
		if m, err := c.Recv(); err != nil || !m.Leaving {
			t.Errorf("after Leave the client gets %v, %v", m, err)
		}
	}
	if _, err := connect().Next(); !errors.Is(err, io.EOF) {
		t.Errorf("a client that connects later gets %v", err)
	}
	s.Close()
	if _, err := c.Next(); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the connection is open after Close: %v", err)
	}
}
