package transporttest

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// Protocol is what the tests need of a carrier and its server.
type Protocol struct {
	Carrier transport.Carrier
	// Serve starts to receive for t from ln, and returns a function that ends this.
	Serve func(tb testing.TB, t *transport.Transport, ln net.Listener) (stop func())
	// Inject sends b as one message to the node at addr, like a faulty peer. It returns the
	// error that such a peer gets, or nil.
	Inject func(tb testing.TB, addr string, b []byte) error
}

// Served is a transport with its server.
type Served struct {
	*transport.Transport
	Addr  string
	Close func() // closes both; idempotent
}

// Start returns a transport of the node n1 that receives from ln. It is closed at the end of the test.
func (p Protocol) Start(tb testing.TB, ln net.Listener, o transport.Options) *Served {
	tb.Helper()
	o.Self, o.Carrier = cmp.Or(o.Self, "n1"), p.Carrier
	t, err := transport.New(o)
	if err != nil {
		tb.Fatal(err)
	}
	stop := p.Serve(tb, t, ln)
	s := &Served{Transport: t, Addr: ln.Addr().String(), Close: sync.OnceFunc(func() {
		stop()
		t.Close()
	})}
	tb.Cleanup(s.Close)
	return s
}

// Go runs serve on a goroutine. It returns a function that calls end and waits for the goroutine.
func Go(tb testing.TB, serve func() error, end func()) (stop func()) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := serve(); err != nil && !errors.Is(err, http.ErrServerClosed) {
			tb.Errorf("serving: %v", err)
		}
	})
	return func() {
		end()
		running.Wait()
	}
}

// loopback starts transports on the loopback interface, and maps names to their addresses. It is safe
// for concurrent use.
type loopback struct {
	Protocol
	dials atomic.Int32 // attempts of all transports to connect
	addrs sync.Map     // the address that a name points to
}

// Point makes name, which is a host and port, point to addr for all later connections.
func (n *loopback) Point(name, addr string) { n.addrs.Store(name, addr) }

// Dial connects to the address that addr points to, over TCP.
func (n *loopback) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if to, ok := n.addrs.Load(addr); ok {
		addr = to.(string)
	}
	n.dials.Add(1)
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// Unused returns an address without a listener.
func (*loopback) Unused(tb testing.TB) string {
	tb.Helper()
	ln := Listen(tb, "")
	if err := ln.Close(); err != nil {
		tb.Fatal(err)
	}
	return ln.Addr().String()
}

// Listen listens on addr, or on a free loopback port if addr is empty.
func Listen(tb testing.TB, addr string) net.Listener {
	tb.Helper()
	var config net.ListenConfig
	ln, err := config.Listen(tb.Context(), "tcp", cmp.Or(addr, "127.0.0.1:0"))
	if err != nil {
		tb.Fatal(err)
	}
	return ln
}
