package transport

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// testTable is a transport whose links and handler record their envelopes.
type testTable struct {
	*Transport

	now atomic.Int64 // Mono

	mu      sync.Mutex
	unready bool
	made    int // number of links
	dropped int
	sent    []core.ReqID
	failed  []core.ReqID

	format       core.Format // that the peers read
	parts        []wire.Part
	fromAnswered int                  // index of the first part without an answer
	answers      chan wire.PartAnswer // of the peers
	fates        []fate               // of the next parts; sent after that
}

func (w *testTable) Deliver(*core.Envelope) {}

func (*testTable) Process() {}

func (w *testTable) SendFailed(e *core.Envelope) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed = append(w.failed, e.Req)
}

// fate says what happens to a part.
type fate int

const (
	sent   fate = iota
	lost        // the connection fails; the peer may have received the part
	unsent      // the connection fails before the part is sent
)

// testLink is one of the links.
type testLink struct {
	w      *testTable
	conn   net.Conn
	closed chan struct{}
}

func (w *testTable) handshake(conn net.Conn, _ string, _ certs.Nodes) (Link, core.Format, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unready {
		return nil, 0, io.EOF
	}
	w.made++
	return &testLink{w: w, conn: conn, closed: make(chan struct{})}, w.format, nil
}

func (l *testLink) Send(m *Message) error {
	w := l.w
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range m.Envelopes {
		w.sent = append(w.sent, e.Req)
	}
	f := sent
	if m.Part != nil {
		w.parts = append(w.parts, *m.Part)
		if len(w.fates) > 0 {
			f, w.fates = w.fates[0], w.fates[1:]
		}
	}
	if f != unsent {
		m.Begin(0)
	}
	if f != sent {
		return io.ErrClosedPipe
	}
	return nil
}

func (l *testLink) Receive() (wire.PartAnswer, error) {
	select {
	case a := <-l.w.answers:
		return a, nil
	case <-l.closed:
		return wire.PartAnswer{}, net.ErrClosed
	}
}

func (l *testLink) Close() error {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	l.w.dropped++
	close(l.closed)
	return l.conn.Close()
}

func (w *testTable) options() Options {
	return Options{
		Self: "n1", Handler: w, Mono: func() time.Duration { return time.Duration(w.now.Load()) },
		Carrier: Carrier{Handshake: w.handshake, PartBytes: PartBytes},
		Dial: func(context.Context, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		},
	}
}

// inBubble runs a test in a bubble. After each send all goroutines become idle.
func inBubble(t *testing.T, test func(t *testing.T, w *testTable)) {
	synctest.Test(t, func(t *testing.T) {
		w := &testTable{format: core.FormatNewest, answers: make(chan wire.PartAnswer)}
		var err error
		if w.Transport, err = New(w.options()); err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		test(t, w)
	})
}

func TestNewChecksItsOptions(t *testing.T) {
	good := new(testTable).options()
	for name, breaks := range map[string]func(*Options){
		"self":    func(o *Options) { o.Self = "a~b" },
		"handler": func(o *Options) { o.Handler = nil },
		"carrier": func(o *Options) { o.Carrier = Carrier{} },
		"mono":    func(o *Options) { o.Mono = nil },
	} {
		o := good
		breaks(&o)
		if _, err := New(o); err == nil {
			t.Errorf("New accepts invalid options: %s", name)
		}
	}
}

func (w *testTable) send(t *testing.T, addr string, n uint64) {
	t.Helper()
	if !w.Send(addr, envelope(n, 1, time.Hour)) {
		t.Fatalf("envelope %d is refused", n)
	}
	synctest.Wait()
}

// state returns the number of addresses and of closed links, when all goroutines are idle.
func (w *testTable) state() (known, dropped int) {
	synctest.Wait()
	w.Transport.mu.RLock()
	defer w.Transport.mu.RUnlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.peers), w.dropped
}

