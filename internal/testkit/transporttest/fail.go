package transporttest

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// An envelope that expires in the outbox is not sent. A request comes back, and a reply
// does not.
func testExpiredIsNotSent(t *testing.T, network *loopback) {
	a, b := start(t, network, "", time.Hour), start(t, network, "", 0)
	late := a.request(1, &core.Read{Key: kvstore.NewKey("k")})
	late.Deadline = a.mono()
	lateReply := a.reply(2, &core.Applied{})
	lateReply.Deadline = a.mono()
	a.send(t, b.Addr, lateReply)
	a.send(t, b.Addr, late)
	a.ask(t, b.Addr, 3)
	b.expect(t, 3)
	if e := a.awaitFailed(t); e.Req != 1 {
		t.Errorf("envelope %d comes back, want 1", e.Req)
	}
	requireNone(t, "returned", a.failed)
	if s := a.Stats(); s.Expired != 2 || s.Failed != 0 {
		t.Errorf("the stats count %+v, want two expired", s)
	}
}

// If a node does not listen, all requests to it come back unchanged.
func testRefusedComesBack(t *testing.T, network *loopback) {
	a := start(t, network, "", 0)
	addr := network.Unused(t)
	for req := range uint64(3) {
		a.send(t, addr, a.reply(100, &core.Applied{}))
		sent := a.request(req, &core.Read{Key: kvstore.NewKey("k")})
		a.send(t, addr, sent)
		if e := a.awaitFailed(t); *e != *sent {
			t.Errorf("got back %+v, want %+v", e, sent)
		}
	}
	requireNone(t, "returned", a.failed)
	if s := a.Stats(); s.Failed != 6 || s.Sent.Envelopes != 0 {
		t.Errorf("the stats count %+v, want six failed", s)
	}
}

// Requests to a node that has stopped come back. After its restart it is reached again.
func testRestartIsReached(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	a.ask(t, b.Addr, 1)
	b.awaitDelivered(t)
	b.Close()
	// Messages in the connection are lost when a node stops. Soon after that, all requests
	// come back.
	a.askUntil(t, b.Addr, 2, "returned after the node has stopped", a.failed)
	again := start(t, network, b.Addr, 0)
	a.askUntil(t, b.Addr, 3, "delivered after the node is back", again.delivered)
}

// Reach ends the pause after failures, so that a node that is back is reached at once.
func testReachEndsAPause(t *testing.T, network *loopback) {
	a := start(t, network, "", 0)
	addr := network.Unused(t)
	a.Reach(addr) // has no effect, because nothing was sent to the address
	a.ask(t, addr, 1)
	a.awaitFailed(t)
	b := start(t, network, addr, 0)
	a.Reach(addr)
	a.ask(t, addr, 2)
	b.expect(t, 2)
	requireNone(t, "returned", a.failed)
}

// Redial resolves the name of an address again. Queued envelopes go to the new address.
func testRedial(t *testing.T, network *loopback) {
	const name, queued = "seed.test:7171", 100
	a, b, c := start(t, network, "", 0), start(t, network, "", 0), start(t, network, "", 0)
	a.Redial(name) // has no effect, because there is no connection
	network.Point(name, b.Addr)
	a.ask(t, name, 1)
	b.awaitDelivered(t)
	network.Point(name, c.Addr)
	a.ask(t, name, 2)
	b.expect(t, 2)

	a.Redial(name)
	for req := range uint64(queued) {
		a.ask(t, name, req)
	}
	for req := range uint64(queued) {
		c.expect(t, req)
	}
	requireNone(t, "delivered to the old address", b.delivered)
	requireNone(t, "returned", a.failed)
}

// fill sends to a node that does not read until its outbox is full. It returns the number
// of accepted envelopes. They are small, because JSON with the race detector is slow, and
// envelopes expire after M. Their number exceeds transport.MaxEnvelopes, because connections
// and windows first take some megabytes. Their values cannot be compressed, or a connection would take all of them.
func fill(t *testing.T, a, b *node) uint64 {
	t.Helper()
	const atMost, size = recorderSize / 2, 512
	noise := rand.NewChaCha8([32]byte{})
	for req := range uint64(atMost) {
		data := make([]byte, size)
		_, _ = noise.Read(data)
		if !a.Send(b.Addr, a.request(req, &core.Apply{Key: kvstore.NewKey("k"), Set: siblings(data)})) {
			return req
		}
	}
	t.Fatalf("%d envelopes of %d bytes were accepted for a node that does not read", atMost, size)
	return 0
}

// held returns a node whose handler blocks until release is called.
func held(t *testing.T, network *loopback) (n *node, release func()) {
	t.Helper()
	n = start(t, network, "", 0)
	n.hold.Lock()
	release = sync.OnceFunc(n.hold.Unlock)
	t.Cleanup(release) // runs before the node is closed, which waits for its handler
	return n, release
}

// A node that does not read fills only its own outbox, and does not affect other nodes.
func testOutboxIsBounded(t *testing.T, network *loopback) {
	race.Skip(t)
	a, c := start(t, network, "", 0), start(t, network, "", 0)
	b, release := held(t, network)
	accepted := fill(t, a, b)
	if s := a.Stats(); s.Refused != 1 {
		t.Errorf("the stats count %+v, want one refused", s)
	}
	a.ask(t, c.Addr, 1)
	c.awaitDelivered(t)

	release()
	for req := range accepted {
		b.expect(t, req)
	}
	a.ask(t, b.Addr, accepted)
	b.awaitDelivered(t)
}

// Close returns the requests that were not sent, and no others.
func testCloseReturnsUnsent(t *testing.T, network *loopback) {
	a := start(t, network, "", 0)
	b, release := held(t, network)
	accepted := fill(t, a, b)

	var closing sync.WaitGroup
	closing.Go(a.Close)
	for unused := network.Unused(t); a.Send(unused, a.reply(0, &core.Applied{})); {
		runtime.Gosched() // until Close has started
	}
	release()
	closing.Wait()
	b.Close()

	failed := len(a.failed)
	back := map[core.ReqID]bool{}
	for range failed {
		back[(<-a.failed).Req] = true
	}
	if failed == 0 || len(back) != failed {
		t.Errorf("%d requests came back, %d of them different; want most of %d", failed, len(back), accepted)
	}
	for range len(b.delivered) {
		if e := <-b.delivered; back[e.Req] {
			t.Errorf("envelope %d came back, but was also delivered", e.Req)
		}
	}
}

func testCloseIsFinal(t *testing.T, network *loopback) {
	a, b := start(t, network, "", 0), start(t, network, "", 0)
	a.ask(t, b.Addr, 1)
	b.awaitDelivered(t)
	a.Close()
	a.Close()
	if a.Send(b.Addr, a.request(2, &core.Read{Key: kvstore.NewKey("k")})) {
		t.Error("a closed transport accepts an envelope")
	}
	b.Close()
	requireNone(t, "delivered", b.delivered)
	requireNone(t, "returned", a.failed)
}
