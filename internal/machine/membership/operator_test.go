package membership_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// request sends a node an operator's change.
func (n *node) request(c clientop.Change) {
	n.step(func(now core.Now, out *core.Out) {
		n.machine.Change(now, &clientop.Request{Req: 1, Op: clientop.OpChange, Change: &c, Deadline: now.Mono + 5*time.Second}, out)
	})
}

// latestCode returns the result of the last request.
func (n *node) latestCode() contract.Code {
	if len(n.replies) == 0 {
		return 0
	}
	return n.replies[len(n.replies)-1].Result.Code
}

// lists reports whether a node has another one among its members.
func (n *node) lists(member id.Node) bool {
	return slices.ContainsFunc(n.machine.Status().Members, func(m telemetry.MemberStatus) bool { return m.ID == member })
}

// removedReturns plays the scenario removed-returns: a node is removed while it is cut off. It
// restarts, so that its record is newer than the removal. The others must refuse it.
func removedReturns(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 4)
	nodes[3].crash()
	w.run(15 * time.Second)
	nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}})
	w.run(3 * time.Second)
	if code := nodes[0].latestCode(); code != contract.CodeOK || nodes[1].lists("n4") {
		t.Fatalf("n4 is not removed: %v", code)
	}
	if err := nodes[3].begin(); err != nil {
		t.Fatal(err)
	}
	for range 30 {
		w.run(100 * time.Millisecond)
		for _, n := range nodes[:3] {
			if n.lists("n4") {
				return fmt.Sprintf("%s accepts the removed disk of n4", n.cfg.Self)
			}
		}
	}
	return ""
}

// removedStops plays the scenario removed-stops: a removed node restarts with its old disk. It must
// not go on with it, or it could not join again.
func removedStops(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 4)
	nodes[3].crash()
	w.run(15 * time.Second)
	nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}})
	w.run(3 * time.Second)
	if err := nodes[3].begin(); err != nil {
		t.Fatal(err)
	}
	w.run(5 * time.Second)
	if nodes[3].machine != nil {
		return "n4 goes on with a disk that all others refuse"
	}
	return ""
}

// earlierDisk plays the scenario earlier-disk: while n5 is cut off, n4 gets a new disk and is then removed. n5 knows
// only the first disk, which the removal does not name.
func earlierDisk(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 5)
	cutBetween(w, nodes[:4], nodes[4:], true)
	nodes[3].crash()
	nodes[3].beginEmpty(t, nodes[0])
	w.run(5 * time.Second)
	nodes[3].crash()
	w.run(15 * time.Second)
	nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}, Force: true})
	w.run(3 * time.Second)
	if code := nodes[0].latestCode(); code != contract.CodeOK {
		t.Fatalf("n4 is not removed: %v", code)
	}
	cutBetween(w, nodes[:4], nodes[4:], false)
	late := w.now + 5*time.Second
	w.sending = func(e *core.Envelope) { // the removal reaches n5 late
		if w.now < late {
			stateOf(e).Decisions = decision.State{}
		}
	}
	w.run(30 * time.Second)
	for _, n := range []*node{nodes[0], nodes[1], nodes[2], nodes[4]} {
		if n.lists("n4") {
			return fmt.Sprintf("%s lists n4 as a member again", n.cfg.Self)
		}
	}
	return ""
}

// earlierVoter plays the scenario earlier-voter: two of three voters get new disks while a dead node holds up a layout
// change, so the voters stay as they are. Then one of the two is removed.
func earlierVoter(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 3)
	joiner := w.join(t, "n4", "", "n1")
	for nodes[0].machine.Status().Layouts.Phase == core.PhaseDone {
		w.run(time.Millisecond)
	}
	joiner.crash()
	for _, n := range nodes[1:] {
		n.crash()
		n.beginEmpty(t, nodes[0])
	}
	nodes[2].crash()
	w.run(15 * time.Second)
	for _, n := range []id.Node{"n3", "n4"} {
		nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{n}, Force: true})
		w.run(10 * time.Second)
		if code := nodes[0].latestCode(); code != contract.CodeOK {
			return fmt.Sprintf("the removal of %s ends with %v", n, code)
		}
	}
	return ""
}

