package membership_test

import (
	"strings"
	"testing"
	"time"
)

// loneNodes returns nodes that have each formed a cluster of their own.
func loneNodes(t *testing.T, seed uint64, names ...string) *world {
	w := newWorld(seed)
	for _, name := range names {
		w.add(config(name)).restart(t)
	}
	w.run(time.Second)
	return w
}

// Nodes that have each formed a cluster, and restart together with the same seeds, end in one cluster.
func TestLoneNodesWithTheSameSeedsUnite(t *testing.T) {
	for seed := range uint64(20) {
		names := []string{"n1", "n2", "n3"}[:2+seed%2]
		w := loneNodes(t, seed, names...)
		for _, n := range w.nodes {
			n.cfg.Seeds = addresses(names)
			n.restart(t)
		}
		w.run(20 * time.Second)
		for _, n := range w.nodes {
			if s := n.machine.Status(); len(s.Members) != len(names) || s.NotJoined != "" {
				t.Errorf("seed %d: %s has %d of %d members; %s", seed, s.Self, len(s.Members), len(names), s.NotJoined)
			}
		}
		if len(w.faults) > 0 {
			t.Errorf("seed %d: %s", seed, strings.Join(w.faults, "\n"))
		}
	}
}

// The first node of a cluster admits new nodes although they are its own seeds.
func TestLoneNodeAdmitsItsNewSeeds(t *testing.T) {
	w := loneNodes(t, 1, "n1")
	first := w.nodes[0]
	cluster := first.machine.Status().Cluster
	first.cfg.Seeds = addresses([]string{"n1", "n2"})
	first.restart(t)
	w.run(3 * time.Second)
	second := w.add(config("n2"))
	second.cfg.Seeds = first.cfg.Seeds
	second.restart(t)
	w.run(100 * time.Millisecond)
	if got := second.machine.Status().Cluster; got != cluster {
		t.Errorf("n2 is in cluster %x; want %x", got, cluster)
	}
}

// A node whose ID is taken in its seed's cluster says so.
func TestLoneNodeReportsARefusal(t *testing.T) {
	w := loneNodes(t, 1, "n1")
	cfg := config("n1")
	cfg.Addr, cfg.Instance = "other:1", 2
	late := w.add(cfg)
	late.restart(t)
	w.run(time.Second)
	late.cfg.Seeds = []string{"n1:1"}
	late.restart(t)
	w.run(3 * time.Second)
	if got := late.machine.Status().NotJoined; !strings.Contains(got, "does not admit this node: node ID n1 is already used") {
		t.Errorf("the status says %q", got)
	}
}

// Two nodes of an old cluster return, while a new cluster has the addresses of the other three.
func TestMinorityNoticesThatItsClusterWasReplaced(t *testing.T) {
	w, nodes := growCluster(t, 5)
	replaced, left := nodes[:3], nodes[3:]
	for _, a := range replaced {
		for _, b := range left {
			w.setCut(string(a.cfg.Self), string(b.cfg.Self), true)
		}
	}
	w.run(time.Minute)
	for _, n := range nodes {
		if why := n.machine.Status().Stranded; why != "" {
			t.Errorf("in a network partition, %s says: %s", n.cfg.Self, why)
		}
	}

	for _, n := range nodes {
		n.crash()
	}
	clear(w.cut)
	for i, n := range replaced {
		n.store, n.cfg.Instance, n.cfg.Seeds = newStore(), uint64(100+i), []string{replaced[0].cfg.Addr}
		n.restart(t)
	}
	w.run(10 * time.Second)
	for _, n := range left {
		n.restart(t)
	}
	w.run(3 * time.Second)
	for i, n := range nodes {
		if why := n.machine.Status().Stranded; strings.Contains(why, "another cluster answers") != (i >= len(replaced)) {
			t.Errorf("%s says %q", n.cfg.Self, why)
		}
	}
}
