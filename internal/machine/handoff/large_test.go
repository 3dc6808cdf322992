package handoff

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// slowLink delivers the messages of a Handoff at a limited rate in bytes per second. Large
// messages are delivered one after the other, and small ones overtake them. All are
// acknowledged.
type slowLink struct {
	*bench
	rate  int
	free  time.Duration // when the last large message arrives
	acks  []ack
	bytes int // sent so far
	small []time.Duration
	large []time.Duration // times of the acknowledgements
}

type ack struct {
	at    time.Duration
	large bool
	reply core.Envelope
}

// advance advances the time in steps, and delivers what is sent and acknowledged meanwhile.
func (l *slowLink) advance(d time.Duration) {
	const step = 20 * time.Millisecond
	for end := l.now.Mono + d; l.now.Mono < end; l.tick(step) {
		for _, e := range l.sent {
			size := 0
			if m, ok := e.Msg.(*core.Apply); ok {
				size = m.Set.Size()
			}
			l.bytes += size
			a := ack{l.now.Mono + step, size > id.LargeBytes, core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Msg: applied(e)}}
			if a.large {
				l.free = max(l.free, l.now.Mono) + time.Duration(size)*time.Second/time.Duration(l.rate)
				a.at = l.free
			}
			l.acks = append(l.acks, a)
		}
		l.sent = nil
		due := func(a ack) bool { return a.at <= l.now.Mono }
		for i := slices.IndexFunc(l.acks, due); i >= 0; i = slices.IndexFunc(l.acks, due) {
			a := l.acks[i]
			l.acks = slices.Delete(l.acks, i, i+1)
			if a.large {
				l.large = append(l.large, l.now.Mono)
			} else {
				l.small = append(l.small, l.now.Mono)
			}
			l.Deliver(l.now, &a.reply, &l.out)
			l.collect()
		}
	}
}

// storeMarker writes a set to this node's replica, and stores a marker for an owner that
// missed it.
func (f *fallback) storeMarker(key []byte, set version.Siblings, owner id.Node) {
	f.t.Helper()
	if _, why := f.replica.Apply(newKey(key), set, &f.out); why != 0 {
		f.t.Fatal(why)
	}
	f.replica.Mark(f.now, newKey(key), []id.Node{owner}, &f.out)
	f.collect()
}

func largeSet(size int) version.Siblings { return setOf("a", string(make([]byte, size))) }

// TestLargeHintOverSlowLink checks that a hint of 16 MiB is delivered, and that small ones
// overtake it. It takes 3.2 s at 40 Mbit/s, and most of a minute on the slowest link.
func TestLargeHintOverSlowLink(t *testing.T) {
	const size = 16 << 20
	for _, tt := range []struct {
		rate, most int // bytes per second, and the maximum number of sends of the set
		within     time.Duration
	}{
		{5 << 20, 1, 5 * time.Second},
		{1 << 20, 1, 20 * time.Second},
		{300 << 10, 2, time.Minute},
	} {
		f := newFallback(t)
		f.setStatus("b", core.Dead)
		f.storeMarker(f.key(0), largeSet(size), "b")
		for i := range 600 {
			f.storeHint(f.key(i+1), setOf("a", "1"), "b")
		}
		began := f.now.Mono
		f.setStatus("b", core.Alive)
		l := slowLink{bench: f.bench, rate: tt.rate}
		l.advance(2 * time.Minute)
		if f.hintCount() != 0 {
			t.Errorf("at %d bytes a second %d hints remain", tt.rate, f.hintCount())
			continue
		}
		if took := l.large[0] - began; took > tt.within {
			t.Errorf("at %d bytes a second the large set takes %v", tt.rate, took)
		}
		if len(l.small) != 600 || l.small[599] > began+2*time.Second {
			t.Errorf("at %d bytes a second %d small hints are sent, and the last one arrives after %v", tt.rate, len(l.small), l.small[len(l.small)-1]-began)
		}
		if l.bytes > tt.most*size+(1<<20) {
			t.Errorf("at %d bytes a second %d bytes are sent", tt.rate, l.bytes)
		}
	}
}

