package handoff

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// circuit sets the state of the breaker for a peer.
func (f *fallback) circuit(n id.Node, s core.CircuitState) {
	for i := range f.peers {
		if f.peers[i].ID == n {
			f.peers[i].Circuit = core.Circuit{State: s, Generation: f.peers[i].Circuit.Generation + 1}
		}
	}
	f.updateView(f.layout)
}

// TestHintsWaitForTheBreaker checks that hints are sent only while the breaker of their owner
// is closed.
func TestHintsWaitForTheBreaker(t *testing.T) {
	f := newFallback(t)
	f.circuit("b", core.CircuitOpen)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.storeHint(f.key(2), setOf("a", "2"), "c")
	for range 20 {
		f.advance(time.Second)
		f.answerAll(func(e core.Envelope) core.Message {
			if e.To == "b" {
				t.Error("b is called while its breaker is open")
			}
			return &core.Applied{}
		})
	}
	if f.hintCount() != 1 {
		t.Fatalf("%d hints remain; want the one for b", f.hintCount())
	}
	f.circuit("b", core.CircuitHalfOpen)
	f.advance(time.Second)
	if len(f.sent) != 0 {
		t.Error("b is called while its breaker is half-open")
	}
	f.circuit("b", core.CircuitClosed)
	f.advance(0)
	f.answerAll(applied)
	f.expectNoHints()
}

// TestPushesWaitForTheBreaker checks that pushes wait for an owner's breaker, while the other
// owners get the key.
func TestPushesWaitForTheBreaker(t *testing.T) {
	f := newFallback(t)
	p := ring.Partition(3)
	key := keysIn(f.layout, p, 1)[0]
	f.replica.Apply(newKey(key), setOf("d", "unowned"), &f.out)
	f.circuit("c", core.CircuitOpen)
	f.Stored(p)
	f.advance(time.Second)
	var asked []id.Node
	f.answerAll(func(e core.Envelope) core.Message {
		asked = append(asked, e.To)
		return &core.Applied{}
	})
	if slices.Contains(asked, "c") || len(asked) != 2 {
		t.Fatalf("asked %v; want a and b", asked)
	}
	f.circuit("c", core.CircuitClosed)
	f.advance(retryPause)
	f.answerAll(applied)
	if f.store.Len() != 0 {
		t.Error("the key was not removed")
	}
}

// TestPullsSkipOpenBreakers checks that a new owner pulls only from nodes whose breakers are
// closed. It copies their keys meanwhile, but needs the hints of each member that is alive.
func TestPullsSkipOpenBreakers(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	v := &core.View{Self: "d", Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy}}
	for _, n := range []id.Node{"a", "b", "c"} {
		v.Peers = append(v.Peers, core.Peer{ID: n, Status: core.Alive})
	}
	v.Peers[0].Circuit.State = core.CircuitOpen
	b.SetView(b.now, v, &b.out)
	b.collect()
	read := map[id.Node]bool{}
	for range 10 {
		b.answerAll(func(e core.Envelope) core.Message {
			if e.To == "a" {
				t.Error("a is called while its breaker is open")
			}
			if !e.Msg.(*core.Pull).Hints {
				read[e.To] = true
			}
			return emptyChunk(e)
		})
		b.tick(retryPause)
	}
	if r := b.last(); len(read) != 2 || r.Synced == next.Name() {
		t.Errorf("the owners %v are read, and the report is %+v; want two owners, and no complete copy", read, r)
	}
	closed := *v
	closed.Peers = slices.Clone(v.Peers)
	closed.Peers[0].Circuit = v.Peers[1].Circuit
	b.SetView(b.now, &closed, &b.out)
	for range 10 {
		b.tick(retryPause)
		b.answerAll(emptyChunk)
	}
	if r := b.last(); r.Synced != next.Name() {
		t.Errorf("%+v; want synced after the breaker has closed", r)
	}
}

// TestDeliveriesHaveOutcomes checks that the outcome of each delivery is reported for the
// breaker.
func TestDeliveriesHaveOutcomes(t *testing.T) {
	f := newFallback(t)
	var failed, ok uint32
	count := func(r []core.PeerReport) {
		for _, one := range r {
			failed += one.Calls.Failed
			ok += one.Calls.OK
		}
	}
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	f.Tick(core.Now{Mono: f.now.Mono + chunkTimeout}, &f.out) // without an answer
	count(f.out.Reports)
	if failed != 1 || ok != 0 {
		t.Errorf("%d failed and %d successful calls", failed, ok)
	}
	f.collect()
	f.now.Mono += chunkTimeout
	f.sent = nil
	f.advance(time.Second)
	f.Deliver(f.now, &core.Envelope{From: "b", To: "d", Req: f.sent[0].Req, Reply: true, Msg: &core.Applied{}}, &f.out)
	count(f.out.Reports)
	if failed != 1 || ok != 1 {
		t.Errorf("%d failed and %d successful calls", failed, ok)
	}
}
