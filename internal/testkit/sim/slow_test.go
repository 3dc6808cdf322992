package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// slowPlan returns the plan for a cluster of three nodes without faults, to which more nodes
// can be added.
func slowPlan(seed uint64, more int) *Plan {
	p := NewPlan(seed, 5*time.Minute)
	p.Initial, p.Nodes, p.N, p.R, p.W = 3, 3+more, 3, 2, 2
	p.NoWarmup, p.Warmup, p.Strict, p.HintBytes, p.HintsOnly = false, time.Minute, false, unlimitedHints, false
	p.AntiEntropy, p.Keys, p.VaryQuorums = 0, maxKeys, false
	p.TypedKeys, p.TypedShare, p.MixedKeys, p.MixedShare = 0, 0, 0, 0
	p.Admission = admission.DefaultLimits()
	p.Noise, p.Faults, p.Bursts, p.measuresSpace = Fault{}, nil, nil, false
	return p
}

// startCluster runs a world until its first nodes have formed a cluster.
func startCluster(p *Plan) *world {
	w := newWorld(p, nil)
	w.net.bandwidth = 0
	w.faults.updateNetwork()
	for w.startedNodes < p.Initial {
		w.startNextNode()
	}
	w.runUntil(p.Warmup)
	return w
}

// fill writes a value to each key. Every tenth value has large bytes, the others 100.
func (w *world) fill(large int) {
	c := w.clients[0]
	for i, k := range w.history.keys {
		o := c.overwrite(w, k, false)
		o.options, o.strict, o.timeout = clientop.Options{Overwrite: true, WriteID: o.write.id}, false, longestRequest
		o.write.required = w.plan.W
		padding := 100
		if i%10 == 0 {
			padding = large
		}
		o.write.value = audit.NewValue(o.write.number, k.key, padding)
		w.load.startOperation(o)
		w.runUntil(w.now + 100*time.Millisecond)
	}
}

// checkSettled heals the cluster and checks its data. At most limit large values may have been
// sent.
func (w *world) checkSettled(t *testing.T, limit int) {
	t.Helper()
	w.faults.heal()
	w.waitUntilSettled()
	w.net.healedBandwidth = 0
	w.readAll()
	w.checkEnd()
	for _, v := range w.report.Violations {
		t.Errorf("seed %d: %v", w.plan.Seed, v)
	}
	t.Logf("seed %d: settled after %v and %d MB", w.plan.Seed, w.report.Stats.SettleTime, w.net.bulkSent>>20)
	if w.net.bulkSent > (limit+1)*largeValue {
		t.Errorf("seed %d: %d bytes were sent; want at most %d large values", w.plan.Seed, w.net.bulkSent, limit)
	}
}

const (
	slowLink   = 1 << 20 // bytes a second
	largeValue = 4 << 20 // takes twice as long as the timeout of a small request
)

// TestLargeHintsOverSlowLinks checks that an owner which was down gets large values over a slow
// link.
func TestLargeHintsOverSlowLinks(t *testing.T) {
	long.Only(t)
	for seed := range uint64(5) {
		w := startCluster(slowPlan(seed, 0))
		away := w.nodes[2]
		w.crash(away)
		w.runUntil(w.now + time.Minute)
		w.fill(largeValue)
		w.runUntil(w.now + time.Minute)
		w.net.bandwidth, w.net.healedBandwidth = slowLink, slowLink
		w.checkSettled(t, maxKeys/10)
	}
}

// TestJoinOverSlowLinks checks that nodes can join over a slow link: they copy large values,
// and the others send away their unowned keys.
func TestJoinOverSlowLinks(t *testing.T) {
	long.Only(t)
	for seed := range uint64(5) {
		w := startCluster(slowPlan(seed, 2))
		w.fill(largeValue)
		w.runUntil(w.now + 10*time.Second)
		w.net.bandwidth, w.net.healedBandwidth = slowLink, slowLink
		w.startNextNode()
		w.startNextNode()
		w.checkSettled(t, 2*maxKeys/10*(2+3)) // each new owner copies from two old ones, and each former owner sends to all three
	}
}

// TestRepairOverSlowLinks checks that anti-entropy can repair large values without hints, over
// a link on which each value takes 16 s.
func TestRepairOverSlowLinks(t *testing.T) {
	long.Only(t)
	for seed := range uint64(5) {
		p := slowPlan(seed, 0)
		p.AntiEntropy, p.HintBytes = 10*time.Second, 1
		w := startCluster(p)
		w.crash(w.nodes[2])
		w.runUntil(w.now + time.Minute)
		w.fill(largeValue / 2)
		w.net.bandwidth, w.net.healedBandwidth = slowLink/8, slowLink/8
		w.faults.heal()
		healed := w.now
		for w.now < healed+5*time.Minute && (w.whyUnsettled() != "" || w.difference() != "") {
			w.runUntil(w.now + time.Second)
		}
		t.Logf("seed %d: all owners are equal after %v and %d MB", seed, w.now-healed, w.net.bulkSent>>20)
		if why := w.difference(); why != "" {
			t.Errorf("seed %d: %s", seed, why)
		}
	}
}
