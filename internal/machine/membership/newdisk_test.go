package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// addJoiner starts a node that joins n1.
func addJoiner(t *testing.T, w *world, name string, spare bool) *node {
	t.Helper()
	cfg := config(name)
	cfg.Seeds = addresses([]string{"n1"})
	cfg.Spare = spare
	n := w.add(cfg)
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	return n
}

// misled is a cluster of n1, n2 and n3, whose spare node has seen only the first layout. n1 has a new disk, and reaches only the spare.
type misled struct {
	*world
	n1, spare *node
	others    []*node
}

func newMisled(t *testing.T) misled {
	t.Helper()
	w, n1 := formCluster(t)
	c := misled{world: w, n1: n1, spare: addJoiner(t, w, "spare", true)}
	w.run(2 * time.Second)
	c.spare.crash()
	c.others = []*node{addJoiner(t, w, "n2", false), addJoiner(t, w, "n3", false)}
	w.run(10 * time.Second)
	n1.crash()
	c.separate(true)
	if err := c.spare.begin(); err != nil {
		t.Fatal(err)
	}
	n1.beginEmpty(t, c.spare)
	w.run(time.Minute)
	return c
}

func (c misled) separate(cut bool) { cutBetween(c.world, []*node{c.n1, c.spare}, c.others, cut) }

// outdatedMember plays the scenario outdated-member: the new disk waits, and the real voters admit it later.
func outdatedMember(t *testing.T) string {
	t.Helper()
	c := newMisled(t)
	if st := c.n1.machine.Status(); !st.VotersLost || !st.Serving || !c.n1.view.Unadmitted {
		return fmt.Sprintf("n1 does not wait for voters: %+v", st.Decisions)
	}
	c.separate(false)
	c.run(time.Minute)
	if st := c.n1.machine.Status(); st.VotersLost || c.n1.view.Unadmitted || len(st.Decisions.Voters) != 3 {
		return fmt.Sprintf("n2 and n3 have not admitted n1: %+v", st.Decisions)
	}
	return ""
}

// twoLines plays the scenario two-lines: an operator accepts the loss although n2 and n3 are only cut off. Neither side takes the
// decisions or layouts of the other, until n1 and the spare start again with empty disks.
func twoLines(t *testing.T) string {
	t.Helper()
	c := newMisled(t)
	n2 := c.others[0]
	before := n2.machine.Status()
	c.n1.request(clientop.Change{Kind: clientop.AcceptLoss, Force: true})
	for i := range 5 { // so that the new line has the higher numbers
		c.run(10 * time.Second)
		c.n1.request(clientop.Change{Kind: clientop.SetReplicas, Replicas: 1 + i%2})
	}
	c.separate(false)
	c.run(time.Minute)
	after := n2.machine.Status()
	if !after.Decisions.Equal(&before.Decisions) || after.Layouts.Stamp() != before.Layouts.Stamp() || c.n1.lists("n2") {
		return fmt.Sprintf("the lines are mixed: %+v", after.Decisions)
	}
	if !slices.Equal(after.OtherLine, []id.Node{"n1", "spare"}) || !slices.Equal(c.n1.machine.Status().OtherLine, []id.Node{"n2", "n3"}) {
		return fmt.Sprintf("n2 reports %v, and n1 %v", after.OtherLine, c.n1.machine.Status().OtherLine)
	}
	if !n2.view.IsRemoved(c.n1.cfg.Instance) || !c.n1.view.MembersOnly {
		return "the shards take data of the other line"
	}
	c.n1.crash()
	c.spare.crash()
	c.spare.cfg.Instance += 1000
	c.n1.beginEmpty(t, n2)
	c.spare.beginEmpty(t, n2)
	c.run(time.Minute)
	if other := n2.machine.Status().OtherLine; len(other) > 0 || c.n1.view.Unadmitted {
		return fmt.Sprintf("with empty disks, %v still count as another cluster", other)
	}
	return ""
}

// TestAcceptLostVoters checks when the loss is refused, and that two nodes which accept it at once begin the same line.
func TestAcceptLostVoters(t *testing.T) {
	c := newMisled(t)
	expect := func(change clientop.Change, code contract.Code, text string) {
		t.Helper()
		c.n1.request(change)
		c.run(time.Second)
		if r := c.n1.replies[len(c.n1.replies)-1]; r.Result.Code != code || !strings.Contains(r.Detail, text) {
			t.Fatalf("%v ends with %v %q; want %v with %q", change.Kind, r.Result.Code, r.Detail, code, text)
		}
	}
	accept := clientop.Change{Kind: clientop.AcceptLoss, Force: true}
	expect(clientop.Change{Kind: clientop.SetReplicas, Replicas: 1}, contract.CodeQuorum, "have lost their disks")
	expect(clientop.Change{Kind: clientop.AcceptLoss}, contract.CodeRefused, "creates a second cluster")
	c.spare.crash()
	c.run(30 * time.Second)
	expect(accept, contract.CodeRefused, "may know of further voters: spare")
	if err := c.spare.begin(); err != nil {
		t.Fatal(err)
	}
	c.run(30 * time.Second)
	c.spare.request(accept)
	expect(accept, contract.CodeOK, "")
	c.run(10 * time.Second)
	own, spare := c.n1.machine.Status(), c.spare.machine.Status()
	if len(own.Decisions.Line) != 1 || !own.Decisions.Equal(&spare.Decisions) || len(own.OtherLine) > 0 || c.n1.view.Unadmitted {
		t.Errorf("n1 has %+v, and the spare %+v", own.Decisions, spare.Decisions)
	}
}

