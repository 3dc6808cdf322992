package poll

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// link is a connection that was open before a stall.
type link struct {
	*Arrivals
	t              *testing.T
	client, server net.Conn
	stall          Stall
}

func newLink(t *testing.T) *link {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	client, dialErr := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	server, acceptErr := ln.Accept()
	if err := errors.Join(dialErr, acceptErr, ln.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return &link{Arrivals: NewArrivals(server), t: t, client: client, server: server, stall: Stall{End: 1}}
}

// send returns when n more bytes wait in the server's socket.
func (l *link) send(n int) {
	l.t.Helper()
	want := received(l.server) + int64(n)
	if _, err := l.client.Write(make([]byte, n)); err != nil {
		l.t.Fatal(err)
	}
	eventually.Reaches(l.t, "the bytes to arrive", func() int64 { return received(l.server) }, func(n int64) bool { return n == want })
}

func (l *link) read(n int) {
	l.t.Helper()
	if _, err := io.ReadFull(l.server, make([]byte, n)); err != nil {
		l.t.Fatal(err)
	}
}

func (l *link) wantNew(what string, size int, want bool) {
	l.t.Helper()
	if got := l.IsNew(l.stall, size); got != want {
		l.t.Errorf("%s counts as new: %v", what, got)
	}
}

func TestRequestsOfAnIdleConnectionAreNew(t *testing.T) {
	l := newLink(t)
	l.NoteStall(l.stall)
	l.send(40)
	l.read(40)
	l.wantNew("the first request of a pipeline", 10, true)
	l.wantNew("the second request of a pipeline", 10, true)

	l.stall.End++
	l.wantNew("a request that was read before the next stall", 10, false)
}

func TestNewDataDoesNotMakeAWaitingRequestNew(t *testing.T) {
	l := newLink(t)
	l.send(20)
	l.NoteStall(l.stall)
	l.send(20)
	l.read(40)
	l.wantNew("a request that has waited", 10, false)
	l.send(20)
	l.wantNew("a request that was read together with it", 10, false)
	l.read(20)
	l.wantNew("the next request", 10, true)
}

func TestRequestsThatFollowAFullSocketAreNotNew(t *testing.T) {
	l := newLink(t)
	l.send(2 * maxBacklog)
	l.read(2 * maxBacklog)
	l.NoteStall(l.stall)
	l.send(maxBacklog)
	l.read(maxBacklog)
	l.wantNew("a request of which only the rest is new", 3*maxBacklog, false)
	l.send(20)
	l.read(20)
	l.wantNew("a request that may have waited at the client", 10, false)
}

func TestRequestsOfANewConnectionAreNew(t *testing.T) {
	l := newLink(t)
	l.send(20)
	l.read(20)
	l.stall.Since = time.Hour
	l.wantNew("the first request", 10, true)
}