// requireCounts checks the envelopes that were sent and those that came back, in order.
func (w *testTable) requireCounts(t *testing.T, sent, failed int) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.sent) != sent || len(w.failed) != failed {
		t.Fatalf("sent %v and returned %v; want %d and %d", w.sent, w.failed, sent, failed)
	}
}

// An unused address is removed, and added again when it is used.
func TestIdleAddressIsRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.send(t, "a", 1)
		time.Sleep(idleAfter - time.Second)
		w.send(t, "a", 2)
		time.Sleep(idleAfter - time.Second)
		if known, dropped := w.state(); known != 1 || dropped != 0 {
			t.Fatal("an address is removed, but was used recently")
		}
		time.Sleep(time.Minute)
		if known, dropped := w.state(); known != 0 || dropped != 1 {
			t.Fatalf("%d addresses after the time, %d dropped; want none and one", known, dropped)
		}
		w.send(t, "a", 3)
		w.requireCounts(t, 3, 0)
		if w.made != 2 {
			t.Errorf("%d links were made; want 2", w.made)
		}
	})
}

// connectTo opens the connection to the address a, and has its certificate name this node.
func (w *testTable) connectTo(t *testing.T, node id.Node) {
	t.Helper()
	e := envelope(0, 1, time.Hour)
	e.To = ""
	w.Send("a", e)
	synctest.Wait()
	p := w.peers["a"]
	p.sending.Lock()
	defer p.sending.Unlock()
	p.conn.nodes, w.sent = certs.Nodes{node}, nil
}

// Another node than the receiver gets nothing, large or small. The connection to it is replaced, unless it
// has been right for other messages.
func TestAnotherNodeAtTheAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		for i, at := range []id.Node{"n3", "n2"} {
			time.Sleep(longestPause)
			w.connectTo(t, at)
			for _, size := range []int{1, 2 * wire.MaxUnsplitBytes} {
				e := envelope(1, size, time.Hour)
				e.To = "n2"
				if !w.Send("a", e) {
					t.Fatal("the envelope is refused")
				}
				synctest.Wait()
			}
			w.mu.Lock()
			if len(w.sent) != i || len(w.parts) > 0 != (i > 0) || len(w.failed) != 2 {
				t.Errorf("at %s: sent %v and %d parts, returned %v", at, w.sent, len(w.parts), w.failed)
			}
			w.mu.Unlock()
		}
		if _, dropped := w.state(); dropped != 1 {
			t.Errorf("%d connections to another node are replaced; want 1", dropped)
		}
		for range 3 { // for a node that had the address before
			e := envelope(1, 1, time.Hour)
			e.To = "n9"
			if !w.Send("a", e) {
				t.Fatal("the envelope is refused")
			}
			time.Sleep(longestPause)
		}
		if _, dropped := w.state(); dropped != 1 {
			t.Errorf("%d connections are replaced, although the last one is right", dropped)
		}
	})
}

func TestAddressWithQueueIsKept(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		p := newPeer(w.Transport, "a")
		if !p.queue.Put(envelope(1, 1, time.Hour)) || w.retire(p) {
			t.Error("an address with waiting envelopes is removed")
		}
	})
}

func TestAddressesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		for i := range maxPeers {
			if !w.Send(strconv.Itoa(i), envelope(1, 1, time.Hour)) {
				t.Fatalf("address %d is refused", i)
			}
		}
		if w.Send("one more", envelope(1, 1, time.Hour)) {
			t.Errorf("one more than %d addresses is accepted", maxPeers)
		}
		w.send(t, "0", 2)
		w.requireCounts(t, maxPeers+1, 0)
		if s := w.Stats(); s.Refused != 1 {
			t.Errorf("%d are counted as refused; want 1", s.Refused)
		}
	})
}

