package runtime

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// recorder is a machine that records its inputs.
type recorder struct {
	machine
	steps    []string
	capacity int
}

func (r *recorder) Submit(core.Now, *clientop.Request, *core.Out) {
	r.steps = append(r.steps, "client")
}

func (r *recorder) Deliver(_ core.Now, e *core.Envelope, _ *core.Out) {
	if e.Reply {
		r.steps = append(r.steps, "reply")
	} else {
		r.steps = append(r.steps, "peer")
	}
}

func (r *recorder) SendFailed(_ core.Now, e *core.Envelope, _ *core.Out) {
	r.steps = append(r.steps, fmt.Sprintf("unsent %d to %s", uint64(e.Req), e.To))
}
func (r *recorder) Next() (time.Duration, bool)        { return 0, false }
func (r *recorder) EndBatch() uint64                   { return 0 }
func (r *recorder) Backlog(core.Now) admission.Backlog { return admission.Backlog{Free: r.capacity} }

// clients returns the number of client requests.
func (r *recorder) clients() (n int) {
	for _, s := range r.steps {
		if s == "client" {
			n++
		}
	}
	return n
}

// newRecorder returns a recorder with this capacity and its loop.
func newRecorder(capacity int) (*loop, *recorder) {
	r := &recorder{capacity: capacity}
	return (&Runtime{clock: newClock(Clocks{})}).newLoop(r, kvstore.NoSync, nil), r
}

func (l *loop) fill(t *testing.T, clients, requests, replies int) {
	t.Helper()
	for range clients {
		if !l.queue.addRequest(&clientop.Request{}) {
			t.Fatal("a client's request is refused")
		}
	}
	for range requests {
		l.queue.addMessage(&core.Envelope{})
	}
	for range replies {
		l.queue.addMessage(&core.Envelope{Reply: true})
	}
}

// largeValues is an engine whose records have a quarter of maxDrainReadBytes.
type largeValues struct{ Engine }

func (largeValues) Get([]byte) ([]byte, error) { return make([]byte, maxDrainReadBytes/4), nil }

// readingRecorder is a recorder that reads a record for each input.
type readingRecorder struct {
	*recorder
	store *shardStore
}

func (r readingRecorder) Submit(now core.Now, q *clientop.Request, out *core.Out) {
	_, _ = r.store.Get(nil)
	r.recorder.Submit(now, q, out)
}

func (r readingRecorder) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	_, _ = r.store.Get(nil)
	r.recorder.Deliver(now, e, out)
}

// TestLargeReadsEndTheDrain checks that a step reads few large values, but still begins a client request behind those of peers.
func TestLargeReadsEndTheDrain(t *testing.T) {
	l, r := newRecorder(maxClients)
	l.store = &shardStore{prefetcher: newPrefetcher(largeValues{})}
	l.machine = readingRecorder{r, l.store}
	l.fill(t, 7, 0, 4)
	if _, err := l.queue.take(&l.left, &l.spare); err != nil {
		t.Fatal(err)
	}
	for _, want := range []inputs{{all: 5, clients: 1}, {all: 4, clients: 4}, {all: 2, clients: 2}} {
		l.store.drainReadBytes = 0
		if got := l.step(core.Now{}, &l.out); got != want {
			t.Errorf("the step has taken %+v; want %+v", got, want)
		}
	}
}

// TestPeersGoBeforeClients checks that a drain steps messages of peers first, but always some
// client requests too.
func TestPeersGoBeforeClients(t *testing.T) {
	l, r := newRecorder(maxClients)
	l.fill(t, 100, 1, 1)
	l.drain(new(outbound))
	if !slices.Equal(r.steps[:2], []string{"peer", "reply"}) || r.clients() != 100 {
		t.Errorf("%d requests of clients after %v", r.clients(), r.steps[:2])
	}
	r.steps = nil
	l.fill(t, 100, 1000, 0)
	for drains := 1; r.clients() < 100; drains++ {
		l.drain(new(outbound))
		if most := drains * node.MaxDrain; len(r.steps) > most || r.clients() != min(100, drains*minClients) {
			t.Fatalf("%d steps, %d of clients in %d drains", len(r.steps), r.clients(), drains)
		}
	}
	for len(r.steps) < 1100 {
		l.drain(new(outbound))
	}
	if n := l.queue.length(); n != (inputs{}) || l.queue.hasWork() {
		t.Errorf("%+v wait after all inputs were stepped", n)
	}
}

// TestQueuesAreBounded checks the limits for client requests and for requests of peers. Replies
// are always accepted.
func TestQueuesAreBounded(t *testing.T) {
	l, _ := newRecorder(10)
	l.fill(t, maxClients, 0, 0)
	if l.queue.addRequest(&clientop.Request{}) {
		t.Error("more client requests wait than maxClients")
	}
	if !l.queue.isTooLongFor(0, time.Minute) {
		t.Error("the queue does not show that it is full")
	}
	for l.queue.length().clients > 0 {
		l.drain(new(outbound))
	}
	if l.queue.isTooLongFor(0, time.Minute) {
		t.Error("the queue is empty and still shows that it is full")
	}
	l.fill(t, 10, maxPeers, 3*maxPeers)
	if l.queue.addRequest(&clientop.Request{}) {
		t.Error("more client requests wait than the machine has capacity for")
	}
	if l.queue.addMessage(&core.Envelope{}) {
		t.Error("more requests of peers wait than maxPeers")
	}
}