// TestLateAcknowledgementsOfSmallHints checks that hints are removed when their
// acknowledgements arrive after the timeout.
func TestLateAcknowledgementsOfSmallHints(t *testing.T) {
	f := newFallback(t)
	const keys, delay = 100, 5 * time.Second
	for i := range keys {
		f.storeHint(f.key(i), setOf("a", "1"), "b")
	}
	var acks []ack
	for range 600 {
		f.tick(100 * time.Millisecond)
		for _, e := range f.sent {
			acks = append(acks, ack{at: f.now.Mono + delay, reply: core.Envelope{From: e.To, To: e.From, Req: e.Req, Reply: true, Msg: &core.Applied{}}})
		}
		f.sent = nil
		for len(acks) > 0 && acks[0].at <= f.now.Mono {
			f.Deliver(f.now, &acks[0].reply, &f.out)
			f.Deliver(f.now, &acks[0].reply, &f.out) // duplicated
			f.collect()
			acks = acks[1:]
		}
	}
	if f.hintCount() != 0 {
		t.Errorf("%d of %d hints remain after a minute", f.hintCount(), keys)
	}
}

// TestLargeHintsAreSentOneByOne checks that only one large set at a time is sent to each node,
// and that each is sent once.
func TestLargeHintsAreSentOneByOne(t *testing.T) {
	f := newFallback(t)
	f.setStatus("b", core.Dead)
	f.setStatus("c", core.Dead)
	const keys = 5
	for i := range keys {
		f.storeMarker(f.key(i), largeSet(1<<20), "b")
		f.storeMarker(f.key(i), largeSet(1<<20), "c")
	}
	f.setStatus("b", core.Alive)
	f.setStatus("c", core.Alive)
	f.advance(time.Second)
	if len(f.sent) != 2 || f.sent[0].To == f.sent[1].To {
		t.Fatalf("%d large sets are sent at once; want one to each owner", len(f.sent))
	}
	l := slowLink{bench: f.bench, rate: 1 << 20}
	l.advance(time.Minute)
	if f.hintCount() != 0 || len(l.large) != 2*keys {
		t.Errorf("%d hints remain after %d large sets", f.hintCount(), len(l.large))
	}
}

// TestRefusedLargeHintsDelayNothing checks that an owner that refuses its large hints delays
// neither small hints nor other owners, and that it gets all of them later.
func TestRefusedLargeHintsDelayNothing(t *testing.T) {
	f := newFallback(t)
	const large, small = 3 * maxOriginKeys, 100
	f.setStatus("b", core.Dead)
	for i := range large {
		f.storeMarker(f.key(i), largeSet(id.LargeBytes+1), "b")
	}
	for i := range small {
		f.storeHint(f.key(large+i), setOf("a", "1"), "c")
	}
	f.storeMarker(f.key(large+small), largeSet(id.LargeBytes+1), "c")
	f.setStatus("b", core.Alive)
	full := true
	answer := func(e core.Envelope) core.Message {
		if full && e.To == "b" {
			return &core.Refused{Why: core.RefusedStorageFull}
		}
		return &core.Applied{}
	}
	for range 100 {
		f.advance(100 * time.Millisecond)
		f.answerAll(answer)
	}
	if f.hintCount() != large {
		t.Errorf("%d hints remain; want the %d refused ones", f.hintCount(), large)
	}
	full = false
	for range 600 {
		f.advance(100 * time.Millisecond)
		f.answerAll(answer)
	}
	if f.hintCount() != 0 {
		t.Errorf("%d hints remain a minute after the owner has space again", f.hintCount())
	}
}

