package admission

import (
	"testing"
	"time"
)

const mib = 1 << 20

// busyNode has a limiter, work that uses its whole rate, and clients whose latency follows from that rate.
type busyNode struct {
	*SlotLimiter
	now     time.Duration
	work    bool
	latency func(rate int64) time.Duration // nil: there are no clients
}

// run lets some time pass, and returns the average rate and the share of the time with latencies above a limit.
func (n *busyNode) run(d, limit time.Duration) (average int64, slow float64) {
	const step = 100 * time.Millisecond
	steps := int64(d / step)
	for range steps {
		n.now += step
		rate := int64(0)
		if n.work {
			rate = n.BytesPerSecond()
		}
		var latencies []time.Duration
		if n.latency != nil {
			for range 200 {
				latencies = append(latencies, n.latency(rate))
			}
			if n.latency(rate) > limit {
				slow += 1 / float64(steps)
			}
		}
		n.Add(n.now, latencies, Work{Cost: rate / int64(time.Second/step), Paused: n.work})
		n.Adjust(n.now)
		average += rate / steps
	}
	return average, slow
}

// growing returns latencies that are twice those at rest at a rate.
func growing(rest time.Duration, doubled int64) func(int64) time.Duration {
	return func(rate int64) time.Duration {
		return rest + time.Duration(float64(rest)*float64(rate)/float64(doubled))
	}
}

func TestRateGrowsWithoutClientsAndReturns(t *testing.T) {
	n := busyNode{SlotLimiter: NewSlotLimiter(DefaultLimits()), work: true}
	if n.run(3*time.Second, 0); n.BytesPerSecond() < 1000*mib {
		t.Errorf("after 3 s the rate is %d MiB/s", n.BytesPerSecond()/mib)
	}
	n.work = false
	if n.run(5*time.Second, 0); n.BytesPerSecond() != 32*mib || n.Next() < time.Hour {
		t.Errorf("without work the rate is %d, and the next check is at %v", n.BytesPerSecond(), n.Next())
	}
}

func TestRateOfTheOperatorIsALimit(t *testing.T) {
	for _, limit := range []int64{mib, 100 * mib} {
		limits := DefaultLimits()
		limits.BytesPerSecond = limit
		n := busyNode{SlotLimiter: NewSlotLimiter(limits), work: true}
		if n.run(time.Minute, 0); n.BytesPerSecond() != limit {
			t.Errorf("the rate is %d; want %d", n.BytesPerSecond(), limit)
		}
	}
}

func TestRateFollowsTheLatency(t *testing.T) {
	for _, rest := range []time.Duration{4 * time.Millisecond, 30 * time.Millisecond} {
		for _, doubled := range []int64{40 * mib, 800 * mib} {
			n := busyNode{SlotLimiter: NewSlotLimiter(DefaultLimits()), latency: growing(rest, doubled)}
			n.run(time.Minute, 0)
			n.work = true
			if average, slow := n.run(5*time.Minute, 2*rest); average < doubled/4 || slow > 0 {
				t.Errorf("%v at rest, doubled at %d MiB/s: the work moves %d MiB/s, and %.3f of the time is slow", rest, doubled/mib, average/mib, slow)
			}
		}
	}
}

// A copy takes hours, in which clients come and go.
func TestLatencyAtRestIsLearntAgain(t *testing.T) {
	n := busyNode{SlotLimiter: NewSlotLimiter(DefaultLimits()), work: true}
	for _, rest := range []time.Duration{5 * time.Millisecond, 40 * time.Millisecond, 5 * time.Millisecond} {
		n.latency = growing(rest, 200*mib)
		n.run(2*time.Minute, 0)
		if average, slow := n.run(time.Minute, 3*rest); average < 30*mib || slow > 0 {
			t.Errorf("%v at rest: the work moves %d MiB/s, and %.3f of the time is slow", rest, average/mib, slow)
		}
	}
}

// A disk stalls now and then, whatever the rate is.
func TestStallsAtRestDoNotHoldTheWorkBack(t *testing.T) {
	n := busyNode{SlotLimiter: NewSlotLimiter(DefaultLimits())}
	n.latency = func(rate int64) time.Duration {
		if n.now%(1700*time.Millisecond) == 0 {
			return 60 * time.Millisecond
		}
		return growing(5*time.Millisecond, 50*mib)(rate)
	}
	n.run(time.Minute, 0)
	n.work = true
	if average, slow := n.run(5*time.Minute, 120*time.Millisecond); average < 50*mib || slow > 0 {
		t.Errorf("the work moves %d MiB/s, and %.3f of the time is slow", average/mib, slow)
	}
}

func TestWorkKeepsItsFloor(t *testing.T) {
	n := busyNode{SlotLimiter: NewSlotLimiter(DefaultLimits()), latency: growing(time.Millisecond, mib/100)}
	n.run(time.Minute, 0)
	n.work = true
	if average, _ := n.run(time.Minute, 0); average < 3*mib || average > 5*mib {
		t.Errorf("the work moves %d bytes a second; want a tenth of 32 MiB", average)
	}
}

func TestSourceAsksForPauses(t *testing.T) {
	var p SlotPool
	if pause := p.Serve(0, mib); pause != 0 {
		t.Errorf("without a limit the pause is %v", pause)
	}
	p.Limit(0, 2, 5*mib)
	for i, want := range []time.Duration{100 * time.Millisecond, 200 * time.Millisecond} {
		if pause := p.Serve(0, mib); pause != want {
			t.Errorf("pause %d is %v; want %v", i, pause, want)
		}
	}
	if pause := p.Serve(0, 100*mib); pause != MaxPause {
		t.Errorf("the pause is %v; want at most %v", pause, MaxPause)
	}
	if w := p.TakeWork(); w.Cost != 102*mib || !w.Paused || p.TakeWork() != (Work{}) {
		t.Errorf("the pool reports %+v", w)
	}
}

// The rate of a node grows only while a peer waits for it.
func TestKeysOfPeersShowWhetherTheRateLimitsThem(t *testing.T) {
	for keysAtOnce, want := range map[int]bool{1: false, 5: true} {
		var p SlotPool
		p.Limit(0, 2, 1000*MessageCost) // a key takes a millisecond
		for i := range 100 {
			if rate := p.ServeKey(time.Duration(i/keysAtOnce)*maxDebt, MessageCost); rate != 1000*MessageCost {
				t.Fatalf("the peer gets the rate %d; want that of one slot", rate)
			}
		}
		if w := p.TakeWork(); w.Cost != 100*MessageCost || w.Paused != want {
			t.Errorf("with %d keys at once the pool reports %+v", keysAtOnce, w)
		}
	}
}
