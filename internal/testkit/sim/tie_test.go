package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// The clocks of us are 30 s ahead. Both datacentres go on with a cart. It expires only in us, which must keep its items.
func TestCartSurvivesTiedClocks(t *testing.T) {
	s := newCart(t)
	s.put(s.eu, "tea")
	ahead := Fault{Kind: Skew, By: 30 * time.Second, For: 90 * time.Second}
	for i := range s.plan.Initial {
		if s.plan.Datacentres[i] == "us" {
			ahead.Nodes |= 1 << i
		}
	}
	repaired := s.now + ahead.For
	s.inject(ahead)
	s.runUntil(s.now + 15*time.Second)
	s.expire(s.eu, time.Hour)
	s.put(s.us, "jam")
	s.expire(s.us, repaired+15*time.Second-s.now)
	s.put(s.eu, "milk")
	s.runUntil(repaired + 10*time.Second)
	s.expire(s.eu, time.Hour)
	s.runUntil(s.now + 90*time.Second)
	s.checkEnd()
	for i, wr := range s.key.mixed.writes {
		if wr.outcome != audit.Done {
			t.Errorf("write %d has failed", i)
		}
	}
	for _, v := range s.report.Violations {
		t.Error(v)
	}
}

// Two nodes of eu are cut off from all others, and their clocks are behind by different amounts. They take each other for the two
// halves of a tie, and add an item to a cart that has expired.
func TestMostClocksWrongIsExcused(t *testing.T) {
	s := newCart(t)
	s.put(s.eu, "tea")
	s.expire(s.eu, 10*time.Second)
	const length = 2 * time.Minute
	s.inject(Fault{Kind: Skew, Nodes: 1 << 0, By: -11 * time.Minute, For: length})
	s.inject(Fault{Kind: Skew, Nodes: 1 << 2, By: -8 * time.Minute, For: length})
	s.inject(Fault{Kind: Halves, Nodes: 1<<0 | 1<<2, For: length})
	s.runUntil(s.now + time.Minute)
	s.put(s.eu, "jam")
	s.runUntil(s.now + length)
	s.checkEnd()
	if n := s.report.Stats.Excuses[mostClocksWrong]; n == 0 || s.report.Failed() {
		t.Errorf("the excuse was needed %d times, and the violations are %v", n, s.report.Violations)
	}
}
