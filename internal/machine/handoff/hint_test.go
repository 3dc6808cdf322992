package handoff

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// fallback is the node d, which has hints for a, b and c.
type fallback struct {
	*bench
	layout *ring.Layout
	peers  []core.Peer
}

func newFallback(t *testing.T) *fallback {
	t.Helper()
	l, _ := layouts(t)
	f := &fallback{bench: newBench(t, "d"), layout: l}
	f.now.Wall = 100 * time.Hour
	for _, n := range []id.Node{"a", "b", "c"} {
		f.peers = append(f.peers, core.Peer{ID: n, Addr: string(n), Start: 1, Status: core.Alive})
	}
	f.restart()
	return f
}

// restart replaces the machines by new ones with the same store.
func (f *fallback) restart() {
	f.out.Reset()
	f.sent = nil
	f.replica = replica.New(replica.Config{Self: "d", Start: 1, Shard: 0, Shards: 1, MaxHintBytes: 1 << 20}, f.store)
	f.replica.OpenHints(8, &f.out)
	f.Handoff = New(Config{Self: "d", Shard: 0, Shards: 1, R: 2, W: 2, Seed: 1}, f.replica, new(admission.SlotPool))
	f.updateView(f.layout)
}

// updateView sends a view with these layouts and the current peers.
func (f *fallback) updateView(live ...*ring.Layout) {
	phase := core.PhaseDone
	if len(live) > 1 {
		phase = core.PhaseCopy
	}
	v := &core.View{Self: "d", Cluster: 1, Layouts: core.LayoutState{Live: live, Phase: phase}, Peers: slices.Clone(f.peers)}
	f.SetView(f.now, v, &f.out)
	f.collect()
}

// setStatus changes the status of a peer.
func (f *fallback) setStatus(n id.Node, status core.Status) {
	for i := range f.peers {
		if f.peers[i].ID == n {
			f.peers[i].Status = status
		}
	}
	f.updateView(f.layout)
}

// storeHint stores a hint, whether or not it can be delivered.
func (f *fallback) storeHint(key []byte, set version.Siblings, owner id.Node) {
	f.t.Helper()
	if _, why := f.replica.Hint(f.now, &core.Hint{Key: newKey(key), Set: set, Owner: owner}, false, &f.out); why != 0 {
		f.t.Fatal(why)
	}
	f.collect()
}

// advance advances the time and calls Tick whenever it is due.
func (f *fallback) advance(d time.Duration) {
	end := f.now.Mono + d
	for {
		at, ok := f.Next()
		if !ok || at > end {
			break
		}
		f.now.Mono = max(f.now.Mono, at)
		f.Tick(f.now, &f.out)
		f.collect()
	}
	f.now.Mono = end
}

func (f *fallback) key(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }

// hintCount returns the number of stored hints and markers.
func (f *fallback) hintCount() int {
	n := uint64(0)
	for _, p := range f.replica.Hints().Pending {
		n += p.Keys
	}
	return int(n)
}

// expectNoHints fails if hints or markers remain.
func (f *fallback) expectNoHints() {
	f.t.Helper()
	if n := f.hintCount(); n != 0 {
		f.t.Errorf("%d hints remain", n)
	}
}

func TestHintsAreDeliveredInOrder(t *testing.T) {
	f := newFallback(t)
	f.setStatus("b", core.Dead)
	const keys = 200
	for i := range keys {
		f.storeHint(f.key(i), setOf("a", "1"), "b")
	}
	f.advance(time.Minute)
	if len(f.sent) != 0 {
		t.Fatalf("%d hints are sent to a dead owner", len(f.sent))
	}
	f.setStatus("b", core.Alive)
	var order [][]byte
	f.answerAll(func(e core.Envelope) core.Message {
		if len(f.sent) >= hintWindow {
			t.Errorf("%d keys are sent at once", len(f.sent)+1)
		}
		m := e.Msg.(*core.Apply)
		if e.To != "b" || f.layout.Partition(m.Key.Name()) != e.Partition || !m.Set.Equal(setOf("a", "1")) {
			t.Errorf("sent %+v", e)
		}
		order = append(order, m.Key.Hint())
		return applied(e)
	})
	for i := 0; i < 10 && f.hintCount() > 0; i++ { // each call sends the next window
		f.tick(0)
		f.answerAll(func(e core.Envelope) core.Message {
			order = append(order, e.Msg.(*core.Apply).Key.Hint())
			return applied(e)
		})
	}
	if len(order) != keys || !slices.IsSortedFunc(order, bytes.Compare) {
		t.Errorf("%d keys were sent, in order: %v", len(order), slices.IsSortedFunc(order, bytes.Compare))
	}
	if f.hintCount() != 0 || f.store.Len() != 0 {
		t.Errorf("%d hints and %d stored keys remain", f.hintCount(), f.store.Len())
	}
	f.advance(2 * time.Second)
	if r := f.last().Hints; r.Delivered != keys || r.Bytes != 0 || r.Stored != keys {
		t.Errorf("reported %+v", r)
	}
}

