package mux

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/poll"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
)

// peerHead is the start of an HTTP/1.1 connection from another node.
const peerHead = "GET " + httpjson.HelloPath + " "

// preface is the start of every HTTP/2 connection (RFC 9113, section 3.4).
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// redisArray is the first byte of a command of Redis. No method of HTTP has it.
const redisArray = "*"

const (
	// detectTimeout limits the time for a TLS handshake, and that from the first byte of a connection until its protocol is
	// known. It allows some round trips around the world.
	detectTimeout = 10 * time.Second

	// Accept fails while the process has no free file descriptors. The pause before the
	// next attempt doubles each time.
	firstPause = 5 * time.Millisecond
	lastPause  = time.Second

	// closedLogInterval is the shortest time between two log lines about closed or refused
	// connections, because clients decide how many of them there are.
	closedLogInterval = time.Minute
)

// Mux splits the connections of a listener by their protocol. It is safe for concurrent
// use.
type Mux struct {
	stopping     chan struct{} // closed by StopAccepting
	stopErr      error         // of closing the listeners; valid after StopAccepting
	stopOnce     sync.Once
	accepting    sync.WaitGroup // the goroutines that accept connections
	logger       *slog.Logger
	http1, http2 *listener
	frames       *listener // for connections from other nodes
	clientFrames *listener
	redis        *listener
	ports        []net.Listener // of New and Add; guarded by mu
	done         chan struct{}  // closed by Close
	closeOnce    sync.Once
	running      sync.WaitGroup
	closedLog    transport.LogLimiter // limits the log lines about closed connections
	refusedLog   transport.LogLimiter // limits those about failed TLS handshakes
	certificates certs.Clients
	conns
}

// New starts to split the connections of ln within the limits. It takes over ln.
func New(ln net.Listener, limits Limits, logger *slog.Logger) *Mux {
	m := &Mux{ports: []net.Listener{ln}, logger: logger, stopping: make(chan struct{}), done: make(chan struct{}), closedLog: transport.LogLimiter{Every: closedLogInterval}, refusedLog: transport.LogLimiter{Every: closedLogInterval}}
	m.silentLimit, m.certified = limits.Silent, map[*conn]struct{}{}
	m.arrivals = map[*poll.Arrivals]struct{}{}
	m.clients.limit, m.peers.limit, m.peers.readIsUse = limits.Clients, limits.Peers, true
	m.http1, m.http2, m.frames, m.clientFrames, m.redis = newListener(m, ln), newListener(m, ln), newListener(m, ln), newListener(m, ln), newListener(m, ln)
	m.accepting.Go(func() { m.accept(ln, nil) })
	return m
}

// Add starts to accept the connections of another listener, which have only one protocol. They count like the other
// connections of clients, and reach the listener that it returns once they have sent data. It takes over ln.
func (m *Mux) Add(ln net.Listener) net.Listener {
	only := newListener(m, ln)
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-m.stopping:
		_ = ln.Close()
		return only
	default:
	}
	m.ports = append(m.ports, ln)
	m.accepting.Go(func() { m.accept(ln, only) })
	return only
}

// HTTP1 returns the listener for connections without another known protocol. The Accept of
// each listener returns net.ErrClosed after it or the Mux was closed. Closing one listener
// closes its later connections, and does not affect the others.
func (m *Mux) HTTP1() net.Listener { return m.http1 }

// HTTP2 returns the listener for connections with HTTP/2.
func (m *Mux) HTTP2() net.Listener { return m.http2 }

// Frames returns the listener for connections from other nodes that begin with
// tcpframes.Preface.
func (m *Mux) Frames() net.Listener { return m.frames }

// ClientFrames returns the listener for connections of clients that begin with
// frame.ClientPreface.
func (m *Mux) ClientFrames() net.Listener { return m.clientFrames }

// Redis returns the listener for connections of clients that begin with a command of Redis.
func (m *Mux) Redis() net.Listener { return m.redis }

// StopAccepting closes the ports, so that the system refuses further connections. Those that were accepted still reach
// their listeners, and NoClients waits for all of them. Call it before the servers stop: a proxy can repeat a request
// elsewhere after a refused connection, but not after a dropped one. It is idempotent.
func (m *Mux) StopAccepting() {
	m.stopOnce.Do(func() {
		m.mu.Lock()
		close(m.stopping) // ends the changes of ports
		m.mu.Unlock()
		for _, ln := range m.ports {
			m.stopErr = errors.Join(m.stopErr, ln.Close())
		}
		m.accepting.Wait()
	})
}

