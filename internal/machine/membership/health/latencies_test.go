package health

import (
	"testing"
	"time"
)

func TestLinkPublishesTheShortestRoundTrip(t *testing.T) {
	const ms = time.Millisecond
	var l link
	for i, step := range []struct{ trip, want time.Duration }{
		{ms, 0},
		{2 * ms, 0},
		{ms, 0},
		{900 * ms, 0},
		{330 * ms, 0}, // a pause, or the link has become long
		{324 * ms, 324 * ms},
		{320 * ms, 324 * ms},
		{time.Minute, 324 * ms},
		{time.Minute, 324 * ms},
		{time.Minute, maxTrip},
		{40 * ms, 40 * ms},
	} {
		before := l.trip
		if changed := l.add(time.Duration(i+1)*time.Hour, step.trip); l.trip != step.want || changed != (l.trip != before) {
			t.Errorf("step %d: the round trip is %v, changed: %t; want %v", i, l.trip, changed, step.want)
		}
	}
}

// The network repeats three old answers. With their times, requests would wait seconds for a near peer, or for a dead one beside it.
func TestLinkIgnoresAnswersToEarlierRequests(t *testing.T) {
	var l link
	for sentAt := time.Second; sentAt <= 3*time.Second; sentAt += time.Second {
		l.add(sentAt, time.Millisecond)
	}
	for sentAt := time.Second; sentAt <= 3*time.Second; sentAt += time.Second {
		l.add(sentAt, 10*time.Second)
	}
	if l.trip != 0 {
		t.Errorf("the round trip is %v", l.trip)
	}
}
