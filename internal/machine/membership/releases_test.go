package membership_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// format09 is the message format of release 0.9.
const format09 = core.FormatOldest - 1

// Parts of the messages with which a node stops.
const (
	olderThan010 = "runs a release older than 0.10"
	stopAll      = "stop all nodes"
	notAgreed    = "has not yet agreed on message format 22"
)

// stoppedCluster returns three stopped nodes whose disks have agreed on a format.
func stoppedCluster(t *testing.T, f core.Format) (*world, []*node) {
	t.Helper()
	w, nodes := growCluster(t, 3)
	stopWithFormat(t, nodes, f)
	for _, n := range nodes {
		n.mayRefuse = true
	}
	return w, nodes
}

// runPreviousRelease starts nodes as release 0.10, which neither checks releases nor raises the format by itself.
func runPreviousRelease(t *testing.T, w *world, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		n.cfg.Format, n.cfg.Fenced = core.FormatOldest, true
		n.restart(t)
	}
	w.sending = func(e *core.Envelope) {
		if _, ok := e.Msg.(*core.Vote); ok {
			e.Deadline = 0
		}
	}
	w.run(5 * time.Second)
}

// expectRefusal starts a node, and checks that it stops with a message, and has stored only its incarnation.
func expectRefusal(t *testing.T, w *world, n *node, want ...string) {
	t.Helper()
	before := maps.Clone(n.store.saved)
	n.restart(t)
	w.run(time.Minute)
	for _, text := range want {
		if n.failed == nil || !strings.Contains(n.failed.Error(), text) {
			t.Errorf("the node ends with %v; want %q", n.failed, text)
		}
	}
	if n.view != nil || n.cfg.Fenced {
		t.Errorf("the node has served (%v), or has fenced its disk (%v)", n.view != nil, n.cfg.Fenced)
	}
	mayChange := []string{string(kvstore.ControlKey("identity")), string(kvstore.ControlKey("indexed"))}
	for key, value := range n.store.saved {
		if !slices.Equal(value, before[key]) && !slices.Contains(mayChange, key) {
			t.Errorf("the record %q has changed", key)
		}
	}
}

func TestNodeStopsBesideRetiredRelease(t *testing.T) {
	for _, format := range []core.Format{0, format09} {
		t.Run(fmt.Sprint(format), func(t *testing.T) {
			w, nodes := stoppedCluster(t, format)
			w.retired = map[string]core.Format{"n3:1": format}
			expectRefusal(t, w, nodes[0], "n3 ", olderThan010, stopAll, "complete an upgrade to 0.10")
		})
	}
}

// The members may have new addresses, so the seeds are asked too.
func TestNodeStopsBesideRetiredSeed(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	w.retired, nodes[0].cfg.Seeds = map[string]core.Format{"moved:1": format09}, []string{"moved:1"}
	expectRefusal(t, w, nodes[0], "the node at moved:1 "+olderThan010)
}

// The node cannot reach the old member, but gets its gossip.
func TestNodeStopsAfterGossipOfRetiredRelease(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	runPreviousRelease(t, w, nodes[1:2])
	w.usePrograms()["n2"] = format09
	w.cut[[2]string{"n1:1", "n2:1"}] = true
	expectRefusal(t, w, nodes[0], "n2 "+olderThan010)
}

// Neither a slow disk nor a pause of the process may use up the time in which the members can answer.
func TestReleaseCheckOutlastsDelays(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	w.retired = map[string]core.Format{"n3:1": format09}
	w.disk = func() time.Duration { return 10 * time.Second }
	expectRefusal(t, w, nodes[0], olderThan010)

	w.disk, w.retired = func() time.Duration { return time.Millisecond }, nil
	w.after(100*time.Millisecond, func() {
		nodes[1].stalled, w.retired = w.now+10*time.Second, map[string]core.Format{"n3:1": format09}
	})
	expectRefusal(t, w, nodes[1], olderThan010)
}

func TestNodeStopsBesideUnfinishedUpgrade(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	runPreviousRelease(t, w, nodes[1:])
	expectRefusal(t, w, nodes[0], notAgreed)
}

// A disk that has missed the agreement must still be able to return to 0.10.
func TestMissedAgreementNeedsNoFence(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	for _, n := range nodes[1:] {
		n.decide(t, func(s *decision.State) { s.Number, s.Format = s.Number+1, uint32(core.FormatOldest) })
	}
	runPreviousRelease(t, w, nodes[1:])
	n := nodes[0]
	n.restart(t)
	w.run(time.Second)
	if n.failed != nil || n.view == nil || n.cfg.Fenced {
		t.Errorf("the node ends with %v, has the view %v, and is fenced: %v", n.failed, n.view, n.cfg.Fenced)
	}
}