// Close stops listening, closes the connections that no listener has accepted yet, and
// waits for all goroutines. It is idempotent.
func (m *Mux) Close() (err error) {
	m.StopAccepting()
	m.closeOnce.Do(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for e := m.silent.Front(); e != nil; e = e.Next() {
			_ = e.Value.(net.Conn).Close()
		}
		close(m.done)
		err = m.stopErr
	})
	m.running.Wait()
	return err
}

// Connections has counts for the connections of clients.
type Connections struct {
	Open   int
	Limit  int    // limit for Open
	Closed uint64 // closed or refused because of a limit, including those of peers
	// LastPlain is when a connection without TLS was last open, including those of peers. It is zero
	// if there was none.
	LastPlain time.Time
}

// Connections returns the counts.
func (m *Mux) Connections() Connections {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.plain > 0 {
		m.lastPlain = time.Now()
	}
	return Connections{Open: m.clients.open, Limit: m.clients.limit, Closed: m.closed, LastPlain: m.lastPlain}
}

// Certificates returns the certificates that clients use.
func (m *Mux) Certificates() *certs.Clients { return &m.certificates }

// CloseUntrusted closes the connections whose other side has shown a certificate of an authority that is no longer trusted.
func (m *Mux) CloseUntrusted(trusts func(authority *x509.Certificate) bool) {
	m.mu.Lock()
	certified := slices.Collect(maps.Keys(m.certified))
	m.mu.Unlock()
	for _, c := range certified {
		if !trusts(c.authority) {
			_ = c.Close()
		}
	}
}

// NoteStall passes a stall of this process to the poll.Arrivals of all connections.
func (m *Mux) NoteStall(s poll.Stall) {
	m.mu.Lock()
	all := slices.Collect(maps.Keys(m.arrivals))
	m.mu.Unlock()
	for _, a := range all {
		a.NoteStall(s)
	}
}

// HadClients reports whether a client has ever connected.
func (m *Mux) HadClients() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.hadClients
}

// NoClients returns a channel that is closed when no client is connected.
func (m *Mux) NoClients() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.noClients == nil {
		m.noClients = make(chan struct{})
	}
	done := m.noClients
	m.notifyNoClients()
	return done
}

