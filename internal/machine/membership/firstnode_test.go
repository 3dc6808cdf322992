package membership_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A first node that has lost its disk serves only in its old cluster, whenever it starts within the members' rounds.
func TestFirstNodeReturns(t *testing.T) {
	if bad := firstNodeReturns(t); bad != "" {
		t.Error(bad)
	}
}

func firstNodeReturns(t *testing.T) (bad string) {
	t.Helper()
	for _, size := range []int{2, 3, 7} {
		w, nodes := growCluster(t, size)
		first := nodes[0]
		cluster := first.machine.Status().Cluster
		w.serving = func(n *node, v *core.View) {
			if v.Cluster != cluster {
				bad = w.line("%s of %d nodes serves in a second cluster", n.cfg.Self, size)
			}
		}
		for _, down := range []time.Duration{0, 300 * time.Millisecond, 1700 * time.Millisecond, 20 * time.Second} {
			first.crash()
			w.run(down)
			first.store, first.cluster = newStore(), 0
			first.cfg.Instance++
			first.cfg.FixedAddr = true
			first.restart(t)
			w.run(5 * time.Second)
			if s := first.machine.Status(); !s.Serving || len(s.Members) != size {
				return fmt.Sprintf("after %v, the first node has %d of %d members, and waits for %q", down, len(s.Members), size, s.WaitsFor)
			}
		}
		bad += strings.Join(w.faults, "\n")
	}
	return bad
}

// A first node that has formed a second cluster serves nothing after the first call, and returns.
func TestFirstNodeIsCalledLate(t *testing.T) {
	if bad := firstNodeIsCalledLate(t); bad != "" {
		t.Error(bad)
	}
}

func firstNodeIsCalledLate(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 2)
	first, second := nodes[0], nodes[1]
	first.crash()
	w.setCut(first.cfg.Addr, second.cfg.Addr, true)
	first.store, first.cluster = newStore(), 0
	first.cfg.Instance++
	first.cfg.FixedAddr = true
	first.restart(t)
	w.run(5 * time.Second)
	if !first.machine.Status().Serving {
		t.Fatal("the first node has not formed a cluster")
	}
	delete(w.cut, [2]string{second.cfg.Addr, first.cfg.Addr})
	w.run(2 * time.Second)
	if first.machine.Status().Serving {
		return "the first node serves in a second cluster, although it was called"
	}
	clear(w.cut)
	w.run(5 * time.Second)
	if s := first.machine.Status(); !s.Serving || s.Cluster != second.machine.Status().Cluster {
		return "the first node has not returned; it waits for " + s.WaitsFor
	}
	return strings.Join(w.faults, "\n")
}
