package memconn

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	// usualLatency is the delay of all bytes. It is that of a local network with some work at
	// both ends.
	usualLatency = 200 * time.Microsecond

	// window limits the unread bytes in one direction of a connection. It is the initial
	// window of TCP.
	window = 64 << 10

	// firstPort is the first local port of a connection.
	firstPort = 40_000

	// firstListeningPort is the first port that replaces port 0. Linux does not assign such ports, so a test that dials one
	// through TCP by mistake reaches no other test's node.
	firstListeningPort = 61_000
)

// Network connects machines. The host of an address is the name of a machine. It is safe
// for concurrent use.
type Network struct {
	latency time.Duration // the delay of all bytes

	mu                          sync.Mutex           // guards the fields below, and all listeners and connections
	listeners                   map[string]*listener // by address
	conns                       []*conn              // one end of each connection
	cuts                        map[direction]bool   // directions that are cut
	off                         map[string]bool      // machines that are off
	nextPort, nextListeningPort int
	changed                     sync.Cond // signalled when a waiting dial or Accept may be able to continue
}

// direction is one direction between two machines.
type direction struct{ from, to string }

// New returns a network without faults.
func New() *Network { return WithLatency(usualLatency) }

// WithLatency is New for another delay.
func WithLatency(latency time.Duration) *Network {
	n := &Network{
		latency: latency, nextPort: firstPort, nextListeningPort: firstListeningPort,
		listeners: make(map[string]*listener), cuts: make(map[direction]bool), off: make(map[string]bool),
	}
	n.changed.L = &n.mu
	return n
}

// Cut delays all data from one machine to another until Heal.
func (n *Network) Cut(from, to string) {
	n.change(func() { n.cuts[direction{from, to}] = true })
}

// Split cuts both directions between each machine in a and each in b.
func (n *Network) Split(a, b []string) {
	for _, x := range a {
		for _, y := range b {
			n.Cut(x, y)
			n.Cut(y, x)
		}
	}
}

// Heal ends all cuts.
func (n *Network) Heal() { n.change(func() { clear(n.cuts) }) }

// PowerOff turns a machine off. Its connections and listeners end at once. Other machines
// get no answers from it.
func (n *Network) PowerOff(host string) {
	n.change(func() {
		n.off[host] = true
		for addr, l := range n.listeners {
			if l.host == host {
				l.closed = true
				delete(n.listeners, addr)
			}
		}
		for _, c := range n.conns {
			for _, end := range []*conn{c, c.peer} {
				if end.local.host == host {
					end.dead = true
				}
			}
		}
	})
}

// PowerOn turns a machine on again. It resets its old connections.
func (n *Network) PowerOn(host string) { n.change(func() { delete(n.off, host) }) }

// change applies a change and wakes all goroutines that wait for one.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	n.changed.Broadcast()
	for _, c := range n.conns {
		c.in.changed.Broadcast()
		c.out.changed.Broadcast()
	}
	n.conns = slices.DeleteFunc(n.conns, func(c *conn) bool { return c.dead && c.peer.dead })
}

// open reports whether data from one machine arrives at another one. The caller holds mu.
func (n *Network) open(from, to string) bool {
	return !n.cuts[direction{from, to}] && !n.off[from] && !n.off[to]
}

// Listen listens on an address. Its host is the name of the machine. Port 0 means any free
// port.
func (n *Network) Listen(addr string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	l := &listener{n: n, host: host}
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == "0" {
		port = strconv.Itoa(n.nextListeningPort)
		n.nextListeningPort++
	}
	l.addr = net.JoinHostPort(host, port)
	if n.listeners[l.addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Addr: address{host, l.addr}, Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	n.listeners[l.addr] = l
	return l, nil
}

// Dialer returns a function that connects from a machine.
func (n *Network) Dialer(host string) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, host, addr) }
}

// dial connects from a machine to an address. If the other machine is unreachable, it
// waits.
func (n *Network) dial(ctx context.Context, from, addr string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "mem", Addr: address{host, addr}, Err: err}
	}
	defer context.AfterFunc(ctx, func() { wake(&n.changed) })()
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		answered := n.open(from, host) && n.open(host, from)
		switch l := n.listeners[addr]; {
		case n.off[from]:
			return fail(syscall.ENETDOWN)
		case answered && l != nil:
			return n.connect(from, l), nil
		case answered:
			return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
		case ctx.Err() != nil:
			return fail(ctx.Err())
		}
		n.changed.Wait()
	}
}

// connect creates a connection and passes its other end to the listener. The caller holds
// mu.
func (n *Network) connect(from string, l *listener) *conn {
	here := address{from, net.JoinHostPort(from, strconv.Itoa(n.nextPort))}
	n.nextPort++
	there := address{l.host, l.addr}
	out, in := &stream{changed: sync.NewCond(&n.mu)}, &stream{changed: sync.NewCond(&n.mu)}
	a := &conn{n: n, local: here, remote: there, in: in, out: out}
	b := &conn{n: n, local: there, remote: here, in: out, out: in, peer: a}
	a.peer = b
	n.conns = append(n.conns, a)
	l.waiting = append(l.waiting, b)
	n.changed.Broadcast()
	return a
}

// address is the address of one end of a connection.
type address struct{ host, addr string }

func (address) Network() string  { return "mem" }
func (a address) String() string { return a.addr }

// listener implements net.Listener.
type listener struct {
	n          *Network
	host, addr string

	waiting []*conn // guarded by the network's mu, like closed
	closed  bool
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for !l.closed && len(l.waiting) == 0 {
		l.n.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: l.Addr(), Err: net.ErrClosed}
	}
	c := l.waiting[0]
	l.waiting = l.waiting[1:]
	return c, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.n.change(func() {
		l.closed = true
		for _, c := range l.waiting {
			c.out.ended, c.dead = true, true
		}
		l.waiting = nil
		if l.n.listeners[l.addr] == l {
			delete(l.n.listeners, l.addr)
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return address{l.host, l.addr} }
