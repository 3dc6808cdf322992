package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// firstStart is a world in which equal new nodes start together.
type firstStart struct {
	*world
	expect int
	joined map[uint64]map[id.Node]bool // by cluster, the nodes that have had it on their disks
	served map[uint64]bool             // clusters in which a node has served
	bad    string                      // the first violated rule
}

func newFirstStart(seed uint64, expect, size int, seeds ...string) *firstStart {
	s := &firstStart{world: newWorld(seed), expect: expect, joined: map[uint64]map[id.Node]bool{}, served: map[uint64]bool{}}
	for i := range size {
		cfg := config(nodeName(i))
		cfg.Expect, cfg.Seeds = expect, addresses(seeds)
		s.add(cfg)
	}
	s.sending = func(e *core.Envelope) { // the harness has checked that the disk has the cluster
		if s.joined[e.Cluster] == nil {
			s.joined[e.Cluster] = map[id.Node]bool{}
		}
		s.joined[e.Cluster][e.From] = true
	}
	s.serving = func(n *node, v *core.View) {
		if s.served[v.Cluster] {
			return
		}
		s.served[v.Cluster] = true
		members := v.Layouts.Newest().Members()
		if len(members) < expect {
			s.violate("%s serves with a layout of %d members", n.cfg.Self, len(members))
		}
		for _, m := range members {
			if m.ID != n.cfg.Self && !s.joined[v.Cluster][m.ID] {
				s.violate("%s serves, but %s has not joined", n.cfg.Self, m.ID)
			}
		}
		if len(s.served) > 1 {
			s.violate("%s serves in a second cluster", n.cfg.Self)
		}
	}
	return s
}

func (s *firstStart) violate(format string, args ...any) {
	if s.bad == "" {
		s.bad = s.line(format, args...)
	}
}

func (s *firstStart) start(n *node) {
	if n.machine != nil {
		return
	}
	if err := n.begin(); err != nil {
		s.violate("%s does not start from its disk: %v", n.cfg.Self, err)
	}
}

// wipe makes a node return with an empty disk.
func (s *firstStart) wipe(n *node) {
	if n.machine != nil {
		n.crash()
	}
	n.store, n.cluster = newStore(), 0
	n.cfg.Instance++
	s.start(n)
}

// moveName makes the name db lead to another node, again and again.
func (s *firstStart) moveName() {
	s.aliases["db:1"] = s.nodes[s.rng.IntN(len(s.nodes))].cfg.Addr
	s.after(time.Duration(s.rng.IntN(200))*time.Millisecond, s.moveName)
}

// harm starts, stops and cuts off a random node, or makes it lose its disk. Disks are lost only
// before the cluster serves: later that is a failure like any other.
func (s *firstStart) harm() {
	i := s.rng.IntN(len(s.nodes))
	n := s.nodes[i]
	switch s.rng.IntN(12) {
	case 0, 1:
		s.crash(i)
	case 2, 3:
		s.isolate(i)
	case 4:
		clear(s.cut)
	case 5:
		if len(s.served) == 0 {
			s.wipe(n)
		}
	default:
		s.start(n)
	}
}

// randomStart starts equal nodes with faults. It returns how a rule was violated, or "". There are
// always fewer than twice the expected nodes, because two groups that do not reach each other
// could form two clusters otherwise.
func randomStart(seed uint64) string {
	s := newFirstStart(seed, 0, 0)
	expect := 2 + s.rng.IntN(3)
	size := expect + s.rng.IntN(expect)
	seeds := []string{"db"}
	if s.rng.IntN(2) == 0 {
		seeds = nil
		for i := range size {
			seeds = append(seeds, nodeName(i))
		}
	}
	s = newFirstStart(seed, expect, size, seeds...)
	s.addFaults([]float64{0, 0.1, 0.3}[s.rng.IntN(3)])
	s.moveName()
	for range s.rng.IntN(60) {
		s.harm()
		s.run(time.Duration(s.rng.IntN(3000)) * time.Millisecond)
	}
	return s.end()
}

