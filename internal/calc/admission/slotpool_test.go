package admission

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

const rate = 1 << 20

func newPool(slots int) *SlotPool {
	pool := &SlotPool{}
	pool.Limit(0, slots, rate)
	return pool
}

// TestSlotPoolWithoutLimit checks that the zero value never makes work wait.
func TestSlotPoolWithoutLimit(t *testing.T) {
	var pool SlotPool
	slots := make([]Slot, 100)
	for i := range slots {
		pool.Charge(0, &slots[i], 1<<30)
		if !pool.MayStep(0, &slots[i]) || pool.Contended() {
			t.Fatalf("work %d must wait", i)
		}
		pool.Charge(0, &slots[i], 1<<30)
		if !pool.MayStep(0, &slots[i]) {
			t.Fatalf("work %d must pause", i)
		}
	}
	pool.Limit(0, 1, rate)
	if pool.InUse() != len(slots) || !pool.Contended() {
		t.Errorf("%d slots are in use after a limit is set; want %d until they are released", pool.InUse(), len(slots))
	}
}

// TestSlotsAreTakenInTurns checks that waiting work gets the slot in the order of its
// requests, and that a holder goes to the end of the queue.
func TestSlotsAreTakenInTurns(t *testing.T) {
	pool := newPool(1)
	var a, b, c Slot
	if !pool.MayStep(0, &a) || pool.MayStep(0, &b) || pool.MayStep(0, &c) {
		t.Fatal("the only slot was not given to the first one")
	}
	if pool.MayContinue(0, &a) {
		t.Error("a holder may continue while others wait")
	}
	holder := &a
	for _, next := range []*Slot{&b, &c, &a, &b} {
		if pool.MayStep(0, holder) {
			t.Fatal("a holder keeps the slot while others wait")
		}
		if !pool.MayStep(0, next) || pool.InUse() != 1 || len(pool.queue) != 2 {
			t.Fatalf("%d slots in use and %d waiting; the states are %d %d %d", pool.InUse(), len(pool.queue), a.state, b.state, c.state)
		}
		holder = next
	}
}

// TestReleaseWithoutSlot checks that Release also ends the wait for a slot and the offer of
// one.
func TestReleaseWithoutSlot(t *testing.T) {
	pool := newPool(1)
	var a, b, c, d Slot
	pool.MayStep(0, &a)
	pool.MayStep(0, &b)
	pool.MayStep(0, &c)
	pool.MayStep(0, &d)
	pool.Release(0, &b)
	if pool.Demand() != 3 {
		t.Errorf("demand is %d slots; want 3", pool.Demand())
	}
	pool.Release(0, &a) // c is offered the slot, because b has left the queue
	if pool.Next() != 0 || c.state != offered {
		t.Fatalf("the states are %d %d %d", b.state, c.state, d.state)
	}
	pool.Release(0, &c)
	if !pool.MayStep(0, &d) || pool.InUse() != 1 || pool.Demand() != 1 {
		t.Errorf("%d slots in use, demand %d; the states are %d %d %d", pool.InUse(), pool.Demand(), b.state, c.state, d.state)
	}
}

// TestOfferedSlotIsTakenBack checks that the next one gets a slot that nobody takes.
func TestOfferedSlotIsTakenBack(t *testing.T) {
	pool := newPool(1)
	var a, b, c Slot
	pool.MayStep(0, &a)
	pool.MayStep(0, &b)
	pool.MayStep(0, &c)
	pool.EndRound(0)
	pool.Release(0, &a)
	if pool.Next() != 0 || pool.RetryAt(&b) != 0 || pool.RetryAt(&c) != never {
		t.Fatalf("next %v, retries at %v and %v; want the second one to retry now", pool.Next(), pool.RetryAt(&b), pool.RetryAt(&c))
	}
	pool.EndRound(0) // offered since the previous round, so it may still be taken
	if b.state != offered {
		t.Fatal("the offer ended before the slot could be taken")
	}
	pool.EndRound(0)
	if b.state != idle || pool.Next() != 0 || !pool.MayStep(0, &c) || pool.Next() != never {
		t.Errorf("the third one did not get the slot that the second one did not take: %d %d", b.state, c.state)
	}
}

// TestSlotIsPaidFor checks that work is limited to the rate of its slot, and that a slot
// becomes free only when its cost is paid.
func TestSlotIsPaidFor(t *testing.T) {
	pool := newPool(1)
	var a, b Slot
	now, spent := time.Duration(0), 0
	for now < time.Second {
		if !pool.MayStep(now, &a) {
			now = pool.RetryAt(&a)
			continue
		}
		pool.Charge(now, &a, MessageCost)
		spent += MessageCost
	}
	if most := rate + int(maxDebt.Seconds()*rate) + MessageCost; spent < rate || spent > most {
		t.Errorf("%d bytes in a second; the rate is %d, and at most %d are allowed", spent, rate, most)
	}
	now = a.paidAt
	pool.MayStep(now, &a)
	pool.Charge(now, &a, rate)
	pool.Release(now, &a)
	if pool.MayStep(now, &b) || pool.InUse() != 1 || pool.Demand() != 1 || pool.Next() != now+time.Second {
		t.Fatalf("%d slots in use, next %v; want the slot to become free at %v, when it is paid", pool.InUse(), pool.Next(), now+time.Second)
	}
	if pool.MayStep(now, &a); a.state != resting || pool.MayStep(now+time.Second/2, &a) {
		t.Error("work that starts again does not pause for its old cost")
	}
	now += time.Second
	if pool.MayStep(now, &a) || !pool.MayStep(now, &b) {
		t.Error("the paid slot was not given to the one that waits")
	}
}

