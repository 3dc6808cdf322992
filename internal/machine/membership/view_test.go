package membership_test

import (
	"testing"
	"time"
)

// Only members that answer are reachable. Heartbeats do not count, because they may
// arrive through other members.
func TestReachableMembersMustAnswer(t *testing.T) {
	w, nodes := growCluster(t, 3)
	expect := func(when string, reachable int, isolated bool) {
		t.Helper()
		w.run(20 * time.Second)
		if s := nodes[0].machine.Status(); s.Reachable != reachable || s.Isolated != isolated {
			t.Errorf("%s: %d are reachable, isolated %v; want %d, %v", when, s.Reachable, s.Isolated, reachable, isolated)
		}
	}
	expect("without faults", 2, false)
	w.cut[[2]string{"n1:1", "n2:1"}] = true
	expect("with one broken connection", 1, false)
	w.cut[[2]string{"n1:1", "n3:1"}] = true
	expect("with all connections broken", 0, true)
	clear(w.cut)
	expect("after the repair", 2, false)

	_, alone := formCluster(t)
	if s := alone.machine.Status(); s.Isolated {
		t.Error("the only node of a cluster is isolated")
	}
}

func TestViewSaysWhichPeersShareTheZone(t *testing.T) {
	w, nodes := growCluster(t, 4)
	nodes[2].cfg.Zone = "another"
	nodes[3].cfg.Datacentre = "another"
	for _, n := range nodes[2:] {
		n.crash()
		n.restart(t)
	}
	w.run(10 * time.Second)
	for i, want := range []bool{true, false, false} {
		if p := nodes[0].view.Peers[i]; p.SameZone != want {
			t.Errorf("%s is in the same zone: %v, want %v", p.ID, p.SameZone, want)
		}
	}
}