// TestDatacentreLosesAllVoters replaces all disks of one datacentre. After the loss is accepted, the other one follows the new line.
func TestDatacentreLosesAllVoters(t *testing.T) {
	w, eu, us := divided(t)
	for _, n := range us {
		n.crash()
	}
	for _, n := range us {
		n.beginEmpty(t, eu[0])
	}
	w.run(time.Minute)
	if !us[0].view.VotersLost || eu[0].view.VotersLost {
		t.Fatalf("voters are lost in us: %v, in eu: %v", us[0].view.VotersLost, eu[0].view.VotersLost)
	}
	us[0].request(clientop.Change{Kind: clientop.AcceptLoss, Force: true})
	w.run(10 * time.Second)
	eu[0].crash()
	eu[0].restart(t)
	w.run(time.Minute)
	for _, n := range slices.Concat(eu, us) {
		st := n.machine.Status()
		forks := len(st.Decisions.Line) + len(st.OtherDatacentres[0].Decisions.Line)
		if forks != 1 || len(st.OtherLine) > 0 || n.view.Unadmitted || n.view.VotersLost {
			t.Errorf("%s knows %d forks, and takes %v for another cluster: %+v", st.Self, forks, st.OtherLine, st.Decisions)
		}
	}
}

// TestForcedRemovalWithoutVoters checks that a removal by force still needs no voter, and then begins a new line too.
func TestForcedRemovalWithoutVoters(t *testing.T) {
	c := newMisled(t)
	c.spare.crash()
	c.run(30 * time.Second)
	c.n1.request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"spare"}, Force: true})
	c.run(5 * time.Second)
	if st := c.n1.machine.Status(); c.n1.latestCode() != contract.CodeOK || st.VotersLost || len(st.Decisions.Line) != 1 {
		t.Errorf("the removal ends with %v and %+v", c.n1.latestCode(), st.Decisions)
	}
}

// growingFromTwo returns a cluster of two, and the layouts of its growth to three. n3 does not run.
func growingFromTwo(t *testing.T) (*world, []*node, []*ring.Layout) {
	t.Helper()
	w, nodes := growCluster(t, 2)
	old := nodes[0].machine.Status().Layouts.Live[0]
	next, err := old.Plan(old.Name().Number+1, append(old.Members(), ring.Member{ID: "n3", Weight: 1}), 3)
	if err != nil {
		t.Fatal(err)
	}
	return w, nodes, []*ring.Layout{old, next}
}

// admitWhileCopying plays the scenario admit-while-copying: n2 gets a new disk during a layout change that does not end.
func admitWhileCopying(t *testing.T) string {
	t.Helper()
	w, nodes, live := growingFromTwo(t)
	nodes[0].deliver(nodes[0].gossip(record("n3"), core.LayoutState{Live: live, Phase: core.PhaseCopy}))
	nodes[1].crash()
	nodes[1].beginEmpty(t, nodes[0])
	w.run(30 * time.Second)
	if v := nodes[1].view; v.Layouts.Phase != core.PhaseCopy {
		t.Fatalf("the phase is %v", v.Layouts.Phase)
	} else if v.Unadmitted {
		return "n1 does not admit the new disk"
	}
	return ""
}

// retireTwoOwners plays the scenario retire-two-owners: n2 has not heard that reads have moved. If n1 lost its disk, the two would
// answer strict reads by the old layout, so writes must still go there.
func retireTwoOwners(t *testing.T) string {
	t.Helper()
	w, nodes, live := growingFromTwo(t)
	nodes[1].crash()
	nodes[0].deliver(nodes[0].gossip(record("n3"), core.LayoutState{Live: live, Phase: core.PhaseMoved}))
	w.run(time.Second)
	if phase := nodes[0].machine.Status().Layouts.Phase; phase != core.PhaseMoved {
		return fmt.Sprintf("the phase is %v, although only n1 refuses the old layout", phase)
	}
	return ""
}

// needGuard lets a request at a node wait for a guard with at least this number.
func (n *node) needGuard(number uint64) {
	n.shards[0].Guarded.Needs = number
	n.report(0)
	n.world.run(10 * time.Second)
}

// TestGuardAfterLossExceedsLostGuards loses the only voter, while the spare has missed its latest guard, or all its guards. Versions begin
// with the number of the guard, so fencing tokens would go back if the cluster counted on from what the spare knows.
func TestGuardAfterLossExceedsLostGuards(t *testing.T) {
	const lost = 20
	for _, known := range []uint64{0, 1} {
		w, n1 := formCluster(t)
		spare := addJoiner(t, w, "spare", true)
		w.run(2 * time.Second)
		n1.needGuard(known)
		spare.crash()
		n1.needGuard(lost)
		n1.crash()
		if err := spare.begin(); err != nil {
			t.Fatal(err)
		}
		n1.beginEmpty(t, spare)
		for range 2 { // the voters, and then the guarded keys
			w.run(time.Minute)
			n1.request(clientop.Change{Kind: clientop.AcceptLoss, Force: true})
		}
		n1.needGuard(1)
		if got := n1.machine.Status().Guard.NameOrZero().Number; got <= lost {
			t.Errorf("the spare knows guard %d, and guard %d follows the loss; want more than %d", known, got, lost)
		}
	}
}
