package transport

import (
	"testing"
	"time"
)

// The window grows if answers take long because of the distance, and shrinks if parts wait
// for each other.
func TestWindow(t *testing.T) {
	now := time.Now()
	fill := func(w *window) int {
		for w.open() {
			w.sent = append(w.sent, now)
		}
		return len(w.sent)
	}
	var w window
	if n := fill(&w); n != leastUnanswered {
		t.Errorf("%d parts leave at first; want %d", n, leastUnanswered)
	}
	for range 100 { // a distant peer
		now = now.Add(time.Second / 5)
		for range fill(&w) {
			w.answered(now)
		}
	}
	if n := fill(&w); n != maxUnanswered {
		t.Errorf("%d parts are on their way to a distant peer; want %d", n, maxUnanswered)
	}
	for range 100 { // a slow link
		now = now.Add(time.Second / 5)
		w.answered(now)
		fill(&w)
	}
	if n := len(w.sent); n > leastUnanswered+1 {
		t.Errorf("%d parts are on their way over a slow link; want %d", n, leastUnanswered)
	}
	w = window{}
	w.answered(now) // for a part of an earlier connection
}