// removeEachOther plays the scenario remove-each-other: the network is cut, and each side removes
// the other one. At most one removal may take effect.
func removeEachOther(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 4)
	for _, n := range nodes { // so that the loss of two nodes alone is no reason to refuse
		n.crash()
		n.cfg.R, n.cfg.W = 1, 3
		if err := n.begin(); err != nil {
			t.Fatal(err)
		}
	}
	w.run(5 * time.Second)
	for _, a := range nodes[:2] {
		for _, b := range nodes[2:] {
			w.setCut(a.cfg.Addr, b.cfg.Addr, true)
		}
	}
	w.run(30 * time.Second)
	nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n3"}})
	nodes[2].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n1"}})
	w.run(10 * time.Second)
	if !nodes[0].lists("n3") && !nodes[2].lists("n1") {
		return "n1 has removed n3, and n3 has removed n1"
	}
	return ""
}

// lastCopyWarning plays the scenario last-copy-warning: a write is on n4 and n5, and both are lost.
// Other owners have older copies. So a removal must not succeed without an explicit word.
func lastCopyWarning(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 5)
	nodes[3].crash()
	nodes[4].crash()
	w.run(15 * time.Second)
	remove := clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4", "n5"}}
	nodes[0].request(remove)
	w.run(time.Second)
	if nodes[0].latestCode() == contract.CodeOK {
		return "two of three owners are removed without a warning"
	}
	remove.Force = true
	nodes[0].request(remove)
	w.run(time.Second)
	if code := nodes[0].latestCode(); code != contract.CodeOK {
		t.Fatalf("a forced removal ends with %v", code)
	}
	return ""
}

// cancelAfterReads plays the scenario cancel-after-reads: a node still shows a layout change as
// copying, but its owners answer reads and have new writes. It must not go back without copying.
func cancelAfterReads(t *testing.T) string {
	t.Helper()
	old := layout(t, 16, "n1", "n2", "n3")
	next, err := old.Plan(2, append(old.Members(), ring.Member{ID: "n4", Weight: 1}), 3)
	if err != nil {
		t.Fatal(err)
	}
	st := &telemetry.ClusterStatus{Self: "n1", Layouts: core.LayoutState{Live: []*ring.Layout{old, next}, Phase: core.PhaseCopy}}
	for _, m := range next.Members() {
		st.Members = append(st.Members, telemetry.MemberStatus{Member: record(string(m.ID)), Status: core.Alive})
	}
	cancel := &clientop.Change{Kind: clientop.CancelChange}
	if after, _, refusal := operator.Apply(st, 0, cancel, decision.State{Number: 1}); after.Cancelled != next.Name() {
		t.Fatalf("a change that copies is not cancelled: %q", refusal)
	}
	if after, _, _ := operator.Apply(st, 0, cancel, decision.State{Number: 1, Moved: next.Name()}); after.Cancelled == next.Name() {
		return "the change is cancelled although reads have moved"
	}
	return ""
}

// TestOperatorScenarios plays sequences in which a rule about operators' changes prevents a failure.
func TestOperatorScenarios(t *testing.T) { coretest.RunScenarios(t, operatorScenarios()) }

func operatorScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "removed-returns", Bug: "accept-removed", Run: removedReturns},
		{Name: "removed-stops", Bug: "keep-removed-disk", Run: removedStops},
		{Name: "earlier-disk", Bug: "keep-earlier-disk", Run: earlierDisk},
		{Name: "earlier-disk", Bug: "accept-earlier-disk", Run: earlierDisk},
		{Name: "earlier-voter", Bug: "keep-earlier-voter", Run: earlierVoter},
		{Name: "remove-each-other", Bug: "decide-alone", Run: removeEachOther},
		{Name: "last-copy-warning", Bug: "warn-at-last-copy", Run: lastCopyWarning},
		{Name: "cancel-after-reads", Bug: "cancel-moved", Run: cancelAfterReads},
		{Name: "outdated-member", Bug: "admit-own-disk", Run: outdatedMember},
		{Name: "two-lines", Bug: "mix-lines", Run: twoLines},
		{Name: "admit-while-copying", Bug: "admit-only-stable", Run: admitWhileCopying},
		{Name: "retire-two-owners", Bug: "retire-beside-new-disk", Run: retireTwoOwners},
	}
}