func TestHintRemainsUntilAcknowledged(t *testing.T) {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	if len(f.sent) != 1 || f.hintCount() != 1 {
		t.Fatalf("%d messages are sent, %d hints remain", len(f.sent), f.hintCount())
	}
	e := f.sent[0]
	f.advance(chunkTimeout)
	if f.hintCount() != 1 {
		t.Error("a hint was removed without an acknowledgement")
	}
	f.sent = nil
	f.reply(e, &core.Applied{}) // it is late; if the hint is sent again, that is harmless
	f.advance(maxHintPause)
	f.answerAll(applied)
	f.expectNoHints()
}

// staleAcknowledgement plays the scenario stale-hint-ack: an acknowledgement of an older set
// must not remove a newer hint.
func staleAcknowledgement(t *testing.T) string {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	f.storeHint(f.key(1), setOf("c", "2"), "b")
	e := f.sent[0]
	f.sent = nil
	f.reply(e, &core.Applied{})
	f.advance(2 * sweepPause)
	seen := 0
	f.answerAll(func(e core.Envelope) core.Message {
		seen = len(e.Msg.(*core.Apply).Set.Versions)
		return applied(e)
	})
	if seen != 2 || f.hintCount() != 0 {
		return fmt.Sprintf("the owner got %d of 2 versions; %d hints remain", seen, f.hintCount())
	}
	return ""
}

// lostDelivery plays the scenario lost-delivery: a hint that is removed when it is sent is
// lost with the message.
func lostDelivery(t *testing.T) string {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	f.sent = nil
	f.advance(time.Minute)
	if len(f.sent) == 0 {
		return "a hint whose message was lost is never sent again"
	}
	return ""
}

func hintScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "stale-hint-ack", Bug: "stale-hint-ack", Run: staleAcknowledgement},
		{Name: "lost-delivery", Bug: "hint-without-ack", Run: lostDelivery},
		{Name: "large-row", Bug: "large-row-as-key", Run: largeRow},
	}
}

func TestHintScenarios(t *testing.T) { coretest.RunScenarios(t, hintScenarios()) }

// TestOneOfTwoOwnersTakesHint checks that a hint for two owners is sent to the one that is
// alive, and remains for the dead one.
func TestOneOfTwoOwnersTakesHint(t *testing.T) {
	f := newFallback(t)
	f.setStatus("b", core.Dead)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.storeHint(f.key(1), setOf("a", "1"), "c")
	f.advance(time.Second)
	f.answerAll(func(e core.Envelope) core.Message {
		if e.To != "c" {
			t.Errorf("sent to %s", e.To)
		}
		return applied(e)
	})
	if p := f.replica.Hints().Pending; len(p) != 1 || p[0].Target != "b" {
		t.Errorf("the pending hints are %v", p)
	}
	if set, _ := f.replica.ReadHint(newKey(f.key(1)), &f.out); !set.Equal(setOf("a", "1")) {
		t.Errorf("the remaining hint is %v", set.Versions)
	}
}

// TestUnrelatedAnswersRemoveNoHint checks that only the answer to the current delivery removes
// a hint.
func TestUnrelatedAnswersRemoveNoHint(t *testing.T) {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	e := f.sent[0]
	good := core.Envelope{From: "b", To: "d", Req: e.Req, Reply: true, Msg: &core.Applied{}}
	for name, spoil := range map[string]func(e *core.Envelope){
		"from another node": func(e *core.Envelope) { e.From = "c" },
		"of another kind":   func(e *core.Envelope) { e.Msg = &core.Hinted{} },
		"to another request": func(e *core.Envelope) {
			e.Req = core.NewReqID(0, core.MachineHandoff, e.Req.Slot(), e.Req.Generation()+1)
		},
		"to a pull": func(e *core.Envelope) {
			e.Req = core.NewReqID(0, core.MachineHandoff, uint32(pullJob), e.Req.Generation())
		},
		"to no job": func(e *core.Envelope) {
			e.Req = core.NewReqID(0, core.MachineHandoff, uint32(jobCount), e.Req.Generation())
		},
	} {
		bad := good
		spoil(&bad)
		f.Deliver(f.now, &bad, &f.out)
		f.collect()
		if f.hintCount() != 1 {
			t.Fatalf("an answer %s removes the hint", name)
		}
	}
	f.SendFailed(f.now, &core.Envelope{To: "c", Req: e.Req}, &f.out)
	f.Deliver(f.now, &good, &f.out)
	f.collect()
	if f.hintCount() != 0 {
		t.Error("the right answer does not remove the hint")
	}
}

