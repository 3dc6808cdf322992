package sim

import (
	"strings"
	"testing"
	"time"
)

// An operator whose node was told to stay has nothing more to do. Others may act then.
func TestCancelledLeaveEnds(t *testing.T) {
	s := newPlaces(t)
	s.inject(Fault{Kind: Leave, Nodes: 1 << 3})
	leave := s.operators[len(s.operators)-1]
	for leave.state == opAsking {
		s.runUntil(s.now + operatorPause/100)
	}
	s.crew.addOperator(&operator{kind: Cancel, datacentre: "us"})
	s.runUntil(s.now + 10*operatorPause)
	if s.report.Stats.Operators.Cancelled != 1 {
		t.Fatal("the leave is not cancelled")
	}
	if s.operatorsActive() {
		t.Errorf("the operator of %v still waits for it to leave", leave.node.id)
	}
}

// A node that has left joins again, so the cluster has not settled while it is away.
func TestNotSettledWhileNodeIsAway(t *testing.T) {
	s := newPlaces(t)
	s.inject(Fault{Kind: Leave, Nodes: 1 << 3, For: time.Minute})
	leave := s.operators[len(s.operators)-1]
	for end := s.now + time.Minute; leave.state != opAway && s.now < end; {
		s.runUntil(s.now + operatorPause)
	}
	s.runUntil(s.now + 30*time.Second)
	if why, want := s.whyUnsettled(), "n4 has not returned"; why != want {
		t.Errorf("got %q, want %q", why, want)
	}
}

// A new weight changes the layout only after a delay, so the cluster has not settled meanwhile.
func TestNotSettledBeforeNewWeight(t *testing.T) {
	s := newPlaces(t)
	s.nodes[0].weight++
	if why, want := s.whyUnsettled(), "n1 has weight"; !strings.HasPrefix(why, want) {
		t.Errorf("got %q, want %q", why, want)
	}
}

// A fault ends at the nodes at which it has begun, also if one is away meanwhile.
func TestFaultsEndWhereTheyBegan(t *testing.T) {
	s := newPlaces(t)
	leaves, joins := s.nodes[3], s.nodes[s.plan.Initial]
	for _, kind := range []FaultKind{SlowDisk, Skew} {
		s.inject(Fault{Kind: kind, Nodes: 1<<leaves.index | 1<<joins.index, By: 10 * time.Millisecond, For: 2 * time.Minute})
	}
	s.inject(Fault{Kind: Leave, Nodes: 1 << leaves.index, For: time.Hour})
	s.inject(Fault{Kind: Grow, Count: 1})
	s.runUntil(s.now + 3*time.Minute)
	if !s.isAway(leaves) || !joins.joined {
		t.Fatalf("%v is not away, or %v has not joined", leaves.id, joins.id)
	}
	for _, p := range []*process{leaves, joins} {
		if p.slowDisk != 0 || p.skew != 0 {
			t.Errorf("the disk of %v is slower by %v, and its clock is off by %v", p.id, p.slowDisk, p.skew)
		}
	}
}

// The disk of a node that is about to be removed counts as lost.
func TestNoDiskIsLostDuringRemoval(t *testing.T) {
	s := newPlaces(t)
	if !s.faults.mayLoseDisk(s.nodes[1]) {
		t.Fatal("n2 may not lose its disk in a healthy cluster")
	}
	s.inject(Fault{Kind: Remove, Nodes: 1 << 3})
	if s.faults.mayLoseDisk(s.nodes[1]) {
		t.Error("n2 may lose its disk while n4 is removed")
	}
}
