package transporttest

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

const (
	// patience limits the wait for an expected event.
	patience = 30 * time.Second

	// recorderSize is larger than the number of envelopes in any test.
	recorderSize = 1 << 16
)

// recorder is a handler that records its envelopes.
type recorder struct {
	delivered, failed chan *core.Envelope
	hold              sync.RWMutex // Deliver waits while a test holds it
}

func (r *recorder) Deliver(e *core.Envelope) {
	r.hold.RLock()
	defer r.hold.RUnlock()
	r.delivered <- e
}

func (*recorder) Process() {}

func (r *recorder) SendFailed(e *core.Envelope) { r.failed <- e }

// node is a transport under test with its handler.
type node struct {
	*recorder
	*Served
	mono func() time.Duration
	skew atomic.Int64 // of mono, in nanoseconds
}

// start returns a node whose clock is ahead by skew. It is closed at the end of the test.
func start(t *testing.T, network *loopback, addr string, skew time.Duration) *node {
	t.Helper()
	r := &recorder{delivered: make(chan *core.Envelope, recorderSize), failed: make(chan *core.Envelope, recorderSize)}
	began := time.Now()
	n := &node{recorder: r}
	n.skew.Store(int64(skew))
	n.mono = func() time.Duration { return time.Duration(n.skew.Load()) + time.Since(began) }
	n.Served = network.Start(t, Listen(t, addr), transport.Options{Handler: r, Mono: n.mono, Dial: network.Dial})
	return n
}

// request returns an envelope with this request number and a deadline of nearly M.
func (n *node) request(req uint64, m core.Message) *core.Envelope {
	return &core.Envelope{
		From: "sender", To: "receiver", Cluster: 1, Req: core.ReqID(req),
		Deadline: n.mono() + id.MaxMessageAge, Msg: m,
	}
}

// reply returns an envelope with a reply.
func (n *node) reply(req uint64, m core.Message) *core.Envelope {
	e := n.request(req, m)
	e.Reply = true
	return e
}

// send fails the test if the envelope is refused.
func (n *node) send(t *testing.T, addr string, e *core.Envelope) {
	t.Helper()
	if !n.Send(addr, e) {
		t.Fatalf("envelope %d to %s is not accepted", e.Req, addr)
	}
}

// ask sends a small request.
func (n *node) ask(t *testing.T, addr string, req uint64) {
	t.Helper()
	n.send(t, addr, n.request(req, &core.Read{Key: kvstore.NewKey("k")}))
}

// askUntil repeats a request until c has an envelope, and returns that.
func (n *node) askUntil(t *testing.T, addr string, req uint64, what string, c <-chan *core.Envelope) *core.Envelope {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		n.ask(t, addr, req)
		select {
		case e := <-c:
			return e
		case <-time.After(20 * time.Millisecond):
		}
	}
	t.Fatalf("no request is %s within %s", what, patience)
	return nil
}

// await returns the next envelope of c.
func await(t *testing.T, what string, c <-chan *core.Envelope) *core.Envelope {
	t.Helper()
	select {
	case e := <-c:
		return e
	case <-time.After(patience):
		t.Fatalf("no envelope is %s after %s", what, patience)
		return nil
	}
}

// expect fails the test unless the next delivered envelope has this request number.
func (n *node) expect(t *testing.T, req uint64) {
	t.Helper()
	if e := n.awaitDelivered(t); uint64(e.Req) != req {
		t.Fatalf("envelope %d is delivered, want %d", e.Req, req)
	}
}

func (n *node) awaitDelivered(t *testing.T) *core.Envelope {
	t.Helper()
	return await(t, "delivered", n.delivered)
}

func (n *node) awaitFailed(t *testing.T) *core.Envelope {
	t.Helper()
	return await(t, "returned", n.failed)
}

// requireNone fails the test if c has an envelope. It does not wait.
func requireNone(t *testing.T, what string, c <-chan *core.Envelope) {
	t.Helper()
	select {
	case e := <-c:
		t.Errorf("the %T %d is %s", e.Msg, e.Req, what)
	default:
	}
}
