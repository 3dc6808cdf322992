package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// hosts is a network in which some addresses lead to nodes. Packets to the others get no answer.
type hosts struct {
	nodes map[string]id.Node

	mu        sync.Mutex
	latest    string
	connected []string
}

func (h *hosts) newTransport(t *testing.T) *Transport {
	t.Helper()
	w := &testTable{format: core.FormatNewest}
	o := w.options()
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if h.nodes[addr] == "" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		h.latest = addr
		return w.options().Dial(ctx, addr)
	}
	o.Carrier.Handshake = func(conn net.Conn, addr string, nodes certs.Nodes) (Link, core.Format, error) {
		if !nodes.Include(h.nodes[h.latest]) {
			return nil, 0, errors.New("another node has answered")
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.connected = append(h.connected, h.latest)
		return w.handshake(conn, addr, nodes)
	}
	transport, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(transport.Close)
	return transport
}

func (h *hosts) want(t *testing.T, connected ...string) {
	t.Helper()
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.connected, connected) {
		t.Errorf("the connections lead to %q; want %q", h.connected, connected)
	}
}

func TestAnnouncedIPEndsTheWaitForDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{nodes: map[string]id.Node{"10.0.0.2:1": "n2", "10.0.0.3:1": "n2"}}
		transport := h.newTransport(t)
		transport.Send("a:1", envelope(1, 1, time.Hour))
		h.want(t)
		transport.Announce("a:1", "n2", "10.0.0.2")
		h.want(t, "10.0.0.2:1")

		transport.Announce("a:1", "n2", "10.0.0.2")
		transport.Send("a:1", envelope(2, 1, time.Hour))
		h.want(t, "10.0.0.2:1")

		transport.Announce("a:1", "n2", "10.0.0.3")
		synctest.Wait()
		transport.Send("a:1", envelope(3, 1, time.Hour))
		h.want(t, "10.0.0.2:1", "10.0.0.3:1")
	})
}

func TestWrongAnnouncedIPLeavesTheHostName(t *testing.T) {
	for _, ip := range []string{"10.0.0.2", "10.0.0.9", "no IP address"} {
		synctest.Test(t, func(t *testing.T) {
			h := &hosts{nodes: map[string]id.Node{"a:1": "n2", "10.0.0.2:1": "n3"}}
			transport := h.newTransport(t)
			transport.Announce("a:1", "n2", ip)
			transport.Send("a:1", envelope(1, 1, time.Hour))
			time.Sleep(announcedTimeout)
			h.want(t, "a:1")
		})
	}
}
