// Package proxy puts a proxy in front of each node of a test, for peers and clients. It cuts links without needing root.
package proxy

import (
	"bytes"
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var nodeID = regexp.MustCompile(`node-[1-9]`)

// Network has the proxies of a cluster.
type Network struct {
	losesAnswer func(node string, request []byte) bool
	cut         atomic.Pointer[cut] // nil while there is none
	running     sync.WaitGroup
	nodes       sync.Map // has each *procs.Node as a key
}

// New returns a network that ends with the test. losesAnswer, which may be nil, gets all data that clients send. If it returns
// true, the next answer breaks the connection.
func New(t *testing.T, losesAnswer func(node string, request []byte) bool) *Network {
	n := &Network{losesAnswer: losesAnswer}
	t.Cleanup(n.running.Wait)
	return n
}

// link is one connection through a proxy.
type link struct {
	*Network
	to     string                 // ID of the node
	in     net.Conn               // from the client or peer
	isPeer bool                   // only the goroutine for requests uses it
	from   atomic.Pointer[string] // ID of the peer, once it has sent a message
	doomed atomic.Bool            // the next answer breaks the connection
}

// Listen returns the listener of a proxy, which is closed when the test ends.
func Listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", procs.AnyPort)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(t.Context(), func() { _ = l.Close() })
	return l
}

// Start starts a node behind a listener, and kills it when the test ends. Its ID must be one of node-1 to node-9.
func (n *Network) Start(ctx context.Context, t *testing.T, l net.Listener, node *procs.Node) {
	t.Helper()
	node.Args = append(node.Args, "--advertise-addr", l.Addr().String())
	// A node prints only its advertised address. It therefore takes the port of its proxy, at another address of loopback.
	node.Addr = strings.Replace(l.Addr().String(), "127.0.0.1", "127.0.0.2", 1)
	n.nodes.Store(node, true)
	if err := node.Start(ctx, node.Addr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Close)
	n.running.Go(func() { n.serve(t.Context(), l, node) }) //nolint:contextcheck // ctx limits only the start
}

// cut has the nodes on one side of a cut.
type cut struct {
	ids    []string
	healed chan struct{} // is closed at its end
}

// Cut separates some nodes from the others. Clients still reach all of them.
func (n *Network) Cut(ids ...string) { n.cut.Store(&cut{ids, make(chan struct{})}) }

// Heal ends the cut.
func (n *Network) Heal() { close(n.cut.Swap(nil).healed) }

// serve forwards connections to a node until the listener is closed.
func (n *Network) serve(ctx context.Context, l net.Listener, node *procs.Node) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := new(net.Dialer).DialContext(ctx, "tcp", node.Addr)
		if err != nil {
			_ = in.Close()
			continue
		}
		k := &link{Network: n, to: node.ID, in: in}
		n.running.Go(func() { k.forward(ctx, in, out, k.inspect) })
		n.running.Go(func() { k.forward(ctx, out, in, func([]byte) bool { return !k.doomed.Load() }) })
	}
}

// inspect looks at data for the node, which always passes. A peer's first message names its sender first.
func (k *link) inspect(data []byte) bool {
	if k.from.Load() == nil && bytes.HasPrefix(data, []byte(tlsHandshake)) {
		k.from.Store(k.dialerOf(k.in)) // the messages will be encrypted
	}
	k.isPeer = k.isPeer || bytes.HasPrefix(data, []byte(tcpframes.Preface))
	if k.isPeer && k.from.Load() == nil {
		for _, id := range nodeID.FindAllString(string(data), -1) {
			if id != k.to {
				k.from.CompareAndSwap(nil, &id)
			}
		}
	}
	if !k.isPeer && k.losesAnswer != nil && k.losesAnswer(k.to, data) {
		k.doomed.Store(true)
	}
	return true
}

// forward copies one direction while its data passes. During a cut the data waits, as it does in TCP.
func (k *link) forward(ctx context.Context, from, to net.Conn, passes func([]byte) bool) {
	defer func() { _, _ = from.Close(), to.Close() }()
	for buffer := make([]byte, 64<<10); ; {
		size, err := from.Read(buffer)
		if err != nil || !passes(buffer[:size]) {
			return
		}
		if c := k.cut.Load(); k.crosses(c) {
			select {
			case <-c.healed:
			case <-ctx.Done():
				return
			}
		}
		if _, err := to.Write(buffer[:size]); err != nil {
			return
		}
	}
}

// crosses reports whether the link crosses a cut, which may be nil.
func (k *link) crosses(c *cut) bool {
	peer := k.from.Load()
	return c != nil && peer != nil && slices.Contains(c.ids, *peer) != slices.Contains(c.ids, k.to)
}