// TestUnpaidCostUsesNewRate checks that work with an old cost continues earlier after the rate
// has grown.
func TestUnpaidCostUsesNewRate(t *testing.T) {
	pool := newPool(1)
	var a Slot
	pool.MayStep(0, &a)
	pool.Charge(0, &a, 8*rate)
	pool.Limit(4*time.Second, 1, 2*rate)
	if at := pool.RetryAt(&a); at != 6*time.Second {
		t.Errorf("it continues at %v; want 6s, because half was paid in the first 4s", at)
	}
	pool.Release(4*time.Second, &a)
	pool.Limit(5*time.Second, 1, rate)
	if a.paidAt != 7*time.Second {
		t.Errorf("the cost is paid at %v; want 7s", a.paidAt)
	}
}

// TestFewerSlotsAreGivenBack checks that work stops at its next step if there are fewer slots.
func TestFewerSlotsAreGivenBack(t *testing.T) {
	pool := newPool(2)
	var a, b Slot
	if !pool.MayStep(0, &a) || !pool.MayStep(0, &b) {
		t.Fatal("two slots were not given")
	}
	pool.Limit(0, 0, rate)
	if pool.InUse() != 2 || pool.MayStep(0, &a) || pool.InUse() != 1 || pool.MayStep(0, &b) || pool.InUse() != 0 {
		t.Errorf("%d slots are in use; want 0", pool.InUse())
	}
	if pool.WaitCount() != 2 {
		t.Errorf("%d waits; want 2", pool.WaitCount())
	}
	pool.Limit(0, 1, rate)
	if !pool.MayStep(0, &a) || pool.MayStep(0, &b) {
		t.Error("the slot was not given to the first one")
	}
}

// TestAllWorkContinues checks with random work and limits that new work starts only with a
// free slot, and that all waiting work gets a slot again and again.
func TestAllWorkContinues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const most = 4
		pool, works := newPool(most), make([]Slot, rapid.IntRange(1, 2*most).Draw(t, "works"))
		now, slots := time.Duration(0), most
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			before := pool.InUse()
			s := &works[rapid.IntRange(0, len(works)-1).Draw(t, "work")]
			switch rapid.IntRange(0, 4).Draw(t, "what") {
			case 0:
				slots = rapid.IntRange(1, most).Draw(t, "slots")
				pool.Limit(now, slots, rate)
			case 1:
				pool.Release(now, s)
			case 2:
				now += time.Duration(rapid.IntRange(0, 300).Draw(t, "ms")) * time.Millisecond
				pool.EndRound(now)
			default:
				if pool.MayStep(now, s) {
					pool.Charge(now, s, rapid.IntRange(0, rate/8).Draw(t, "cost"))
				}
			}
			if pool.InUse() > max(before, slots) {
				t.Fatalf("%d slots are in use of %d; there were %d before", pool.InUse(), slots, before)
			}
		}
		steps := make([]int, len(works))
		for range 20 * len(works) {
			now += time.Second
			for i := range works {
				if pool.MayStep(now, &works[i]) {
					steps[i]++
				}
			}
			pool.EndRound(now)
		}
		for i, n := range steps {
			if n < 10 {
				t.Errorf("work %d of %d did %d steps with %d slots", i, len(works), n, slots)
			}
		}
	})
}

// TestUnpaidSlotBecomesFree checks that a released slot counts as in use until it is paid, and
// that the shard is woken then, even if nobody waits.
func TestUnpaidSlotBecomesFree(t *testing.T) {
	var pool SlotPool
	var s Slot
	pool.Limit(0, 1, 1000)
	if !pool.MayStep(0, &s) {
		t.Fatal("the only slot was not given")
	}
	pool.Charge(0, &s, 500)
	pool.Release(0, &s)
	if at := pool.Next(); at != 500*time.Millisecond || pool.InUse() != 1 {
		t.Errorf("%d slots are in use, and the shard is woken at %v; want one until 500ms", pool.InUse(), at)
	}
	if pool.EndRound(500 * time.Millisecond); pool.InUse() != 0 || pool.Next() != never {
		t.Errorf("%d slots are in use after that, and the shard is woken at %v", pool.InUse(), pool.Next())
	}
}

// TestPausedSlotIsTakenBack checks that work which is no longer needed after its pause does not keep the only slot.
func TestPausedSlotIsTakenBack(t *testing.T) {
	for name, released := range map[string]bool{"between two steps": false, "before its first step": true} {
		pool := newPool(1)
		var paused, other Slot
		pool.MayStep(0, &paused)
		if pool.Charge(0, &paused, rate); released {
			pool.Release(0, &paused)
		}
		if pool.MayStep(0, &paused) || pool.RetryAt(&paused) != time.Second {
			t.Fatalf("%s: the work does not pause for a second", name)
		}
		if at := pool.Next(); at != time.Second {
			t.Errorf("%s: the pool is due at %v", name, at)
		}
		for pool.Next() <= time.Second {
			pool.EndRound(time.Second)
		}
		if !pool.MayStep(time.Second, &other) {
			t.Errorf("%s: other work gets no slot", name)
		}
	}
}
