package admission

import (
	"math"
	"testing"
	"time"
)

func wantNext(t *testing.T, l *ByteLimiter[string], now time.Duration, want string, wantsMemory bool) *Reservation {
	t.Helper()
	work, r, _ := l.Next(now)
	if work != want || (r != nil) != wantsMemory {
		t.Fatalf("the next work is %q with %+v; want %q", work, r, want)
	}
	return r
}

func TestLargeWorkRunsAloneAndIsNotOvertaken(t *testing.T) {
	l := NewByteLimiter[string](100)
	first := l.TryReserve(0, 60)
	if l.TryReserve(0, 41) != nil {
		t.Fatal("the limit is exceeded")
	}
	l.Wait("huge", 1000, math.MaxInt64)
	l.Wait("tiny", 1, math.MaxInt64)
	if l.TryReserve(0, 1) != nil {
		t.Fatal("new work overtakes the waiting work")
	}
	wantNext(t, l, 0, "", false)
	l.Release(first)
	l.Release(first)
	huge := wantNext(t, l, 0, "huge", true)
	wantNext(t, l, 0, "", false)
	l.Release(huge)
	wantNext(t, l, 0, "tiny", true)
	if n, bytes := l.Waiting(); n+bytes != 0 || l.Due() != math.MaxInt64 {
		t.Errorf("%d pieces with %d bytes still wait", n, bytes)
	}
}

func TestStalledWorkLosesItsReservation(t *testing.T) {
	l := NewByteLimiter[string](100)
	stalled := l.TryReserve(0, 100)
	l.Wait("patient", 100, math.MaxInt64)
	l.Wait("hurried", 100, minLease/2)
	wantNext(t, l, l.Due(), "hurried", false)
	if l.Due() != minLease {
		t.Fatalf("the limiter is due at %v", l.Due())
	}
	wantNext(t, l, minLease, "patient", true)
	l.Release(stalled)
	if l.TryReserve(minLease, 1) != nil {
		t.Error("the end of the stalled work has released its bytes again")
	}
}

func TestOverdueWorkIsLimited(t *testing.T) {
	l := NewByteLimiter[string](100)
	var all []*Reservation
	fill := func(now time.Duration) (begun int) {
		for r := l.TryReserve(now, 10); r != nil; r = l.TryReserve(now, 10) {
			all = append(all, r)
			begun++
		}
		return begun
	}
	for lease, want := range []int{10, 10, 1, 1} {
		if got := fill(time.Duration(lease) * minLease); got != want {
			t.Errorf("after %d leases, %d pieces of work begin; want %d", lease, got, want)
		}
	}
	for _, r := range all {
		l.Release(r)
	}
	if got := fill(4 * minLease); got != 10 {
		t.Errorf("after all work has ended, %d pieces begin; want 10", got)
	}
}