// TestLateAcknowledgementOfAChangedSet checks that a late acknowledgement does not remove a
// hint that has changed since.
func TestLateAcknowledgementOfAChangedSet(t *testing.T) {
	f := newFallback(t)
	f.storeMarker(f.key(0), largeSet(1<<20), "b")
	f.advance(0)
	old := f.sent[0]
	f.sent = nil
	f.advance(5 * time.Second) // until it times out
	if _, why := f.replica.Apply(newKey(f.key(0)), setOf("c", "2"), &f.out); why != 0 {
		t.Fatal(why)
	}
	f.collect()
	f.reply(old, &core.Applied{})
	if f.hintCount() != 1 {
		t.Fatal("the acknowledgement of an older set removes the hint")
	}
	f.advance(10 * time.Second)
	f.answerAll(func(e core.Envelope) core.Message {
		if n := len(e.Msg.(*core.Apply).Set.Versions); n != 2 {
			t.Errorf("%d versions are sent", n)
		}
		return applied(e)
	})
	f.expectNoHints()
}

// TestLargeHintForARestartedOwner checks that a large set is sent again when its owner has
// restarted, and waits while the owner is dead.
func TestLargeHintForARestartedOwner(t *testing.T) {
	f := newFallback(t)
	f.storeMarker(f.key(0), largeSet(16<<20), "b")
	f.advance(0)
	f.sent = nil // lost with the process
	f.peers[1].Start++
	f.updateView(f.layout)
	f.advance(0)
	if len(f.sent) != 1 {
		t.Fatalf("%d messages are sent to an owner that has restarted", len(f.sent))
	}
	f.sent = nil
	f.setStatus("b", core.Dead)
	f.advance(10 * time.Minute)
	if len(f.sent) != 0 {
		t.Fatalf("%d messages are sent to a dead owner", len(f.sent))
	}
	f.setStatus("b", core.Alive)
	f.advance(0)
	f.answerAll(applied)
	f.expectNoHints()
}

// TestLargeHintIsRetried checks that a large set is sent again after a pause if it was not
// sent or was refused.
func TestLargeHintIsRetried(t *testing.T) {
	f := newFallback(t)
	f.storeMarker(f.key(0), largeSet(1<<20), "b")
	f.advance(0)
	e := f.sent[0]
	f.sent = nil
	f.SendFailed(f.now, &e, &f.out)
	f.SendFailed(f.now, &e, &f.out) // the second report changes nothing
	f.collect()
	f.advance(time.Second)
	f.answerAll(func(core.Envelope) core.Message { return &core.Refused{Why: core.RefusedStorageFull} })
	f.advance(time.Second)
	if len(f.sent) != 0 {
		t.Fatal("a refused set is sent again without a pause")
	}
	f.advance(10 * time.Second)
	f.answerAll(applied)
	f.expectNoHints()
}

// TestLargeMarkerWithoutReplicaIsRemoved checks that a marker does not wait for the next full sweep if its replica
// is removed while it waits in the list of large keys, as after a layout change.
func TestLargeMarkerWithoutReplicaIsRemoved(t *testing.T) {
	f := newFallback(t)
	set := largeSet(1 << 20)
	f.storeMarker(f.key(0), set, "b")
	f.advance(0)
	f.answerAll(func(core.Envelope) core.Message { return &core.Refused{Why: core.RefusedStorageFull} })
	f.advance(time.Second)
	if !f.replica.Remove(newKey(f.key(0)), set, &f.out) {
		t.Fatal("the replica is not removed")
	}
	f.collect()
	for range 60 {
		f.advance(time.Second)
	}
	f.expectNoHints()
}

