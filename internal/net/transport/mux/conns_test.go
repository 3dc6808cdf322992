package mux

import (
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/openfiles"
)

// If the limit of open files is low, the storage gets most of them. If it is high, clients
// do.
func TestLimitsFor(t *testing.T) {
	for files, want := range map[int]Limits{
		256:     {Clients: 52, Peers: 16, Silent: 12},
		1024:    {Clients: 208, Peers: 64, Silent: 48},
		65536:   {Clients: 56192, Peers: 2048, Silent: 1024},
		1 << 20: {Clients: 100_000, Peers: 2048, Silent: 1024},
		0:       {Clients: 100_000, Peers: 2048, Silent: 1024},
	} {
		if got := LimitsFor(files, 0); got != want {
			t.Errorf("%d files: %+v, want %+v", files, got, want)
		}
	}
	for clients, want := range map[int]int{10: 10, 1000: 208} {
		if got := LimitsFor(1024, clients).Clients; got != want {
			t.Errorf("with a limit of %d clients the result is %d, want %d", clients, got, want)
		}
	}
	for files := 16; files <= 1<<20; files += 1 + files/7 {
		l := LimitsFor(files, 0)
		if used := l.Clients + 2*l.Peers + l.Silent; used > files-openfiles.Reserved(files) || l.Clients < 1 || l.Peers < 1 {
			t.Errorf("%d files: %+v", files, l)
		}
	}
}

// connect opens a connection with a protocol and returns both ends. The server's end is nil
// if it was refused.
func connect(t *testing.T, p *pipes, from <-chan net.Conn, listenerFor string) (client, server net.Conn) {
	t.Helper()
	client = p.dial(t)
	go func() { _, _ = io.WriteString(client, listenerFor) }()
	synctest.Wait()
	select {
	case server = <-from:
	default:
	}
	return client, server
}

// A new client replaces the connection that has been idle for longest. If none is idle, the
// new one is refused.
func TestIdleClientsAreReplaced(t *testing.T) {
	withLimits(t, Limits{Clients: 3, Peers: 1, Silent: 10}, func(t *testing.T, p *pipes, m *Mux) {
		conns := accepted(m.HTTP1())
		var clients, servers []net.Conn
		for range 3 {
			c, s := connect(t, p, conns, "GET / HTTP/1.1")
			clients, servers = append(clients, c), append(servers, s)
		}
		if c, s := connect(t, p, conns, "GET /"); s != nil || !ended(c) {
			t.Error("a client is accepted, but all others have requests")
		}
		for _, i := range []int{1, 0, 2} {
			m.ConnState(servers[i], http.StateIdle)
		}
		m.ConnState(servers[1], http.StateActive) // it has another request
		if _, s := connect(t, p, conns, "GET /"); s == nil {
			t.Error("a client is refused, but others are idle")
		}
		if gone := []bool{ended(clients[0]), ended(clients[1]), ended(clients[2])}; !slices.Equal(gone, []bool{true, false, false}) {
			t.Errorf("%v are closed, want the first, which was idle for longest", gone)
		}
		if got, want := m.Connections(), (Connections{Open: 3, Limit: 3, Closed: 2, LastPlain: time.Now()}); got != want {
			t.Errorf("connections %+v, want %+v", got, want)
		}
		_ = servers[1].Close()
		_ = servers[1].Close()
		if got := m.Connections().Open; got != 2 {
			t.Errorf("%d are open after one was closed, want 2", got)
		}
	})
}

// Clients cannot displace other nodes, whatever protocol they use.
func TestClientsDoNotDisplacePeers(t *testing.T) {
	withLimits(t, Limits{Clients: 1, Peers: 2, Silent: 10}, func(t *testing.T, p *pipes, m *Mux) {
		http1, http2 := accepted(m.HTTP1()), accepted(m.HTTP2())
		if _, s := connect(t, p, http1, "GET /"); s == nil {
			t.Fatal("a client is refused")
		}
		if _, s := connect(t, p, http1, "GET /rpc/hello HTTP/1.1"); s == nil {
			t.Error("a node that speaks HTTP/1.1 is refused")
		}
		if _, s := connect(t, p, http2, preface); s == nil {
			t.Error("a node that speaks HTTP/2 is refused")
		}
	})
}

