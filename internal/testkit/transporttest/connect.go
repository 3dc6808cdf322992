package transporttest

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// A host name is resolved.
func testHostNames(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	a.ask(t, strings.Replace(b.Addr, "127.0.0.1", "localhost", 1), 1)
	b.awaitDelivered(t)
}

// askSilent sends a request to a peer that accepts the connection and does not answer, like a
// suspended process. It returns the peer's address, and a function that ends the peer.
func askSilent(t *testing.T, a *node) (addr string, end func()) {
	t.Helper()
	ln := Listen(t, "")
	a.ask(t, ln.Addr().String(), 0)
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	end = func() { _, _ = ln.Close(), conn.Close() }
	t.Cleanup(end)
	return ln.Addr().String(), end
}

// A silent peer fills only its own queue. The requests were not sent, so they come back.
func testSilentPeer(t *testing.T, network *loopback) {
	a, c := start(t, network, "", 0), start(t, network, "", 0)
	addr, end := askSilent(t, a)
	for req := uint64(1); req < transport.MaxEnvelopes; req++ {
		a.ask(t, addr, req)
	}
	if a.Send(addr, a.reply(0, &core.Applied{})) {
		t.Error("the queue of a silent peer is not bounded")
	}
	a.ask(t, c.Addr, 1)
	c.awaitDelivered(t)
	requireNone(t, "returned already", a.failed)
	end()
	for range transport.MaxEnvelopes {
		a.awaitFailed(t)
	}
	if s := a.Stats(); s.Sent.Envelopes != 1 || s.Failed != transport.MaxEnvelopes {
		t.Errorf("the stats count %+v", s)
	}
}

// Close does not wait for a silent peer.
func testCloseWhileConnecting(t *testing.T, network *loopback) {
	a := start(t, network, "", 0)
	askSilent(t, a)
	began := time.Now()
	a.Close()
	if took := time.Since(began); took >= transport.ConnectTimeout-time.Second || len(a.failed) != 1 {
		t.Errorf("Close took %s, and %d requests have come back, want 1", took, len(a.failed))
	}
}

// After a pause of the process, a node accepts nothing over older connections, because the
// messages may be too old. Its peers connect again.
func testSuspendedReceiver(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	a.ask(t, b.Addr, 1)
	b.awaitDelivered(t)
	b.skew.Add(int64(transport.Silence + 1))
	a.ask(t, b.Addr, 2)
	if e := a.askUntil(t, b.Addr, 3, "delivered after the pause", b.delivered); e.Req == 2 {
		t.Error("an envelope over a connection that is older than the pause is delivered")
	}
}

// After a pause of the process, a node does not use its older connections. Otherwise it reuses them.
func testSuspendedSender(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	for req, pause := range []time.Duration{0, 0, transport.Silence + 1} {
		a.skew.Add(int64(pause))
		a.ask(t, b.Addr, uint64(req))
		if e, dials := b.awaitDelivered(t), network.dials.Load(); e.Req != core.ReqID(req) || (dials > 1) != (pause > 0) {
			t.Errorf("after a pause of %s, envelope %d arrives over connection %d", pause, e.Req, dials)
		}
	}
}
