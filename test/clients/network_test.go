//go:build clients

package clients

import (
	"bytes"
	"context"
	"net"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/net/transport/tcpframes"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

var (
	nodeID = regexp.MustCompile(`node-[123]`)
	// losingKey matches a path or a request ID. The bare key would also match the Go client's probes of other nodes.
	losingKey = regexp.MustCompile(`(/|id-)lose-[a-z-]+\.`)
)

// network has a proxy in front of each node, for peers and clients. It cuts links without needing root.
type network struct {
	cut     atomic.Pointer[string] // the node whose peers cannot reach it; clients still can
	healed  chan struct{}          // is closed when the cut ends
	losers  sync.Map               // for each losingKey, the node whose answers are lost
	running sync.WaitGroup
}

// link is one connection through a proxy.
type link struct {
	*network
	to     string                 // ID of the node
	isPeer bool                   // only the goroutine for requests uses it
	from   atomic.Pointer[string] // ID of the peer, once it has sent a message
	doomed atomic.Bool            // the next answer breaks the connection
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", procs.AnyPort)
	must(t, err)
	context.AfterFunc(t.Context(), func() { _ = l.Close() })
	return l
}

// serve forwards connections to a node until the listener is closed.
func (n *network) serve(ctx context.Context, l net.Listener, node *procs.Node) {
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
		k := &link{network: n, to: node.ID}
		n.running.Go(func() { k.forward(ctx, in, out, k.inspect) })
		n.running.Go(func() { k.forward(ctx, out, in, func([]byte) bool { return !k.doomed.Load() }) })
	}
}

// inspect looks at data for the node, which always passes. A peer's first message names its sender first.
func (k *link) inspect(data []byte) bool {
	k.isPeer = k.isPeer || bytes.HasPrefix(data, []byte(tcpframes.Preface))
	if k.isPeer && k.from.Load() == nil {
		for _, id := range nodeID.FindAllString(string(data), -1) {
			if id != k.to {
				k.from.CompareAndSwap(nil, &id)
			}
		}
	}
	isPreflight := bytes.HasPrefix(data, []byte("OPTIONS "))
	if k.isPeer || isPreflight {
		return true
	}
	for _, key := range losingKey.FindAll(data, -1) { // the Go client sends several requests at once
		if loser, _ := k.losers.LoadOrStore(string(key), k.to); loser == k.to {
			k.doomed.Store(true)
		}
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
		if k.isCut() {
			select {
			case <-k.healed:
			case <-ctx.Done():
				return
			}
		}
		if _, err := to.Write(buffer[:size]); err != nil {
			return
		}
	}
}

func (k *link) isCut() bool {
	cut, peer := k.cut.Load(), k.from.Load()
	return cut != nil && peer != nil && (*cut == *peer || *cut == k.to)
}