// TestOutcomeOfAnAbandonedRequest abandons requests. One that has not started never starts, so
// its write is not written. If it has started, the outcome is unknown.
func TestOutcomeOfAnAbandonedRequest(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, begun := range []bool{false, true} {
		r := &Runtime{}
		w := r.waiters.get()
		want, left := clientop.NotWritten, uint64(1)
		if begun {
			want, left = clientop.Unknown, 0
			w.Begins()
		}
		if got := r.await(ctx, w, clientop.OpPut).Result; got.Code != contract.CodeTimeout || got.Outcome != want {
			t.Errorf("begun %t: %v, %v; want %v", begun, got.Code, got.Outcome, want)
		}
		if w.Begins() || r.refused.expired.Load() != left {
			t.Errorf("begun %t: the request starts again, or %d abandoned requests are counted", begun, r.refused.expired.Load())
		}
	}
}

// sink is a transport that records the envelopes, unless it is full.
type sink struct {
	sent []core.Envelope
	full bool
	// redialed has the addresses passed to Redial, and the number of envelopes sent before.
	redialed map[string]int
}

func (s *sink) Queue(_ string, e *core.Envelope) bool {
	if !s.full {
		s.sent = append(s.sent, *e)
	}
	return !s.full
}
func (s *sink) Flush(string) {}

func (s *sink) Reach(string) {}

func (s *sink) Redial(addr string) { s.redialed[addr] = len(s.sent) }

func (s *sink) Announce(string, id.Node, string) {}

func (s *sink) Close() error { return nil }

// TestFullQueueRefusesPeers checks that requests of peers are refused as overloaded if the queue
// is full. A forward gets no answer, because only a coordinator can promise that it will not be
// executed.
func TestFullQueueRefusesPeers(t *testing.T) {
	l, _ := newRecorder(maxClients)
	l.fill(t, 0, maxPeers, 0)
	to := &sink{}
	r := &Runtime{self: "n1", clock: newClock(Clocks{}), shards: []*loop{l}, transport: to, reads: newPrefetcher(nil)}
	l.store = &shardStore{prefetcher: r.reads}
	r.view.Store(&core.View{Self: "n1", Peers: []core.Peer{{ID: "n2", Addr: "n2:1"}}})
	requests := []core.Message{&core.Apply{}, &core.Hint{}, &core.Read{}, &core.Pull{}, &core.TreeCompare{}, &core.BucketAsk{}}
	for _, m := range requests {
		to.sent = nil
		r.Deliver(&core.Envelope{From: "n2", To: "n1", Req: 7, Msg: m})
		if len(to.sent) != 1 {
			t.Errorf("%T: %d answers", m, len(to.sent))
			continue
		}
		e := to.sent[0]
		if refused, ok := e.Msg.(*core.Refused); !ok || refused.Why != core.RefusedOverloaded || e.To != "n2" || e.Req != 7 || !e.Reply {
			t.Errorf("%T is answered %+v", m, e)
		}
	}
	to.sent = nil
	r.Deliver(&core.Envelope{From: "n2", To: "n1", Req: 7, Msg: &core.Forward{}})
	if len(to.sent) > 0 {
		t.Errorf("a forward is answered %+v", to.sent[0])
	}
	if n := r.refused.peers.Load(); n != uint64(len(requests)+1) {
		t.Errorf("%d are counted; want %d", n, len(requests)+1)
	}
}

// TestRedialFollowsTheMessages checks that the messages of a drain are sent before the
// connection is closed.
func TestRedialFollowsTheMessages(t *testing.T) {
	l, _ := newRecorder(maxClients)
	to := &sink{redialed: map[string]int{}}
	l.runtime.transport = to
	out := core.Out{Sends: []core.Envelope{{To: "n2", Addr: "seed:1", Msg: &core.Gossip{}}}, Redial: []string{"seed:1"}}
	if err := l.carryOut(&out); err != nil || to.redialed["seed:1"] != 1 {
		t.Errorf("%v; dialed again: %v, want seed:1 after one message", err, to.redialed)
	}
}

// TestUnsentRequestsReturnToTheirLoop checks that a request returns to its loop if the transport
// is full or the address of the node is unknown. A reply is dropped.
func TestUnsentRequestsReturnToTheirLoop(t *testing.T) {
	l, r := newRecorder(maxClients)
	l.runtime.transport = &sink{full: true}
	l.runtime.view.Store(&core.View{Self: "n1", Peers: []core.Peer{{ID: "n2", Addr: "n2:1"}}})
	for i, to := range []id.Node{"n2", "nobody"} {
		l.send(&core.Envelope{From: "n1", To: to, Req: 7, Msg: &core.Read{}})
		l.send(&core.Envelope{From: "n1", To: to, Req: 8, Reply: true, Msg: &core.ReadReply{}})
		l.drain(new(outbound))
		if want := fmt.Sprint("unsent 7 to ", to); len(r.steps) != i+1 || r.steps[i] != want {
			t.Fatalf("the steps are %q; want one for each request, the last one %q", r.steps, want)
		}
	}
}
