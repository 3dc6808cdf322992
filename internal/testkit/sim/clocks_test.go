package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func clockScenarios() []coretest.Scenario {
	return []coretest.Scenario{{Name: "median-clock", Bug: "trust-median-clock", Run: medianClock}}
}

func TestClockScenarios(t *testing.T) { coretest.RunScenarios(t, clockScenarios()) }

// skewAfterPut gives the only owner of k a value with a TTL of an hour. Then it lets the clocks of that owner and of one of its two
// peers be ahead for a minute.
func skewAfterPut(t *testing.T, owner, peer time.Duration) *fillStage {
	t.Helper()
	plan := manualPlan(1, 3)
	plan.N, plan.R, plan.W = 1, 1, 1
	s := newFillStage(t, plan)
	s.mustDo(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x", TTL: time.Hour})
	s.SetClock(s.a, owner)
	s.SetClock(s.b, peer)
	s.run(time.Minute)
	s.SetClock(s.a, 0)
	s.SetClock(s.b, 0)
	s.run(time.Minute)
	return s
}

// medianClock: the owner's clock is 5 hours ahead, and a peer's 10 hours. It is the median, but no other clock confirms it.
func medianClock(t *testing.T) string {
	t.Helper()
	s := skewAfterPut(t, 5*time.Hour, 10*time.Hour)
	if code := s.get(s.a, true).Code; code != contract.CodeOK {
		return "the owner has dropped the value"
	}
	return s.end()
}

// Two of three clocks are ahead by the same time, so the owner cannot know that its clock is wrong.
func TestDropByMostClocksIsExcused(t *testing.T) {
	s := skewAfterPut(t, 5*time.Hour, 5*time.Hour)
	code := s.get(s.a, true).Code
	if bad := s.end(); code != contract.CodeNotFound || s.w.report.Stats.Excuses[mostClocksWrong] == 0 || bad != "" {
		t.Errorf("the read ends with %v, the excuses are%v\nand the violations are %v", code, &s.w.report.Stats.Excuses, bad)
	}
}