func TestPausesOfUnreachableOwnerGrow(t *testing.T) {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.storeHint(f.key(1), setOf("a", "1"), "c")
	var tried []time.Duration
	for range 9 {
		f.advance(0)
		for len(f.sent) == 0 {
			f.advance(100 * time.Millisecond)
		}
		for _, e := range f.sent {
			if e.To == "b" {
				tried = append(tried, f.now.Mono)
				f.SendFailed(f.now, &e, &f.out)
			} else {
				f.Deliver(f.now, &core.Envelope{From: e.To, To: "d", Req: e.Req, Reply: true, Msg: &core.Applied{}}, &f.out)
			}
		}
		f.sent = nil
		f.collect()
	}
	if p := f.replica.Hints().Pending; len(p) != 1 || p[0].Target != "b" {
		t.Errorf("the pending hints are %v", p)
	}
	for i := 2; i < len(tried); i++ {
		if last, pause := tried[i-1]-tried[i-2], tried[i]-tried[i-1]; pause < last || pause > maxHintPause+sweepPause {
			t.Errorf("pauses of %v and %v", last, pause)
		}
	}
	// A restart or a new address ends the pause.
	for name, change := range map[string]func(p *core.Peer){
		"start":   func(p *core.Peer) { p.Start++ },
		"address": func(p *core.Peer) { p.Addr += "'" },
	} {
		change(&f.peers[1])
		f.updateView(f.layout)
		f.advance(0)
		if len(f.sent) != 1 {
			t.Errorf("with another %s %d hints are sent at once; want 1", name, len(f.sent))
		}
		f.SendFailed(f.now, &f.sent[0], &f.out)
		f.sent = nil
		f.collect()
	}
}

func TestDeliveryContinuesAfterRestart(t *testing.T) {
	f := newFallback(t)
	for i := range 100 {
		f.storeHint(f.key(i), setOf("a", "1"), "b")
	}
	f.advance(0)
	acknowledged := 0
	f.answerAll(func(e core.Envelope) core.Message {
		if acknowledged++; acknowledged > 30 {
			return nil
		}
		return applied(e)
	})
	if f.hintCount() != 70 {
		t.Fatalf("%d hints remain", f.hintCount())
	}
	f.restart()
	for range 5 {
		f.advance(0)
		f.answerAll(applied)
	}
	if f.hintCount() != 0 || f.store.Len() != 0 {
		t.Errorf("%d hints and %d stored keys remain", f.hintCount(), f.store.Len())
	}
}

// TestHintsFollowTheirPartition checks that hints for an owner that has lost its partition go
// to the new owners, one of which is this node.
func TestHintsFollowTheirPartition(t *testing.T) {
	f := newFallback(t)
	next, err := f.layout.Plan(2, members("b", "c", "d", "e"), 3)
	if err != nil {
		t.Fatal(err)
	}
	f.peers = append(f.peers, core.Peer{ID: "e", Addr: "e", Start: 1, Status: core.Alive})
	f.setStatus("a", core.Dead)
	var ownKey []byte
	for i := range 40 {
		f.storeHint(f.key(i), setOf("c", "1"), "a")
		if next.Owns("d", next.Partition(f.key(i))) {
			ownKey = f.key(i)
		}
	}
	f.advance(time.Second)
	if len(f.sent) != 0 {
		t.Fatalf("sent to %v", f.sent[0].To)
	}
	f.updateView(next)
	got := map[string][]id.Node{}
	for range 20 {
		f.advance(time.Second)
		f.answerAll(func(e core.Envelope) core.Message {
			if m, ok := e.Msg.(*core.Apply); ok {
				got[m.Key.String()] = append(got[m.Key.String()], e.To)
				return applied(e)
			}
			return nil
		})
	}
	for i := range 40 {
		p := next.Partition(f.key(i))
		for _, owner := range next.Owners(p) {
			if owner != "d" && !slices.Contains(got[string(f.key(i))], owner) {
				t.Errorf("%s was not sent to %s", f.key(i), owner)
			}
		}
	}
	f.expectNoHints()
	if set, _ := f.replica.Read(newKey(ownKey), &f.out); !set.Equal(setOf("c", "1")) {
		t.Errorf("this node owns %s now, and its replica is %v", ownKey, set)
	}
}

