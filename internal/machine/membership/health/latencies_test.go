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
		if changed := l.add(step.trip); l.trip != step.want || changed != (l.trip != before) {
			t.Errorf("step %d: the round trip is %v, changed: %t; want %v", i, l.trip, changed, step.want)
		}
	}
}
