package health_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// TestEachAnswerCanShowAWrongClock starts a node whose clock is as wrong as that of the peer that answers first. It must
// not trust its clock at any time.
func TestEachAnswerCanShowAWrongClock(t *testing.T) {
	n := membertest.Start(t, "a", "b", "c", "d", "e")
	now := core.Now{Mono: time.Millisecond, Wall: 100 * time.Hour}
	for _, peer := range []id.Node{"b", "c", "d", "e"} {
		wall := now.Wall + 5*time.Hour
		if peer == "b" {
			wall = now.Wall
		}
		n.Hear(now, peer, func(*core.Member) {})
		p, _ := n.Roster.Peer(peer)
		if n.Health.RoundTrip(now, p.Health, 0, int64(wall)); n.Health.Clock.At(now) == core.ClockRight {
			t.Errorf("after the answer of %s the node trusts its clock, and would drop values that have not expired", peer)
		}
	}
	if state := n.Health.Clock.At(now); state != core.ClockWrong {
		t.Errorf("three of five clocks differ from this one, and it is %v", state)
	}
}

// The first two answers come from clocks on both sides of this one, so it is the median of the three. The last answer shows that
// it is wrong.
func TestClockBetweenTwoOthersWaitsForMoreAnswers(t *testing.T) {
	n := membertest.Start(t, "a", "b", "c", "d")
	now := core.Now{Mono: time.Millisecond, Wall: 100 * time.Hour}
	ahead := map[id.Node]time.Duration{"b": -5 * time.Hour, "c": 5 * time.Hour, "d": -5 * time.Hour}
	for _, peer := range []id.Node{"b", "c", "d"} {
		n.Hear(now, peer, func(*core.Member) {})
		p, _ := n.Roster.Peer(peer)
		if n.Health.RoundTrip(now, p.Health, 0, int64(now.Wall+ahead[peer])); n.Health.Clock.At(now) == core.ClockRight {
			t.Errorf("after the answer of %s the node trusts its clock, and would drop values that have not expired", peer)
		}
	}
	if state := n.Health.Clock.At(now); state != core.ClockWrong {
		t.Errorf("no other clock has this time, and it is %v", state)
	}
}
