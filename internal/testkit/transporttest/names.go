package transporttest

import (
	"context"
	"net"
	"sync"
	"testing"
)

// Names maps host names to addresses. The zero value is ready to use. It is safe for
// concurrent use.
type Names struct {
	mu    sync.Mutex
	addrs map[string]string
}

// Point implements Network.
func (n *Names) Point(name, addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.addrs == nil {
		n.addrs = map[string]string{}
	}
	n.addrs[name] = addr
}

// Dial connects to the address that addr points to, over TCP.
func (n *Names) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	if to, ok := n.addrs[addr]; ok {
		addr = to
	}
	n.mu.Unlock()
	var d net.Dialer
	return d.DialContext(ctx, "tcp", addr)
}

// Unused implements Network.
func (*Names) Unused(tb testing.TB) string {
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
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	var config net.ListenConfig
	ln, err := config.Listen(tb.Context(), "tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	return ln
}