// ConnState must be called by the http.Server of HTTP1. It tells the Mux which connections
// are idle and may be closed.
func (m *Mux) ConnState(c net.Conn, state http.ConnState) {
	if c, ok := c.(*conn); ok && (state == http.StateActive || state == http.StateIdle) {
		requests := 0
		if state == http.StateActive {
			requests = 1
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.setRequests(c, requests)
	}
}

// BeginRequest records that a client's request over HTTP/2 has started. from is the remote
// address that the connection returns.
func (m *Mux) BeginRequest(from net.Addr) {
	if r, ok := from.(remote); ok {
		m.begin(r.conn)
	}
}

// EndRequest records the end of a request that BeginRequest has recorded.
func (m *Mux) EndRequest(from net.Addr) {
	if r, ok := from.(remote); ok {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.setRequests(r.conn, r.conn.requests-1)
	}
}

// accept accepts the connections of ln until StopAccepting. If only is not nil, it gets all of them.
func (m *Mux) accept(ln net.Listener, only *listener) {
	pause := firstPause
	for {
		c, err := ln.Accept()
		switch {
		case err == nil:
			pause = firstPause
			silent := m.addSilent(c)
			m.running.Go(func() { m.route(c, silent, only) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			if oserr.Is(err, syscall.EMFILE) || oserr.Is(err, syscall.ENFILE) {
				m.closeIdleClient() // the process uses more file descriptors than LimitsFor expects
			}
			m.logger.Warn("cannot accept connection", "addr", ln.Addr().String(), "pause", pause, "error", err)
			select {
			case <-time.After(pause):
			case <-m.stopping:
				return
			}
			pause = min(2*pause, lastPause)
		}
	}
}

// route passes c to only, or to the listener for its protocol.
func (m *Mux) route(accepted net.Conn, silent *list.Element, only *listener) {
	arrivals := m.addArrivals(accepted)
	to, c, head, err := m.detect(accepted, only)
	if err == nil && needsTLS(accepted) && certs.StateOf(c) == nil {
		m.refusePlain(c, head, to)
		err = errors.New("tls: the connection does not begin with a TLS handshake")
	}
	if err != nil {
		m.removeSilent(silent, arrivals)
		_ = c.Close()
		if certs.IsRefusal(err) && m.refusedLog.Due() {
			m.logger.Warn(explainHandshake(err), "from", c.RemoteAddr().String(), "error", err)
		}
		return
	}
	state, group := certs.StateOf(c), &m.clients
	known := &conn{Conn: c, head: head, of: &m.conns, plain: state == nil, release: m.certificates.Add(state, c.RemoteAddr())}
	known.arrivals = arrivals
	if state != nil {
		known.secure = frame.NewTLSReader(c)
		arrivals.NoteHandshake()
	}
	if state != nil && len(state.VerifiedChains) > 0 {
		chain := state.VerifiedChains[0]
		known.authority = chain[len(chain)-1]
	}
	if to == m.http2 || to == m.frames || only == nil && strings.HasPrefix(string(head), peerHead) {
		group = &m.peers
	}
	stays, full := m.enter(known, silent, group)
	if full {
		m.logClosed()
	}
	if !stays || !to.deliver(known) {
		_ = known.Close()
	}
}

// logClosed logs that connections were closed because of a limit, but not too often.
func (m *Mux) logClosed() {
	if !m.closedLog.Due() {
		return
	}
	c := m.Connections()
	m.logger.Warn("idle connections closed for new ones; look for clients that leak connections, or raise max-connections and the open file limit",
		"clients", c.Open, "limit", c.Limit, "closed", c.Closed)
}

// detect reads from raw until the protocol is known. It returns the connection to use from then on, also
// with an error, and the bytes that it has read. If only is not nil, any first byte is enough. That byte may take any time,
// because clients of Redis connect in advance, and send nothing before their first command.
func (m *Mux) detect(raw net.Conn, only *listener) (to *listener, c net.Conn, head []byte, err error) {
	c, head = raw, make([]byte, 0, len(preface))
	if u, ok := raw.(*undecided); ok {
		decided, first, err := u.decide()
		if err != nil {
			return nil, c, nil, err
		}
		c, head = decided, append(head, first...)
	}
	if secure, ok := c.(*tls.Conn); ok {
		if err := withTimeout(c, func() error { return secure.HandshakeContext(context.Background()) }); err != nil {
			return nil, c, nil, err
		}
	}
	read := func() error {
		n, err := c.Read(head[len(head):cap(head)])
		if head = head[:len(head)+n]; n == 0 {
			return cmp.Or(err, io.ErrNoProgress)
		}
		return nil
	}
	if len(head) == 0 {
		if err := read(); err != nil {
			return nil, c, nil, err
		}
	}
	err = withTimeout(c, func() (err error) {
		for to == nil && err == nil {
			if to = cmp.Or(only, m.listenerFor(string(head))); to == nil {
				err = read()
			}
		}
		return err
	})
	return to, c, head, err
}

// withTimeout calls f, whose reads from c fail after detectTimeout.
func withTimeout(c net.Conn, f func() error) error {
	if err := c.SetReadDeadline(time.Now().Add(detectTimeout)); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	return c.SetReadDeadline(time.Time{})
}

// listenerFor returns the listener for connections that begin with head, or nil if the protocol
// is not known yet.
func (m *Mux) listenerFor(head string) *listener {
	if strings.HasPrefix(head, redisArray) {
		return m.redis
	}
	unmatched := true
	for begin, to := range map[string]*listener{preface: m.http2, tcpframes.Preface: m.frames, frame.ClientPreface: m.clientFrames} {
		if head == begin {
			return to
		}
		unmatched = unmatched && !strings.HasPrefix(begin, head)
	}
	switch line, known := isRedisLine(head); {
	case !unmatched || !known:
		return nil
	case line:
		return m.redis
	}
	return m.http1
}

// isRedisLine reports whether head begins a command of Redis in a line of text, as health checks and imports send it. In HTTP
// the first word is a usual method, or a path follows it. known is false if that depends on further bytes.
func isRedisLine(head string) (line, known bool) {
	rest := strings.TrimLeft(head, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz")
	switch {
	case rest == "" || rest == " ":
		return false, len(head) == len(preface)
	case rest[0] != ' ':
		return rest[0] == '\r' || rest[0] == '\n', true
	}
	others := []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "PRI", "DYNAMO"}
	return rest[1] != '/' && !slices.Contains(others, head[:len(head)-len(rest)]), true
}

// listener returns the connections with one protocol.
type listener struct {
	m     *Mux
	from  net.Listener // that accepts the connections
	conns chan net.Conn
	done  chan struct{} // closed by Close
	once  sync.Once
}

// newListener returns a listener of m for connections of from.
func newListener(m *Mux, from net.Listener) *listener {
	return &listener{m: m, from: from, conns: make(chan net.Conn), done: make(chan struct{})}
}

// deliver waits until c is accepted. It returns false if the listener or the Mux was closed.
func (l *listener) deliver(c net.Conn) bool {
	select {
	case l.conns <- c:
		return true
	case <-l.done:
	case <-l.m.done:
	}
	return false
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
	case <-l.m.done:
	}
	return nil, &net.OpError{Op: "accept", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.from.Addr() }
