package admission

import (
	"slices"
	"testing"
	"time"
)

func limits() SlotLimits {
	return SlotLimits{Target: 100 * time.Millisecond, MinSlots: 1, MaxSlots: 10, Window: 1000, BytesPerSecond: 1 << 20}
}

// feed adds a second of requests with one latency, in steps. It returns the number of slots
// after each step.
func feed(l *SlotLimiter, from time.Duration, latency time.Duration) (slots []int) {
	const steps, requests = 8, 8000
	for i := range steps {
		now := from + time.Duration(i)*time.Second/steps
		l.Add(now, slices.Repeat([]time.Duration{latency}, requests/steps))
		l.Adjust(now)
		slots = append(slots, l.Slots())
	}
	return slots
}

func TestSlotsShrinkAndGrow(t *testing.T) {
	l := NewSlotLimiter(limits())
	if got := feed(l, time.Second, 50*time.Millisecond); l.Slots() != 10 || l.Next() != never {
		t.Errorf("slots %v below the target; want 10, and no further check", got)
	}
	if got := feed(l, 2*time.Second, 150*time.Millisecond); !slices.Equal(got, []int{5, 5, 2, 2, 1, 1, 1, 1}) {
		t.Errorf("slots %v above the target; want half as many every quarter of a second", got)
	}
	if got := feed(l, 3*time.Second, 90*time.Millisecond); slices.Max(got) > 1 {
		t.Errorf("slots %v just below the target; want no change", got)
	}
	for second := range 9 {
		feed(l, time.Duration(4+second)*time.Second, 75*time.Millisecond)
		if want := 2 + second; l.Slots() != want {
			t.Errorf("%d slots after %d s a little further below the target; want %d", l.Slots(), second+1, want)
		}
	}
	if l.Next() != never {
		t.Errorf("next check at %v with MaxSlots slots", l.Next())
	}
}

// TestFewSamplesLimitNothing checks that a limit needs MinSamples samples.
func TestFewSamplesLimitNothing(t *testing.T) {
	l := NewSlotLimiter(limits())
	slow := slices.Repeat([]time.Duration{time.Minute}, MinSamples-1)
	l.Add(time.Second, slow)
	if _, known := l.P99(); known || l.Adjust(time.Second) {
		t.Errorf("%d slots after %d requests", l.Slots(), len(slow))
	}
	l.Add(time.Second, slow[:1])
	if p99, known := l.P99(); !known || p99 < time.Minute || !l.Adjust(time.Second) || l.Slots() != 5 {
		t.Errorf("%d slots with a p99 of %v, known %v; want 5", l.Slots(), p99, known)
	}
}

// TestOneSlowRequestInAHundred checks that one slow request in a hundred does not change the
// p99.
func TestOneSlowRequestInAHundred(t *testing.T) {
	l := NewSlotLimiter(limits())
	latencies := slices.Repeat([]time.Duration{time.Millisecond}, 990)
	latencies = append(latencies, slices.Repeat([]time.Duration{time.Second}, 10)...)
	l.Add(time.Second, latencies)
	if l.Adjust(time.Second) {
		t.Errorf("%d slots with 10 slow requests of 1000", l.Slots())
	}
	l.Add(time.Second, []time.Duration{time.Second}) // it replaces a fast one
	if !l.Adjust(time.Second) {
		t.Errorf("%d slots with 11 slow requests of 1000", l.Slots())
	}
}

// The slow requests of a stall stay among the latest thousand for five seconds here.
func TestOneStallHalvesTheSlotsOnce(t *testing.T) {
	l := NewSlotLimiter(DefaultLimits())
	var now time.Duration
	slotsAfter := func(d time.Duration) int {
		for range d / (100 * ms) {
			now += 100 * ms
			l.Add(now, slices.Repeat([]time.Duration{ms}, 20))
			l.Adjust(now)
		}
		return l.Slots()
	}
	slotsAfter(time.Minute)
	l.Add(now, slices.Repeat([]time.Duration{200 * ms}, 40))
	if got := slotsAfter(time.Second); got != 5 {
		t.Errorf("%d slots a second after the stall; want 5", got)
	}
	if got := slotsAfter(500 * ms); got != 10 {
		t.Errorf("%d slots after a second of fast requests; want 10", got)
	}
}

func TestFewSlowClientsKeepTheSlotsDown(t *testing.T) {
	l := NewSlotLimiter(limits())
	for now := time.Duration(0); now < time.Minute; now += 100 * ms {
		if now%(500*ms) == 0 {
			l.Add(now, []time.Duration{500 * ms})
		}
		if l.Adjust(now); now > 20*time.Second && l.Slots() != 1 {
			t.Fatalf("%d slots at %v; want 1", l.Slots(), now)
		}
	}
}

func TestSlotsComeBackWithoutRequests(t *testing.T) {
	l := NewSlotLimiter(limits())
	feed(l, time.Second, time.Second)
	if l.Slots() != 1 {
		t.Fatalf("%d slots; want 1", l.Slots())
	}
	for l.Next() < 3500*ms {
		now := l.Next()
		if l.Adjust(now); now < 2500*ms && l.Slots() > 1 {
			t.Fatalf("%d slots at %v; want 1", l.Slots(), now)
		}
	}
	if p99, _ := l.P99(); l.Slots() != 10 || p99 < time.Second {
		t.Errorf("%d slots and a p99 of %v; want 10, and still the p99 of the latest requests", l.Slots(), p99)
	}
}
