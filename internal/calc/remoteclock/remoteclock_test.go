package remoteclock

import (
	"testing"
	"time"
)

const ms = time.Millisecond

func TestEarliestIsNeverAheadOfASlowClock(t *testing.T) {
	// The other clock is an hour ahead and 0.1 % slower. Its answer travels for 40 ms.
	other := func(at time.Duration) time.Duration { return time.Hour + at - at/1000 }
	r := Reading{At: time.Second + 40*ms, Remote: other(time.Second)}
	for _, since := range []time.Duration{0, ms, time.Second, MaxAge, time.Hour} {
		if behind := other(r.At+since) - r.Earliest(r.At+since); behind < 0 || behind > 40*ms {
			t.Errorf("after %v the estimate is %v behind; want 0 to 40 ms", since, behind)
		}
	}
}

func TestAnswerWithoutAClockShowsNothing(t *testing.T) {
	if got := (Reading{At: time.Second}).Earliest(time.Minute); got != 0 {
		t.Errorf("the estimate is %v", got)
	}
}

func TestOr(t *testing.T) {
	first := Reading{At: time.Second, Remote: time.Hour}
	for _, c := range []struct {
		name           string
		since, advance time.Duration // of the own clock and of the other one
		replaces       bool
	}{
		{"as fast", time.Second, time.Second, true},
		{"slower", time.Second, 900 * ms, false},
		{"slower, but the first one is old", MaxAge / 2, MaxAge/2 - 100*ms, true},
		{"the other clock has jumped", time.Second, time.Minute, true},
	} {
		later := Reading{At: first.At + c.since, Remote: first.Remote + c.advance}
		if got := first.Or(later) == later; got != c.replaces {
			t.Errorf("%s: the later reading is taken: %t", c.name, got)
		}
	}
	if (Reading{}).Or(first) != first {
		t.Error("the first reading is not taken")
	}
}