// TestLargeHintUsesSlotUntilPaid checks that a large set uses its slot until the cost is paid,
// and not until a slow link has delivered it.
func TestLargeHintUsesSlotUntilPaid(t *testing.T) {
	f := newFallback(t)
	f.pool.Limit(f.now.Mono, 1, 1<<20)
	f.storeMarker(f.key(0), largeSet(4<<20), "b")
	f.advance(time.Second)
	f.expect("when it is sent", 1, 1)
	other := new(admission.Slot)
	if f.pool.MayStep(f.now.Mono, other) {
		t.Fatal("the slot is free before the cost of the large set is paid")
	}
	f.advance(4 * time.Second)
	f.pool.EndRound(f.now.Mono)
	f.tick(0) // the sweep gets the slot first, and ends
	if !f.pool.MayStep(f.now.Mono, other) {
		t.Error("a large set on a slow link keeps the slot")
	}
}

// TestLargeUnownedKeysOverSlowLink checks that unowned keys of any size are pushed, and that
// the partition is complete when all owners have them.
func TestLargeUnownedKeysOverSlowLink(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	keys := keysIn(old, ring.Partition(3), 20)
	for i, k := range keys {
		set := setOf("d", "unowned")
		if i%7 == 0 {
			set = largeSet(16 << 20)
		}
		b.replica.Apply(newKey(k), set, &b.out)
	}
	b.collect()
	b.view(core.PhaseDone, old)
	l := slowLink{bench: b, rate: 5 << 20}
	l.advance(10 * time.Minute)
	if b.store.Len() != 0 || b.last().UnownedPartitions != 0 {
		t.Errorf("%d of %d keys remain: %+v", b.store.Len(), len(keys), b.last())
	}
	if len(l.large) != 9 || l.small[len(l.small)-1] > l.large[0] {
		t.Errorf("%d large sets are sent; want 3 keys to 3 owners, the small ones first", len(l.large))
	}
}

// TestSmallHintsAcknowledgeNoLargeOne checks that the answers to a window with more deliveries than keys count for their
// own hints, and not for a large one whose message was lost.
func TestSmallHintsAcknowledgeNoLargeOne(t *testing.T) {
	f := newFallback(t)
	f.storeHint([]byte("first"), setOf("a", "1"), "a") // so that windows and large sets get the same generation
	f.tick(2 * time.Second)
	f.answerAll(applied)
	f.setStatus("a", core.Dead)
	f.setStatus("b", core.Dead)
	var keys []kvstore.Key
	for i := range 50 {
		keys = append(keys, newKey(f.key(i)))
	}
	slices.SortFunc(keys, kvstore.Key.Compare)
	f.storeHint(keys[0].Bytes(), setOf("a", strings.Repeat("x", id.LargeBytes+1)), "a")
	for _, key := range keys[1:] {
		f.storeHint(key.Name(), setOf("a", "1"), "a")
		f.storeHint(key.Name(), setOf("a", "1"), "b")
	}
	f.peers[0].Status = core.Alive
	f.setStatus("b", core.Alive)
	f.tick(0)
	f.tick(0)
	if len(f.sweeper.hints.open) <= hintWindow {
		t.Fatalf("the window has only %d deliveries", len(f.sweeper.hints.open))
	}
	f.answerAll(func(e core.Envelope) core.Message {
		if e.Msg.(*core.Apply).Set.Size() > id.LargeBytes {
			return nil
		}
		return applied(e)
	})
	if held, _ := f.replica.HoldsHint(keys[0], &f.out); !held || f.hintCount() != 1 {
		t.Errorf("%d hints are left, and the large one among them: %t; want only that one", f.hintCount(), held)
	}
}

// largeRow is the scenario large-row: F has a hint for a row that is sent by itself, because it is large.
func largeRow(t *testing.T) string {
	f := newFallback(t)
	row := kvstore.NewCollection(8, "inbox").Row([]byte("video"))
	if _, why := f.replica.Hint(f.now, &core.Hint{Key: row, Set: largeSet(id.LargeBytes + 1), Owner: "b"}, false, &f.out); why != 0 {
		t.Fatal(why)
	}
	f.collect()
	l := slowLink{bench: f.bench, rate: 5 << 20}
	if l.advance(time.Minute); len(l.large) != 1 || f.hintCount() != 0 {
		return "the row is not delivered"
	}
	return ""
}