// end ends all faults and starts all nodes. It returns how a rule was violated, or what is missing
// until all nodes are in one cluster.
func (s *firstStart) end() string {
	clear(s.cut)
	s.network = func() (time.Duration, int) { return time.Millisecond, 1 }
	for _, n := range s.nodes {
		s.start(n)
	}
	for end := s.now + 3*convergence; s.now < end && s.bad == "" && len(s.differences()) > 0; {
		s.run(time.Second)
	}
	switch left := s.differences(); {
	case s.bad != "":
		return s.bad
	case len(s.faults) > 0:
		return strings.Join(s.faults, "\n")
	case len(left) > 0 && !s.hasLostVotes():
		return fmt.Sprintf("%d nodes, %d expected, do not agree:\n%s", len(s.nodes), s.expect, strings.Join(left, "\n"))
	}
	return ""
}

// hasLostVotes reports whether half of the voters have lost their disks. This can happen in the
// moment in which the cluster becomes complete. Then no layout change can end.
func (s *firstStart) hasLostVotes() bool {
	lost, voters := 0, s.nodes[0].machine.Status().Decisions.Voters
	for _, v := range voters {
		if slices.ContainsFunc(s.nodes, func(n *node) bool { return n.cfg.Self == v.Node && n.cfg.Instance != v.Instance }) {
			lost++
		}
	}
	return lost > 0 && 2*lost >= len(voters)
}

// TestFirstStartWithFaults checks that at most one cluster ever serves, that it does so only with
// all its first members, and that all nodes end in it.
func TestFirstStartWithFaults(t *testing.T) {
	for seed := range long.Or[uint64](200, 10) {
		if bad := randomStart(seed); bad != "" {
			t.Errorf("seed %d: %s", seed, bad)
		}
	}
}

// A founder that is cut off before the others have joined serves no request. So nothing is lost with
// its disk.
func TestLoneFounder(t *testing.T) {
	if bad := loneFounder(t); bad != "" {
		t.Error(bad)
	}
}

func loneFounder(t *testing.T) string {
	t.Helper()
	s := newFirstStart(1, 3, 3, "n1", "n2", "n3")
	for _, n := range s.nodes {
		s.start(n)
	}
	founder := s.nodes[0]
	s.runUntilInCluster(t, founder)
	s.isolate(0)
	s.run(10 * time.Second)
	s.wipe(founder)
	return s.end()
}

// The founder n1 completes its cluster, but its messages do not reach n3. So n3 must not form
// another cluster with n2.
func TestTwoFounders(t *testing.T) {
	if bad := twoFounders(t); bad != "" {
		t.Error(bad)
	}
}

func twoFounders(t *testing.T) string {
	t.Helper()
	s := newFirstStart(1, 2, 3, "n1", "n2", "n3")
	n1, n2, n3 := s.nodes[0], s.nodes[1], s.nodes[2]
	s.start(n1)
	s.start(n3)
	s.runUntilInCluster(t, n3)
	s.cut[[2]string{n1.cfg.Addr, n3.cfg.Addr}] = true
	s.setCut(n1.cfg.Addr, n2.cfg.Addr, true)
	s.run(time.Second)
	if !n1.machine.Status().Serving || n3.machine.Status().Serving {
		t.Fatalf("%q, %q; only n1 must serve", n1.machine.Status().WaitsFor, n3.machine.Status().WaitsFor)
	}
	s.start(n2)
	s.run(time.Minute)
	return s.end()
}

func (s *firstStart) runUntilInCluster(t *testing.T, n *node) {
	t.Helper()
	for end := s.now + time.Minute; n.machine.Status().Cluster == 0; s.run(time.Millisecond) {
		if s.now > end {
			t.Fatalf("%s waits for %s", n.cfg.Self, n.machine.Status().WaitsFor)
		}
	}
}