// TestOwnHintAfterLayoutChangeIsPushed checks what happens to a hint that this node takes as
// an owner when it has just lost the partition: it pushes the key to the new owners.
func TestOwnHintAfterLayoutChangeIsPushed(t *testing.T) {
	f := newFallback(t)
	next, err := f.layout.Plan(2, members("b", "c", "d"), 3)
	if err != nil {
		t.Fatal(err)
	}
	f.setStatus("a", core.Dead)
	f.storeHint(f.key(1), setOf("c", "1"), "a")
	f.updateView(next)
	f.advance(0)
	acknowledged := f.sent
	if len(acknowledged) != 2 {
		t.Fatalf("%d messages are sent; want one to each of the other owners", len(acknowledged))
	}
	f.sent = nil
	last, err := next.Plan(3, members("b", "c", "e"), 3)
	if err != nil {
		t.Fatal(err)
	}
	f.peers = append(f.peers, core.Peer{ID: "e", Addr: "e", Start: 1, Status: core.Alive})
	f.updateView(last)
	f.sent = append(f.sent, acknowledged...)
	var pushed []id.Node
	for range 5 {
		f.answerAll(func(e core.Envelope) core.Message {
			pushed = append(pushed, e.To)
			return applied(e)
		})
		f.advance(time.Second)
	}
	if f.hintCount() != 0 || f.store.Len() != 0 || !slices.Contains(pushed, "e") {
		t.Errorf("%d hints and %d keys remain; sent to %v", f.hintCount(), f.store.Len(), pushed)
	}
}

// TestHintForItsOwnNode checks that a hint for the node that stores it goes to the owners of
// the key. No correct peer sends such a hint.
func TestHintForItsOwnNode(t *testing.T) {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("c", "1"), "d")
	var pushed []id.Node
	for range 5 {
		f.advance(time.Second)
		f.answerAll(func(e core.Envelope) core.Message {
			pushed = append(pushed, e.To)
			return applied(e)
		})
	}
	slices.Sort(pushed)
	if f.hintCount() != 0 || f.store.Len() != 0 || !slices.Equal(pushed, []id.Node{"a", "b", "c"}) {
		t.Errorf("%d hints and %d keys remain; sent to %v", f.hintCount(), f.store.Len(), pushed)
	}
}

func TestMarkersSendCurrentReplicaAndExpire(t *testing.T) {
	f := newFallback(t)
	key := f.key(1)
	f.setStatus("b", core.Dead)
	f.replica.Apply(newKey(key), setOf("a", "1"), &f.out)
	f.replica.Mark(f.now, newKey(key), []id.Node{"b"}, &f.out)
	f.replica.Apply(newKey(key), setOf("c", "2"), &f.out)
	f.collect()
	f.setStatus("b", core.Alive)
	f.advance(0)
	f.answerAll(func(e core.Envelope) core.Message {
		if n := len(e.Msg.(*core.Apply).Set.Versions); n != 2 {
			t.Errorf("%d of 2 versions are sent", n)
		}
		return applied(e)
	})
	if f.hintCount() != 0 {
		t.Fatalf("%d hints remain", f.hintCount())
	}

	f.setStatus("b", core.Dead)
	f.replica.Mark(f.now, newKey(key), []id.Node{"b"}, &f.out)
	f.collect()
	f.now.Wall += MarkerAge
	f.advance(2 * sweepInterval)
	if f.hintCount() != 0 || f.replica.Hints().Expired != 1 {
		t.Errorf("%d hints remain, %+v", f.hintCount(), f.replica.Hints())
	}
	if p, ok := f.replica.TakeDirty(); !ok || p != f.layout.Partition(key) {
		t.Errorf("partition %d is dirty: %v", p, ok)
	}
}

// TestRefusedHintIsRetried checks that a refused hint is sent again later.
func TestRefusedHintIsRetried(t *testing.T) {
	f := newFallback(t)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(0)
	f.answerAll(func(core.Envelope) core.Message { return &core.Refused{Why: core.RefusedOverloaded} })
	if f.hintCount() != 1 {
		t.Fatal("a refusal removes a hint")
	}
	f.advance(time.Second)
	f.answerAll(applied)
	f.expectNoHints()
}

// TestLongSweepsPause checks that a node with many gigabytes of hints for a dead owner does not read them all the time.
func TestLongSweepsPause(t *testing.T) {
	f := newFallback(t)
	f.setStatus("b", core.Dead)
	f.storeHint(f.key(1), setOf("a", "1"), "b")
	f.advance(time.Minute)
	f.now.Mono += sweepInterval
	f.sweeper.beginSweep(f.now)
	f.now.Mono += sweepInterval
	f.sweeper.endSweep(f.now)
	if at := f.sweeper.next(); at != f.now.Mono+sweepRest*sweepInterval {
		t.Errorf("after a sweep of %v the next one begins in %v", sweepInterval, at-f.now.Mono)
	}
}
