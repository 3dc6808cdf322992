package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// announcedTimeout limits an attempt to connect to an announced IP address. The host name gets the whole ConnectTimeout afterwards.
const announcedTimeout = time.Second

var errMoved = errors.New("the node has announced another IP address")

// route says how to reach an address. The zero value uses its host name.
type route struct {
	ip   netip.Addr
	node id.Node // that must answer at ip, which another node may have got since
}

// Announce says that the host name in addr should lead to a node at an IP address. New connections try that first, because a DNS cache
// may keep an earlier one for a while. Announce ignores an invalid ip, and never blocks.
func (t *Transport) Announce(addr string, node id.Node, ip string) {
	parsed, err := netip.ParseAddr(ip)
	if err != nil {
		return
	}
	next := route{parsed, node}
	t.mu.Lock()
	before, known := t.routes[addr]
	if before == next || !known && len(t.routes) >= maxPeers {
		t.mu.Unlock()
		return
	}
	t.routes[addr] = next
	if p := t.peers[addr]; p != nil && p.endAttempt != nil {
		p.endAttempt(errMoved)
	}
	t.mu.Unlock()
	if known { // the connection, if there is one, leads to an earlier process or to a stranger
		t.Redial(addr)
	}
}

// connect connects to the announced IP address of the peer, or else to its host name.
func (p *peer) connect() (*connection, error) {
	t := p.t
	for {
		ctx, cancel := context.WithCancelCause(t.ctx)
		t.mu.Lock()
		announced := t.routes[p.addr]
		p.endAttempt = cancel
		t.mu.Unlock()

		c, err := t.connectEither(ctx, p.addr, announced)
		// Packets to the old IP address often get no answer, so the attempt would have lasted until its timeout.
		hasMoved := errors.Is(context.Cause(ctx), errMoved)
		cancel(nil)
		if err == nil || !hasMoved {
			return c, err
		}
	}
}

// connectEither tries the announced IP address, if there is one, and then the host name.
func (t *Transport) connectEither(ctx context.Context, addr string, announced route) (*connection, error) {
	if announced.ip.IsValid() {
		ctx, cancel := context.WithTimeout(ctx, announcedTimeout)
		defer cancel()
		if c, err := t.connect(ctx, &t.options.Carrier, addr, announced); err == nil {
			return c, nil
		}
	}
	return t.connect(ctx, &t.options.Carrier, addr, route{})
}

// dial opens a connection for addr along a route.
func (t *Transport) dial(ctx context.Context, addr string, r route) (net.Conn, error) {
	if !r.ip.IsValid() {
		return t.options.Dial(ctx, addr)
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	return t.options.DialAt(ctx, addr, net.JoinHostPort(r.ip.String(), port))
}
