package twodatacentres

import (
	"context"
	"io"
	"net"
	"sync"
)

// link simulates the network between the datacentres. It is a TCP proxy that can be cut. A real
// program does not need it.
type link struct {
	listeners []net.Listener
	routes    map[string]string // the address of a node, by the address of the link that leads to it
	running   sync.WaitGroup

	mu    sync.Mutex
	down  bool
	conns []net.Conn // accepted since the last cut
}

// Cut closes all connections, and refuses new ones.
func (l *link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	l.down, l.conns = true, nil
}

// Restore allows connections again.
func (l *link) Restore() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = false
}

// close ends the link, and waits for its goroutines.
func (l *link) close() {
	l.Cut()
	for _, listener := range l.listeners {
		_ = listener.Close()
	}
	l.running.Wait()
}

// newRoute returns a free address for a node, and an address of the link that leads to it.
func (l *link) newRoute() (node, proxy string, err error) {
	var config net.ListenConfig
	listener, err := config.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	l.listeners = append(l.listeners, listener)
	free, err := config.Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	l.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			l.forward(conn, free.Addr().String())
		}
	})
	l.routes[listener.Addr().String()] = free.Addr().String()
	return free.Addr().String(), listener.Addr().String(), free.Close()
}

// forward connects to addr and starts to copy data in both directions, unless the link is cut.
func (l *link) forward(from net.Conn, addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		_ = from.Close()
		return
	}
	to, err := new(net.Dialer).DialContext(context.Background(), "tcp", addr)
	if err != nil {
		_ = from.Close()
		return
	}
	l.conns = append(l.conns, from)
	l.running.Go(func() { pipe(to, from) })
	l.running.Go(func() { pipe(from, to) })
}

// pipe copies data until a connection ends, and then closes the receiving one.
func pipe(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
