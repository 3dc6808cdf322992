package handoff

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// slots sets the number of the shard's background slots.
func (b *bench) slots(n int) { b.pool.Limit(b.now.Mono, n, 0) }

// expect fails unless these numbers of messages are sent and slots are in use.
func (b *bench) expect(when string, sent, held int) {
	b.t.Helper()
	if len(b.sent) != sent || b.pool.InUse() != held {
		b.t.Fatalf("%s %d messages are sent and %d slots in use; want %d and %d", when, len(b.sent), b.pool.InUse(), sent, held)
	}
}

// TestHintsHoldASlot checks that hints are sent only with a slot, which becomes free when they
// are complete.
func TestHintsHoldASlot(t *testing.T) {
	f := newFallback(t)
	f.setStatus("b", core.Dead)
	f.storeHint(f.key(0), setOf("a", "1"), "b")
	f.slots(0)
	f.setStatus("b", core.Alive)
	f.advance(time.Minute)
	f.expect("without a slot", 0, 0)
	f.slots(1)
	f.tick(0)
	f.expect("with one", 1, 1)
	f.answerAll(applied)
	f.tick(0)
	f.expect("afterwards", 0, 0)
	f.expectNoHints()
}

// TestPullsHoldASlotEach checks that no more partitions are pulled at once than there are
// slots.
func TestPullsHoldASlotEach(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.slots(0)
	b.view(core.PhaseCopy, old, next)
	b.tick(time.Minute)
	b.expect("without a slot", 0, 0)
	b.slots(1)
	for steps := 0; len(b.puller.pulls) > 0 && steps < 100; steps++ {
		b.tick(0)
		b.expect("with one", 1, 1)
		b.answerAll(func(core.Envelope) core.Message {
			if len(b.sent) > 0 {
				t.Errorf("%d more chunks are requested with one slot", len(b.sent))
			}
			return &core.PullReply{Done: true}
		})
	}
	b.expect("afterwards", 0, 0)
	if r := b.last(); r.PullsLeft != 0 || r.Synced != next.Name() {
		t.Errorf("at the end: %+v", r)
	}
}

// A source can ask for any pause. It gets at most admission.MaxPause, in which the pull holds no slot.
func TestPullPausesForItsSource(t *testing.T) {
	old, next := layouts(t)
	b := newBench(t, "d")
	b.slots(maxPulls)
	b.view(core.PhaseCopy, old, next)
	b.tick(0)
	if len(b.sent) == 0 {
		t.Fatal("no chunk is requested")
	}
	b.answerAll(func(core.Envelope) core.Message { return &core.PullReply{Done: true, Pause: time.Hour} })
	b.tick(admission.MaxPause - 1)
	b.expect("during the pause", 0, 0)
	if b.tick(1); len(b.sent) == 0 {
		t.Error("no chunk is requested after the pause")
	}
}

// TestTimedOutPullsHoldNoSlot checks that fewer partitions are pulled at once while sources do
// not answer, and that paused pulls leave the only slot to the others.
func TestTimedOutPullsHoldNoSlot(t *testing.T) {
	old, next := layouts(t)
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		b := newBench(t, "d")
		b.slots(1)
		b.view(core.PhaseCopy, old, next)
		for step := 0; step < 1000 && len(b.puller.pulls) > 0; step++ {
			if step > 200 || rng.IntN(40) == 0 {
				b.answerAll(emptyChunk)
			}
			b.sent = nil
			b.tick(100 * time.Millisecond)
			b.pool.EndRound(b.now.Mono)
		}
		if len(b.puller.pulls) > 0 || b.pool.InUse() > 0 {
			t.Errorf("seed %d: %d pulls remain, %d slots are in use", seed, len(b.puller.pulls), b.pool.InUse())
		}
	}
}

