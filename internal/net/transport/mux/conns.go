package mux

import (
	"container/list"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
)

// conns has all open connections. Clients and peers are in different groups with their own
// limits, so that clients cannot displace peers.
type conns struct {
	mu          sync.Mutex // guards the fields below and some of conn
	silent      list.List  // of net.Conn whose protocol is not known yet, oldest first
	silentLimit int
	clients     group
	peers       group
	hadClients  bool                        // there has been a client
	closed      uint64                      // connections that were closed or refused because of a limit
	noClients   chan struct{}               // closed when there are no clients; nil if nobody waits for that
	plain       int                         // open connections without TLS
	lastPlain   time.Time                   // when there was last one
	certified   map[*conn]struct{}          // open connections with an authority
	arrivals    map[*poll.Arrivals]struct{} // of all open connections, including the silent ones
}

// group is a set of connections with a common limit.
type group struct {
	limit int
	open  int
	idle  list.List // of *conn without a request, longest idle first
	// readIsUse means that a connection is in use if data has arrived. The requests of
	// peers are not counted.
	readIsUse bool
}

// longestIdle returns the connection that has been idle for longest, or nil if none is.
func (g *group) longestIdle() *conn {
	if g.idle.Len() == 0 {
		return nil
	}
	for range g.idle.Len() {
		c := g.idle.Front().Value.(*conn)
		if !g.readIsUse || !c.read.Swap(false) {
			return c
		}
		g.idle.MoveToBack(c.idle) // it was used since it became idle
	}
	return g.idle.Front().Value.(*conn)
}

// addSilent adds a connection whose protocol is not known yet. If there are too many, it
// closes the oldest one. Those of a pool may be silent for long, so they can also have the places that no client has. That
// does not hold if TLS is required: handshakes of strangers would take much memory.
func (s *conns) addSilent(c net.Conn) *list.Element {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.silentLimit
	if !needsTLS(c) {
		limit += s.clients.limit - s.clients.open
	}
	if s.silent.Len() >= limit {
		s.closed++
		_ = s.silent.Remove(s.silent.Front()).(net.Conn).Close() // its goroutine ends with an error
	}
	return s.silent.PushBack(c)
}

// addArrivals returns the Arrivals of a connection that was just accepted.
func (s *conns) addArrivals(c net.Conn) *poll.Arrivals {
	a := poll.NewArrivals(c)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals[a] = struct{}{}
	return a
}

// removeSilent removes a silent connection that has ended.
func (s *conns) removeSilent(silent *list.Element, arrivals *poll.Arrivals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.arrivals, arrivals)
	s.silent.Remove(silent) // does nothing if the connection was already removed
	s.notifyNoClients()
}

// enter moves a silent connection to a group. stays reports whether it may stay open, and
// full whether the group was full.
func (s *conns) enter(c *conn, silent *list.Element, to *group) (stays, full bool) {
	s.mu.Lock()
	s.silent.Remove(silent)
	full = to.open >= to.limit
	victim, stays := s.addToGroup(c, to)
	if to == &s.clients {
		s.hadClients = true
		s.setRequests(c, 1) // its first request is arriving
	} else {
		s.setRequests(c, 0)
	}
	s.notifyNoClients()
	s.mu.Unlock()
	if victim != nil {
		_ = victim.Close()
	}
	return stays, full
}

// addToGroup adds c to a group and reports whether there was space. If the group is full, it
// removes the connection that has been idle for longest and returns it as the victim, which
// the caller must close. The caller holds s.mu.
func (s *conns) addToGroup(c *conn, to *group) (victim *conn, ok bool) {
	if to.open >= to.limit {
		s.closed++
		if victim = to.longestIdle(); victim == nil {
			return nil, false
		}
		s.remove(victim)
	}
	c.group = to
	to.open++
	if c.plain {
		s.plain++
	}
	if c.authority != nil {
		s.certified[c] = struct{}{}
	}
	return victim, true
}

// notifyNoClients closes noClients if there are no clients. The caller holds s.mu.
func (s *conns) notifyNoClients() {
	if s.noClients != nil && s.clients.open == 0 && s.silent.Len() == 0 {
		close(s.noClients)
		s.noClients = nil
	}
}

// remove removes c from its group. The caller holds s.mu.
func (s *conns) remove(c *conn) {
	if c.group == nil {
		return
	}
	s.setRequests(c, 1) // removes it from the idle connections
	c.group.open--
	c.group = nil
	delete(s.certified, c)
	if c.plain {
		s.plain--
		s.lastPlain = time.Now()
	}
}

