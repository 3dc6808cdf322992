package sim

import "testing"

// An operator whose node was told to stay has nothing more to do. Others may act then.
func TestCancelledLeaveEnds(t *testing.T) {
	s := newPlaces(t)
	s.inject(Fault{Kind: Leave, Nodes: 1 << 3})
	leave := s.operators[len(s.operators)-1]
	for leave.state == opAsking {
		s.runUntil(s.now + operatorPause/100)
	}
	s.addOperator(&operator{kind: Cancel, datacentre: "us"})
	s.runUntil(s.now + 10*operatorPause)
	if s.report.Stats.Operators.Cancelled != 1 {
		t.Fatal("the leave is not cancelled")
	}
	if s.operatorsActive() {
		t.Errorf("the operator of %v still waits for it to leave", leave.node.id)
	}
}