// Refused envelopes for one address do not block senders to other addresses.
func TestRefusalsDoNotBlock(t *testing.T) {
	long.Only(t)
	inBubble(t, func(t *testing.T, w *testTable) {
		w.send(t, "a", 1)
		w.Transport.mu.RLock() // held by a sender to another address
		defer w.Transport.mu.RUnlock()
		if w.Send("a", envelope(2, wire.MaxEnvelopeBytes, time.Hour)) {
			t.Error("an envelope above the size of any message is accepted")
		}
		if s := w.Stats(); s.Refused != 1 {
			t.Errorf("%d are counted as refused; want 1", s.Refused)
		}
	})
}

// During a pause all requests come back at once. Reach ends the pause.
func TestPause(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		w.unready = true
		for n := range uint64(3) {
			w.send(t, "a", n)
			time.Sleep(longestPause)
		}
		w.send(t, "a", 3)
		w.unready = false
		w.send(t, "a", 4)
		w.requireCounts(t, 0, 5)
		w.Reach("a")
		w.Reach("b") // there is no such peer
		w.send(t, "a", 5)
		w.requireCounts(t, 1, 5)
		if s := w.Stats(); s.Failed != 5 {
			t.Errorf("%d are counted as failed; want 5", s.Failed)
		}
	})
}

func TestSendAfterClose(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		if !w.Send("a", envelope(1, 1, time.Hour)) {
			t.Fatal("an envelope is refused")
		}
		w.Close()
		w.Close()
		if w.Send("a", envelope(2, 1, time.Hour)) || w.Send("b", envelope(3, 1, time.Hour)) {
			t.Error("an envelope is accepted after Close")
		}
		if len(w.sent)+len(w.failed) != 1 {
			t.Errorf("sent %v, returned %v; want the first, one or the other way", w.sent, w.failed)
		}
	})
}

// The pauses between attempts increase from 50 ms to a second. They start again after a
// connection that has lasted.
func TestPausesIncrease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pace{rng: rand.New(rand.NewPCG(1, 2))}
		for _, want := range []time.Duration{50, 100, 200, 400, 800, 1000, 1000} {
			p.failed()
			if got, want := time.Until(p.next), want*time.Millisecond; got < want*8/10 || got > want*12/10 || got > longestPause {
				t.Errorf("a pause of %s, want about %s", got, want)
			}
		}
		for range 1000 {
			p.failed()
		}
		if time.Until(p.next) > longestPause || p.due() {
			t.Error("a pause above one second, or none")
		}
		time.Sleep(longestPause)
		if !p.due() {
			t.Error("the pause does not end")
		}
		p.ended(time.Now())
		if p.due() {
			t.Error("a connection that did not last is followed by no pause")
		}
		p.ended(time.Now().Add(-longestPause))
		if !p.due() {
			t.Error("a connection that has lasted is followed by a pause")
		}
	})
}

// Envelopes that can wait are sent together: after a moment, with one that cannot wait, or when there are enough.
func TestSomeEnvelopesWait(t *testing.T) {
	inBubble(t, func(t *testing.T, w *testTable) {
		queue := func(n uint64, canWait bool) {
			t.Helper()
			e := envelope(n, 1, time.Hour)
			e.CanWait = canWait
			if !w.Queue("a", e) {
				t.Fatalf("envelope %d is refused", n)
			}
			w.Flush("a")
			synctest.Wait()
		}
		queue(1, true)
		time.Sleep(longestWait / 2)
		queue(2, true)
		w.requireCounts(t, 0, 0)
		time.Sleep(longestWait / 2)
		synctest.Wait()
		w.requireCounts(t, 2, 0)
		queue(3, true)
		queue(4, false)
		w.requireCounts(t, 4, 0)
		for n := range uint64(enoughToSend) {
			w.requireCounts(t, 4, 0)
			queue(5+n, true)
		}
		w.requireCounts(t, 4+enoughToSend, 0)
		time.Sleep(2 * longestWait)
		queue(100, true)
		time.Sleep(longestWait)
		synctest.Wait()
		w.requireCounts(t, 5+enoughToSend, 0)
	})
}