// A connection with HTTP/2 counts as that of a client after its first request.
func TestClientsOfHTTP2(t *testing.T) {
	withLimits(t, Limits{Clients: 1, Peers: 2, Silent: 10}, func(t *testing.T, p *pipes, m *Mux) {
		conns := accepted(m.HTTP2())
		first, s1 := connect(t, p, conns, preface)
		second, s2 := connect(t, p, conns, preface)
		m.BeginRequest(s1.RemoteAddr())
		m.BeginRequest(s1.RemoteAddr())
		m.EndRequest(s1.RemoteAddr())
		m.BeginRequest(s2.RemoteAddr())
		if ended(first) || !ended(second) {
			t.Error("a client with a request is replaced")
		}
		m.EndRequest(s2.RemoteAddr()) // this connection was closed
		m.EndRequest(s1.RemoteAddr())
		third, s3 := connect(t, p, conns, preface)
		m.BeginRequest(s3.RemoteAddr())
		if !ended(first) || ended(third) {
			t.Error("an idle client is not replaced")
		}
		if got, want := m.Connections(), (Connections{Open: 1, Limit: 1, Closed: 2, LastPlain: time.Now()}); got != want {
			t.Errorf("connections %+v, want %+v", got, want)
		}
	})
}

// A connection with HTTP/2 but without traffic is replaced by that of a node, because nodes
// send messages all the time.
func TestSilentConnectionsAreReplacedByPeers(t *testing.T) {
	withLimits(t, Limits{Clients: 1, Peers: 2, Silent: 10}, func(t *testing.T, p *pipes, m *Mux) {
		conns := accepted(m.HTTP2())
		node, s1 := connect(t, p, conns, preface)
		quiet, _ := connect(t, p, conns, preface)
		go func() { _, _ = io.WriteString(node, "news") }()
		if _, err := io.ReadFull(s1, make([]byte, len(preface)+len("news"))); err != nil {
			t.Fatal(err)
		}
		if _, s := connect(t, p, conns, preface); s == nil {
			t.Error("a node is refused, but another connection is silent")
		}
		if ended(node) || !ended(quiet) {
			t.Error("the connection of a node is replaced instead of the silent one")
		}
	})
}

// NoClients closes its channel when the last client has disconnected, and not earlier.
func TestNoClients(t *testing.T) {
	withLimits(t, Limits{Clients: 2, Peers: 2, Silent: 2}, func(t *testing.T, p *pipes, m *Mux) {
		isOver := func(c <-chan struct{}) bool {
			synctest.Wait()
			select {
			case <-c:
				return true
			default:
				return false
			}
		}
		conns := accepted(m.HTTP1())
		_, _ = connect(t, p, conns, "GET /rpc/hello HTTP/1.1")
		if !isOver(m.NoClients()) {
			t.Error("a node counts as a client")
		}
		client := p.dial(t)
		synctest.Wait()
		done := m.NoClients()
		if isOver(done) {
			t.Error("a connection that has said nothing yet does not count")
		}
		go func() { _, _ = io.WriteString(client, "GET /") }()
		server := <-conns
		if isOver(done) {
			t.Error("a client does not count")
		}
		_ = server.Close()
		if !isOver(done) {
			t.Error("the channel is open after the last client has disconnected")
		}
		silent := p.dial(t)
		synctest.Wait()
		done = m.NoClients()
		_ = silent.Close()
		if !isOver(done) {
			t.Error("the channel is open after a silent connection has ended")
		}
		time.Sleep(time.Second)
	})
}
