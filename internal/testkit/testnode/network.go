package testnode

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// loopback is the machine of clients, and of nodes whose address a test does not choose.
const loopback = "127.0.0.1"

// closingTime is the virtual time in which connections end after all nodes have stopped. A goroutine that still sleeps when
// the test ends counts as a deadlock.
const closingTime = 5 * time.Second

// networks has the *memconn.Network of each running test by its name. It is nil for a test that uses sockets.
var networks sync.Map //nolint:gochecknoglobals // a testing.T cannot carry values, and every helper of a test must find its network

// Run runs a test in virtual time, with a network in memory.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// A bubble begins in 2000. Dates in test data, such as an expiry in 2100, must be plausible.
		time.Sleep(time.Until(time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)))
		register(t, memconn.New())
		t.Cleanup(func() { time.Sleep(closingTime) })
		test(t)
	})
}

// UseSockets gives a test or benchmark and its subtests real time and TCP. The reason says why virtual time will not do.
func UseSockets(tb testing.TB, reason string) {
	tb.Helper()
	if reason == "" {
		tb.Fatal("say why the test needs sockets")
	}
	register(tb, nil)
}

func register(tb testing.TB, network *memconn.Network) {
	networks.Store(tb.Name(), network)
	tb.Cleanup(func() { networks.Delete(tb.Name()) })
}

// Network returns the network of a test, in which it can cut connections. It is nil after UseSockets.
func Network(tb testing.TB) *memconn.Network {
	tb.Helper()
	network, ok := lookUp(tb.Name())
	if !ok {
		tb.Fatal("a test that starts nodes must run in testnode.Run, or call testnode.UseSockets")
	}
	return network
}

// lookUp returns the network of a test, or that of its nearest parent.
func lookUp(name string) (network *memconn.Network, ok bool) {
	for {
		if found, ok := networks.Load(name); ok {
			return found.(*memconn.Network), true
		}
		slash := strings.LastIndexByte(name, '/')
		if slash < 0 {
			return nil, false
		}
		name = name[:slash]
	}
}

// Dialer returns the function with which the clients of a test connect. It uses TCP outside of Run.
func Dialer(tb testing.TB) func(ctx context.Context, addr string) (net.Conn, error) {
	if network, _ := lookUp(tb.Name()); network != nil {
		return network.Dialer(loopback)
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
}

// Connect returns a connection that is closed at the end of the test.
func Connect(tb testing.TB, addr string) net.Conn {
	tb.Helper()
	conn, err := Dialer(tb)(tb.Context(), addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	return conn
}

// Listen returns a listener on a free port, for a server of the test itself. It is closed at the end of the test.
func Listen(tb testing.TB) net.Listener {
	tb.Helper()
	listen := func(addr string) (net.Listener, error) {
		return new(net.ListenConfig).Listen(tb.Context(), "tcp", addr)
	}
	if network := Network(tb); network != nil {
		listen = network.Listen
	}
	listener, err := listen(AnyPort)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = listener.Close() }) // its server may have closed it
	return listener
}

// Transport returns an HTTP transport for the network of a test. It keeps no idle connections, for which a stopping node would wait.
func Transport(tb testing.TB) *http.Transport {
	dial := Dialer(tb)
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
	}
}

// HTTP returns a client with a Transport.
func HTTP(tb testing.TB) *http.Client { return &http.Client{Transport: Transport(tb)} }
