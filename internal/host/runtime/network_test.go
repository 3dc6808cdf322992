package runtime_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// testNetwork connects nodes by frames over connections in memory, without a delay. The address of a node
// is its name. A fault drops envelopes without telling their sender. It is safe for concurrent use.
type testNetwork struct {
	conns *memconn.Network

	mu  sync.Mutex
	cut map[[2]string]bool // from and to; an empty name means any node
}

func newNetwork() *testNetwork {
	return &testNetwork{conns: memconn.WithLatency(0), cut: map[[2]string]bool{}}
}

// port is the port of all nodes.
const port = ":1"

// nodeTransport is the transport of a node with its server.
type nodeTransport struct {
	*transport.Transport
	network *testNetwork
	name    string
	stop    func() error // ends the server
}

// Transport returns a transport that listens until it is closed.
func (n *testNetwork) Transport(name string, h runtime.Handler, mono func() time.Duration) (*nodeTransport, error) {
	ln, err := n.conns.Listen(name + port)
	if err != nil {
		return nil, err
	}
	t, err := transport.New(transport.Options{
		Self: id.Node(name), Handler: h, Mono: mono, Carrier: tcpframes.Carrier(nil),
		Dial: func(ctx context.Context, to string) (net.Conn, error) { return n.conns.Dialer(name)(ctx, to+port) },
	})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	server, served := tcpframes.NewServer(t, nil), make(chan error, 1)
	go func() { served <- server.Serve(ln) }()
	stop := sync.OnceValue(func() error {
		server.Close()
		return <-served
	})
	return &nodeTransport{Transport: t, network: n, name: name, stop: stop}, nil
}

func (t *nodeTransport) Queue(to string, e *core.Envelope) bool {
	return t.network.drops(t.name, to) || t.Transport.Queue(to, e)
}

func (t *nodeTransport) Close() error {
	defer t.Transport.Close()
	return t.stop()
}

// drops reports whether envelopes in this direction are lost.
func (n *testNetwork) drops(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[[2]string{from, to}] || n.cut[[2]string{from, ""}] || n.cut[[2]string{"", to}]
}

// CutOneWay drops all envelopes in one direction.
func (n *testNetwork) CutOneWay(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{from, to}] = true
}

// Cut drops all envelopes between a and b.
func (n *testNetwork) Cut(a, b string) {
	n.CutOneWay(a, b)
	n.CutOneWay(b, a)
}

// Isolate drops all envelopes from and to a node.
func (n *testNetwork) Isolate(name string) { n.Cut(name, "") }

// Heal ends all faults.
func (n *testNetwork) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
}

// Inject sends a message to a node as a peer would. It returns when the node has closed the connection.
func (n *testNetwork) Inject(ctx context.Context, name string, message []byte) error {
	conn, err := n.conns.Dialer("stranger")(ctx, name+port)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32([]byte(tcpframes.Preface), uint32(len(message))), message...)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}