// The nodes of a stopped cluster start at any times. None serves before its fence, and they decide on the oldest format at once.
func TestStoppedClusterIsTakenOver(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second, time.Minute} {
		for _, hasDecisions := range []bool{true, false} {
			t.Run(fmt.Sprint(pause, hasDecisions), func(t *testing.T) {
				w, nodes := stoppedCluster(t, format09)
				w.serving = func(n *node, _ *core.View) {
					if !n.cfg.Fenced && core.Format(n.machine.Status().Decisions.Format) < core.FormatOldest {
						t.Errorf("%s serves a disk that older releases would open", n.cfg.Self)
					}
				}
				for _, n := range nodes {
					if !hasDecisions { // as in release 0.1
						n.store.save([]kvstore.Write{{Key: kvstore.ControlKey("decisions"), Delete: true}, {Key: kvstore.ControlKey("votes"), Delete: true}})
						n.store.crash()
					}
					n.restart(t)
					w.run(pause)
				}
				w.run(10 * time.Second)
				for _, n := range nodes {
					if n.failed != nil {
						t.Fatalf("%s ends with %v", n.cfg.Self, n.failed)
					}
					if s := n.machine.Status(); !s.Serving || core.Format(s.Decisions.Format) != core.FormatOldest {
						t.Errorf("%s waits for %q, and has decided on the format %d", n.cfg.Self, s.WaitsFor, s.Decisions.Format)
					}
				}
				w.run(trialPeriod)
				expectAgreed(t, "after the trial period", nodes, core.FormatNewest)
			})
		}
	}
}

// A fenced disk has no way back, so its node keeps serving if an old member returns.
func TestFencedNodeStartsBesideRetiredRelease(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	n := nodes[0]
	n.restart(t)
	w.run(5 * time.Second)
	w.retired = map[string]core.Format{"n3:1": format09}
	n.restart(t)
	w.run(time.Minute)
	if n.failed != nil || n.view == nil {
		t.Errorf("the node ends with %v, and has the view %v", n.failed, n.view)
	}
}

// addJoiner adds an empty node with some seeds.
func (w *world) addJoiner(seeds ...string) *node {
	cfg := config("n4")
	cfg.Seeds = addresses(seeds)
	n := w.add(cfg)
	n.mayRefuse = true
	return n
}

func TestJoinerStopsBesideOlderCluster(t *testing.T) {
	w, nodes := stoppedCluster(t, format09)
	w.retired = map[string]core.Format{"n1:1": format09}
	n := w.addJoiner("n1")
	expectRefusal(t, w, n, olderThan010, stopAll)

	n.cfg.InMemory = true
	if expectRefusal(t, w, n, olderThan010); strings.Contains(fmt.Sprint(n.failed), stopAll) {
		t.Errorf("an in-memory cluster gets the advice: %v", n.failed)
	}

	w.retired = nil
	runPreviousRelease(t, w, nodes)
	expectRefusal(t, w, n, notAgreed)
}

// One seed that has missed the upgrade does not keep a node out of the cluster.
func TestJoinerIgnoresRetiredSeed(t *testing.T) {
	w, nodes := growCluster(t, 3)
	nodes[0].crash()
	w.retired = map[string]core.Format{"n1:1": format09}
	n := w.addJoiner("n1", "n2")
	n.restart(t)
	w.run(time.Minute)
	if n.failed != nil || n.view == nil {
		t.Errorf("the node ends with %v, and has the view %v", n.failed, n.view)
	}
}

// replaceBesideRetired plays the scenario replace-beside-0.9: an operator installs this release on n1, while n2 runs 0.9.
func replaceBesideRetired(t *testing.T) string {
	t.Helper()
	w, nodes := stoppedCluster(t, format09)
	w.retired = map[string]core.Format{"n2:1": format09}
	nodes[0].restart(t)
	w.run(time.Minute)
	if nodes[0].cfg.Fenced {
		return "n1 can neither work with n2 nor go back to 0.9"
	}
	return ""
}

// takeOverUnfenced plays the scenario take-over-unfenced: n1 starts alone on the disk of 0.9, so nothing can be decided.
func takeOverUnfenced(t *testing.T) string {
	t.Helper()
	w, nodes := stoppedCluster(t, format09)
	nodes[0].restart(t)
	w.run(time.Minute)
	if nodes[0].view == nil {
		t.Fatal("n1 does not serve")
	}
	if !nodes[0].cfg.Fenced {
		return "0.9 would open the disk of n1, and misread its new records"
	}
	return ""
}
