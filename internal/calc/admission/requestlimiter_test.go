package admission

import (
	"testing"
	"time"
)

const target = 100 * time.Millisecond

// nextInterval ends an interval in which these numbers of requests were fast and slow. It
// returns the decision about the next one, while none waits.
func (l *RequestLimiter) nextInterval(now *time.Duration, fast, slow, running int) Decision {
	for range fast {
		l.Finished(target, true)
	}
	for range slow {
		l.Finished(target+1, true)
	}
	*now += interval
	return l.Admit(*now, running, 0)
}

func TestNoLimitWhileRequestsAreFast(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	for range 20 {
		if got := l.nextInterval(&now, 25, 75, 9_999); got != Begin {
			t.Fatalf("decision %d although a quarter of the requests is fast", got)
		}
	}
	if l.nextInterval(&now, 25, 75, 10_000) != Wait || l.Limit() != 10_000 {
		t.Error("more than maxRunning requests may run")
	}
}

func TestOverloadHalvesRunningRequests(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	for _, want := range []int{2000, 1000, 500, 250, 125, 62, MinRunning, MinRunning} {
		l.nextInterval(&now, 24, 76, min(4000, l.Limit()))
		if l.Limit() != want {
			t.Fatalf("limit %d; want %d", l.Limit(), want)
		}
	}
	if got := l.nextInterval(&now, 24, 76, MinRunning); got != Wait {
		t.Errorf("decision %d at the limit", got)
	}
	if got := l.nextInterval(&now, 24, 76, MinRunning-1); got != Begin {
		t.Errorf("decision %d below the smallest limit", got)
	}
	intervals := 0
	for ; l.Limit() < 10_000; intervals++ {
		before := l.Limit()
		l.nextInterval(&now, 100, 0, l.Limit())
		if l.Limit() <= before || l.Limit() > before+before/4 && intervals > 0 {
			t.Fatalf("limit %d after %d", l.Limit(), before)
		}
	}
	if intervals < 10 || intervals > 40 {
		t.Errorf("the limit ended after %d intervals", intervals)
	}
}

// TestLimitWhenNoRequestEnds checks that many running requests of which none ends count as an
// overload.
func TestLimitWhenNoRequestEnds(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	l.nextInterval(&now, 0, 0, 2*MinRunning-1)
	if l.Limit() != 10_000 {
		t.Errorf("limit %d with few running requests", l.Limit())
	}
	l.nextInterval(&now, 0, 0, 1000)
	if l.Limit() != 500 {
		t.Errorf("limit %d with a thousand running requests that do not end; want 500", l.Limit())
	}
}

// TestLocalRequestsSetNoLimit checks that requests that ask no other node show that requests
// end, and nothing else.
func TestLocalRequestsSetNoLimit(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	for range 30 {
		for range 500 {
			l.Finished(target, false)
		}
		if l.nextInterval(&now, 0, 0, 1000); l.Limit() != 10_000 {
			t.Fatalf("limit %d although requests end", l.Limit())
		}
	}
}

// TestFewSlowRequestsSetNoLimit checks that a few slow requests of an idle node are no
// overload.
func TestFewSlowRequestsSetNoLimit(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	for range 30 {
		if l.nextInterval(&now, 0, minEnded/10, 8); l.Limit() != 10_000 {
			t.Fatalf("limit %d", l.Limit())
		}
	}
}

func TestLate(t *testing.T) {
	for _, test := range []struct {
		arrived, deadline time.Duration
		want              bool
	}{
		{9 * time.Second, 11 * time.Second, false},
		{9*time.Second - 1, 11 * time.Second, true},
		{10 * time.Second, 10 * time.Second, true},
		{9 * time.Second, 10 * time.Second, true},
		{time.Second, 9 * time.Second, true},
	} {
		if got := Late(10*time.Second, test.arrived, test.deadline); got != test.want {
			t.Errorf("arrived at %v, due at %v: late %v at 10s", test.arrived, test.deadline, got)
		}
		at := LateAt(test.arrived, test.deadline)
		if test.deadline > test.arrived && (!Late(at, test.arrived, test.deadline) || Late(at-2, test.arrived, test.deadline)) {
			t.Errorf("arrived at %v, due at %v: not late from %v on", test.arrived, test.deadline, at)
		}
	}
}

// TestWaitingRequests checks that as many requests may wait as end within an interval, that
// others are refused, and that the waiting ones begin first.
func TestWaitingRequests(t *testing.T) {
	l, now := NewRequestLimiter(target, 10_000), time.Second
	l.nextInterval(&now, 0, 100, 200) // at most 100 may run
	for range 20 {
		for range 900 {
			l.Finished(0, false)
		}
		l.nextInterval(&now, 100, 0, 100)
	}
	limit := l.Limit()
	for _, test := range []struct {
		running, waiting int
		want             Decision
	}{
		{limit - 1, 0, Begin},
		{limit - 1, 1, Wait},
		{limit, 0, Wait},
		{limit, 999, Wait},
		{limit, 1000, Refuse},
	} {
		if got := l.Admit(now, test.running, test.waiting); got != test.want {
			t.Errorf("%d running, %d waiting: decision %d; want %d", test.running, test.waiting, got, test.want)
		}
	}
	if l.MayBegin(now, limit) || !l.MayBegin(now, limit-1) {
		t.Error("a waiting request may begin at the limit, or not below it")
	}
	now += 10 * interval // in which no request ended
	for range 12 {
		l.nextInterval(&now, 0, 0, 0)
	}
	limit = l.Limit()
	if got := l.Admit(now, limit, MinRunning-1); got != Wait {
		t.Errorf("decision %d; MinRunning requests may always wait", got)
	}
	if got := l.Admit(now, limit, MinRunning); got != Refuse {
		t.Errorf("decision %d with MinRunning waiting requests while none ends", got)
	}
}

func TestCapacity(t *testing.T) {
	l := NewRequestLimiter(target, 1000)
	for _, test := range []struct{ running, waiting, want int }{
		{0, 0, 1000 + MinRunning},
		{900, 0, 100 + MinRunning},
		{1000, 10, MinRunning - 10},
		{1000, MinRunning, 0},
		{1100, 2 * MinRunning, 0},
	} {
		if got := l.Capacity(test.running, test.waiting); got != test.want {
			t.Errorf("%d running, %d waiting: capacity for %d; want %d", test.running, test.waiting, got, test.want)
		}
	}
}