// TestReturnedNodeIsNotGone checks that the removal of a disk does not count for later layouts, to
// which the node belongs with another disk.
func TestReturnedNodeIsNotGone(t *testing.T) {
	with, without := layout(t, 16, "n1", "n2"), layout(t, 16, "n1")
	s := decision.State{Number: 1}.WithRemoved(decision.Removal{Node: "n2", Instance: 1})
	if s = s.WithTakenOver(with); !s.IsGone("n2", with.Name()) || s.IsGone("n1", with.Name()) {
		t.Errorf("%+v: only n2 is gone", s)
	}
	next, err := with.Plan(2, without.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	again, err := next.Plan(3, with.Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	if s = s.WithTakenOver(next); !s.IsGone("n2", with.Name()) || s.IsGone("n2", again.Name()) {
		t.Errorf("%+v: n2 is gone from the layout %v, and belongs to %v again", s, with.Name(), again.Name())
	}
}

// A node that has left may be stopped at any time. So it must not look as if it was leaving again, while its
// shards adopt further layouts.
func TestNodeStaysLeft(t *testing.T) {
	w, nodes := growCluster(t, 5)
	w.shards = func() time.Duration { return 300 * time.Millisecond }
	state := func() core.State {
		s := nodes[4].machine.Status()
		return s.Member("n5").State
	}
	left := false
	for i, leave := range []id.Node{"n5", "n4"} {
		nodes[0].request(clientop.Change{Kind: clientop.LeaveNode, Nodes: []id.Node{leave}})
		for range 1000 {
			w.run(10 * time.Millisecond)
			switch s := state(); {
			case s == core.Left:
				left = true
			case left:
				t.Fatalf("n5 has left, and is %v again when %s leaves", s, leave)
			}
		}
		if s := nodes[0].machine.Status(); !left || len(s.Layouts.Live) != 1 || len(s.Layouts.Live[0].Members()) != 4-i {
			t.Fatalf("after %s has left: n5 is %v, and the layout is %v", leave, state(), s.Layouts.Stamp())
		}
	}
	nodes[4].crash()
	w.run(20 * time.Second)
	if nodes[0].lists("n5") {
		t.Error("n5 has left and stopped, and is still a member")
	}
}

// A cluster grows from one node, which alone decides until the others have copied its data. They can remove it if
// it is lost before, though nobody is left who could vote.
func TestOnlyVoterIsLost(t *testing.T) {
	for _, returned := range []bool{false, true} {
		t.Run(fmt.Sprint("returned=", returned), func(t *testing.T) {
			w, first := formCluster(t)
			w.copying = func() time.Duration { return 2 * time.Minute }
			for i := 1; i < 4; i++ {
				cfg := config(nodeName(i))
				cfg.Seeds = addresses([]string{"n1"})
				if err := w.add(cfg).begin(); err != nil {
					t.Fatal(err)
				}
			}
			w.run(5 * time.Second)
			first.crash()
			if returned { // with an empty disk
				first.store, first.cfg.Instance, first.cfg.Seeds = newStore(), 2, addresses([]string{"n2"})
				first.restart(t)
				w.run(30 * time.Second)
				first.crash()
			}
			w.run(20 * time.Second)
			removeOnlyVoter(t, w, w.nodes[1:])
		})
	}
}

func removeOnlyVoter(t *testing.T, w *world, left []*node) {
	t.Helper()
	if s := left[0].machine.Status(); s.Layouts.Phase != core.PhaseCopy || len(s.Decisions.Voters) != 1 {
		t.Fatalf("the layouts are %v, and the voters %v", s.Layouts.Stamp(), s.Decisions.Voters)
	}
	remove := clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n1"}}
	left[0].request(remove)
	w.run(6 * time.Second)
	if code := left[0].latestCode(); code == contract.CodeOK {
		t.Error("n1 is removed without force, though only it has the data")
	}
	remove.Force = true
	left[0].request(remove)
	w.run(6 * time.Second)
	if code := left[0].latestCode(); code != contract.CodeOK {
		t.Errorf("n1 cannot be removed: %v", code)
	}
	w.run(4 * time.Minute)
	for _, n := range left {
		if s := n.machine.Status(); s.Layouts.Phase != core.PhaseDone || n.lists("n1") || len(s.Decisions.Voters) != len(left) {
			t.Errorf("%s: the layouts are %v, and the voters %v", n.cfg.Self, s.Layouts.Stamp(), s.Decisions.Voters)
		}
	}
	if len(w.faults) > 0 {
		t.Error(w.faults)
	}
}