// removeClosed removes a closed connection from its group.
func (s *conns) removeClosed(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(c)
	delete(s.arrivals, c.arrivals)
	s.notifyNoClients()
}

// setRequests sets the number of running requests of c. The caller holds s.mu.
func (s *conns) setRequests(c *conn, requests int) {
	c.requests = requests
	switch {
	case c.group == nil:
	case requests == 0 && c.idle == nil:
		c.idle = c.group.idle.PushBack(c)
		c.read.Store(false)
	case requests > 0 && c.idle != nil:
		c.group.idle.Remove(c.idle)
		c.idle = nil
	}
}

// begin records the start of a client's request over HTTP/2. After its first request such a
// connection counts as that of a client.
func (s *conns) begin(c *conn) {
	s.mu.Lock()
	var victim *conn
	if c.group == &s.peers {
		s.hadClients = true
		s.remove(c)
		c.requests = 0
		var ok bool
		if victim, ok = s.addToGroup(c, &s.clients); !ok {
			victim = c
		}
	}
	s.setRequests(c, c.requests+1)
	s.mu.Unlock()
	if victim != nil {
		_ = victim.Close()
	}
}

// closeIdleClient closes the client's connection that has been idle for longest.
func (s *conns) closeIdleClient() {
	s.mu.Lock()
	longest := s.clients.longestIdle()
	if longest != nil {
		s.closed++
		s.remove(longest)
	}
	s.mu.Unlock()
	if longest != nil {
		_ = longest.Close()
	}
}

// conn is a connection whose first bytes were read to detect the protocol.
type conn struct {
	net.Conn
	head    []byte      // bytes that Read must return first; only one goroutine reads
	of      *conns      // all connections of the Mux
	read    atomic.Bool // data has arrived since it became idle
	plain   bool        // it has no TLS
	release func()      // ends its use of a client certificate
	onClose atomic.Pointer[func()]

	secure   *frame.TLSReader // reads in place of Conn, unless it is nil
	arrivals *poll.Arrivals

	authority *x509.Certificate // of the other side's certificate; nil if it has shown none

	// of.mu guards the fields below.
	group    *group        // nil before and after it belongs to a group
	requests int           // number of running requests
	idle     *list.Element // position in group.idle; nil if it is not idle
}

// Read implements net.Conn. It first returns the bytes in head.
func (c *conn) Read(b []byte) (int, error) {
	if len(c.head) == 0 {
		n, err := c.readConn(b)
		if n > 0 && !c.read.Load() {
			c.read.Store(true)
		}
		return n, err
	}
	n := copy(b, c.head)
	c.head = c.head[n:]
	return n, nil
}

func (c *conn) readConn(b []byte) (int, error) {
	if c.secure != nil {
		return c.secure.Read(b)
	}
	return c.Conn.Read(b)
}

// HasEndedTLS reports whether the other side has ended its TLS session, even if unread data precedes the end.
func (c *conn) HasEndedTLS() bool { return c.secure != nil && c.secure.HasEnded() }

// Arrivals returns what says whether a request has waited in the connection during a stall.
func (c *conn) Arrivals() *poll.Arrivals { return c.arrivals }

// Buffered returns the number of bytes that Read can return without reading from the
// network.
func (c *conn) Buffered() int { return len(c.head) }

// TCP returns the TCP connection, for direct writes. It returns nil if the connection uses
// TLS.
func (c *conn) TCP() *net.TCPConn {
	tcp, _ := c.Conn.(*net.TCPConn)
	return tcp
}

// NetConn returns the connection below this one, as that of tls.Conn does.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Close closes the connection and removes it from its group.
func (c *conn) Close() error {
	c.of.removeClosed(c)
	c.release()
	err := c.Conn.Close()
	if f := c.onClose.Swap(nil); f != nil {
		(*f)()
	}
	return err
}

// OnClose makes the next Close call f, for a server that has no goroutine waiting in Read. f must not block.
func (c *conn) OnClose(f func()) { c.onClose.Store(&f) }

// RemoteAddr returns an address by which BeginRequest finds the connection.
func (c *conn) RemoteAddr() net.Addr { return remote{c.Conn.RemoteAddr(), c} }

// remote is the remote address of a connection, with a reference to it.
type remote struct {
	net.Addr
	conn *conn
}

// NetConn returns the connection. It tells the gRPC server of clients about their certificates.
func (r remote) NetConn() net.Conn { return r.conn }