// TestPushesHoldASlot checks that unowned keys are pushed only with a slot, and that other
// work gets the slot before a push is repeated.
func TestPushesHoldASlot(t *testing.T) {
	old, _ := layouts(t)
	b := newBench(t, "d")
	key := keysIn(old, ring.Partition(3), 1)[0]
	b.replica.Apply(newKey(key), setOf("d", "unowned"), &b.out)
	b.collect()
	b.slots(0)
	b.view(core.PhaseDone, old)
	b.tick(time.Minute)
	b.expect("without a slot", 0, 0)
	b.slots(1)
	b.tick(0)
	b.expect("with one", 3, 1)
	b.sent = nil // nobody answers
	other := new(admission.Slot)
	if b.pool.MayStep(b.now.Mono, other) {
		t.Fatal("the slot is free while a push waits for answers")
	}
	b.tick(chunkTimeout)
	b.expect("while other work waits", 0, 1)
	if !b.pool.MayStep(b.now.Mono, other) {
		t.Fatal("the push kept the slot while other work waits")
	}
	b.pool.Release(b.now.Mono, other)
	b.tick(0)
	b.expect("afterwards", 3, 1)
	for b.store.Len() > 0 && len(b.sent) > 0 {
		b.answerAll(applied)
		b.tick(0)
	}
	b.expect("at the end", 0, 0)
	if b.store.Len() != 0 {
		t.Errorf("%d keys remain", b.store.Len())
	}
}

// TestPushPausesForItsOwners checks that a node that leaves asks for the next list only after the pause that an owner wants.
func TestPushPausesForItsOwners(t *testing.T) {
	old := onePartition(t, 2, "a", "b", "c")
	leaver := old.Owners(0)[0]
	next, err := old.Plan(2, members(slices.DeleteFunc([]id.Node{"a", "b", "c"}, func(n id.Node) bool { return n == leaver })...), 2)
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, "a", "b", "c")
	c.view(core.PhaseDone, "", old)
	for _, key := range keysIn(old, 0, 3*pushWindow) {
		c.apply(key, setOf("a", strings.Repeat("x", 200)), "a", "b", "c")
	}
	lists := 0
	c.OnDeliver = func(e *core.Envelope) {
		if m, ok := e.Msg.(*core.BucketReply); ok {
			lists, m.Pause = lists+1, admission.MaxPause
		}
	}
	c.view(core.PhaseDone, leaver, next)
	if c.runFor(admission.MaxPause - 100*time.Millisecond); lists != 2 {
		t.Errorf("the two owners have sent %d lists before their pause is over", lists)
	}
	if c.run(); c.nodes[leaver].countKeys() != 0 {
		t.Errorf("%s still has %d keys", leaver, c.nodes[leaver].countKeys())
	}
}

// Hints go at the rate that their owner names. An owner that names none gets a fixed one.
func TestRateOfHints(t *testing.T) {
	const windows, windowCost = 5, hintWindow * admission.MessageCost
	for _, c := range []struct {
		owner       string
		rate        int64
		least, most int // seconds for each window but the first
	}{
		{"idle", 100 * windowCost, 0, 1},
		{"busy", windowCost / 4, 3, 6},
		{"unmeasured", 0, 1, 2},
	} {
		f := newFallback(t)
		f.setStatus("b", core.Dead)
		for i := range windows * hintWindow {
			f.storeHint(f.key(i), setOf("a", "1"), "b")
		}
		f.pool.Limit(f.now.Mono, 1, 1<<30)
		f.pool.LimitRemote(windowCost)
		f.setStatus("b", core.Alive)
		began := f.now.Mono
		for f.hintCount() > 0 && f.now.Mono-began < time.Minute {
			f.answerAll(func(core.Envelope) core.Message { return &core.Applied{Rate: c.rate} })
			f.tick(10 * time.Millisecond)
		}
		if took := int((f.now.Mono - began) / (windows - 1) / time.Second); took < c.least || took >= c.most {
			t.Errorf("%s owner: a window took %d s; want at least %d, and less than %d", c.owner, took, c.least, c.most)
		}
	}
}
