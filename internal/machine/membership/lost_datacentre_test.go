package membership_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// lostDatacentreScenarios are about datacentres that were lost and removed.
func lostDatacentreScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "unknown-member", Bug: "remove-known-disks", Run: unknownMember},
		{Name: "undivided-disk", Bug: "remove-known-disks", Run: undividedDisk},
		{Name: "same-datacentre", Bug: "reuse-sites", Run: sameDatacentre},
		{Name: "removals-end", Bug: "removals-end", Run: removalsEnd},
	}
}

func TestLostDatacentreScenarios(t *testing.T) { coretest.RunScenarios(t, lostDatacentreScenarios()) }

// loses ends all nodes of a datacentre, and removes it at a node of another one.
func (n *node) loses(t *testing.T, datacentre string, gone ...*node) {
	t.Helper()
	for _, g := range gone {
		if g.machine != nil {
			g.crash()
		}
	}
	n.world.run(time.Minute)
	n.removes(t, datacentre)
}

// removes removes a datacentre.
func (n *node) removes(t *testing.T, datacentre string) {
	t.Helper()
	n.replies = nil
	n.request(clientop.Change{Kind: clientop.RemoveNodes, Datacentre: datacentre, Force: true})
	n.world.run(2 * time.Second)
	if len(n.replies) != 1 || n.replies[0].Result.Code != contract.CodeOK {
		t.Fatalf("%s is not removed: %+v", datacentre, n.replies)
	}
	n.request(clientop.Change{Kind: clientop.RemoveNodes, Datacentre: datacentre, Force: true}) // the first answer may be lost
	n.world.run(10 * time.Second)
	if r := n.replies[len(n.replies)-1]; r.Result.Code != contract.CodeOK || len(r.Notes) != 1 {
		t.Errorf("the second request to remove %s ends with %+v", datacentre, r)
	}
}

// beginEmpty starts a node with an empty disk, and lets it join through another one.
func (n *node) beginEmpty(t *testing.T, seed *node) {
	t.Helper()
	n.cfg.Instance += 100
	n.cfg.Seeds = []string{seed.cfg.Addr}
	n.store = newStore()
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	n.world.run(time.Second)
}

// returns starts a node with its old disk, and reports what is wrong if it goes on with it, or if another one accepts it.
func (n *node) returns(t *testing.T, others []*node) string {
	t.Helper()
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	for range 300 {
		n.world.run(100 * time.Millisecond)
		for _, o := range others {
			if o.lists(n.cfg.Self) {
				return fmt.Sprintf("%s accepts the old disk of %s", o.cfg.Self, n.cfg.Self)
			}
		}
	}
	if !errors.Is(n.failed, core.ErrRemoved) {
		return fmt.Sprintf("%s goes on with its old disk", n.cfg.Self)
	}
	return ""
}

// unknownMember is the scenario unknown-member: a node has joined a datacentre while the link was cut. The others have
// never heard of it when they remove the datacentre.
func unknownMember(t *testing.T) string {
	w, eu, us := divided(t)
	cutBetween(w, eu, us, true)
	n7 := w.join(t, "n7", "us", "n4")
	cutBetween(w, eu, []*node{n7}, true)
	w.run(30 * time.Second)
	if got := describeDatacentre(us[0]); got != `"us" stable [n4 n5 n6 n7], knows "" [n1 n2 n3]` {
		t.Fatalf("n4 has %s", got)
	}
	eu[0].loses(t, "us", append(us, n7)...)
	cutBetween(w, w.nodes, w.nodes, false)
	return n7.returns(t, eu)
}

// undividedDisk is the scenario undivided-disk: a node was off when the cluster was divided, and still when the first
// datacentre was lost and built again.
func undividedDisk(t *testing.T) string {
	w, eu, us := stretch(t)
	n6 := us[2]
	n6.crash()
	w.run(time.Minute)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 2})
	w.run(time.Minute)
	us[0].loses(t, "eu", eu...)
	rebuild(t, w, "eu", us[:2], eu)
	if bad := n6.returns(t, nil); bad != "" {
		return bad
	}
	if !strings.Contains(n6.failed.Error(), "a layout that no longer exists, because datacentre eu was removed") {
		t.Errorf("n6 only says: %v", n6.failed)
	}
	n6.beginEmpty(t, us[0])
	w.run(30 * time.Second)
	expectDatacentres(t, "after the return of n6", us, `"us" stable [n4 n5 n6], knows "eu" [n1 n2 n3]`)
	return ""
}

// sameDatacentre is the scenario same-datacentre: a datacentre that was removed is added again. Its removal must not
// concern the new nodes.
func sameDatacentre(t *testing.T) string {
	w, eu, us := divided(t)
	eu[0].loses(t, "us", us...)
	for _, n := range us {
		n.beginEmpty(t, eu[0])
	}
	w.run(10 * time.Second)
	eu[1].divide(t, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	for _, n := range us {
		if n.machine == nil {
			return fmt.Sprintf("%s stops: %v", n.cfg.Self, n.failed)
		}
	}
	expectDatacentres(t, "after us was added again", eu, `"" stable [n1 n2 n3], knows "us" [n4 n5 n6]`)
	return ""
}

// removalsEnd is the scenario removals-end: us removes eu. Then us is lost, and ap removes it.
func removalsEnd(t *testing.T) string {
	w := spread(t, "eu", "eu", "us", "ap")
	eu, us, ap := w.nodes[:2:2], w.nodes[2], w.nodes[3]
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 1}, clientop.Copies{Datacentre: "us", Replicas: 1}, clientop.Copies{Datacentre: "ap", Replicas: 1})
	w.run(time.Minute)
	us.loses(t, "eu", eu...)
	ap.loses(t, "us", us)
	return eu[1].returns(t, []*node{ap})
}

// Nodes of a datacentre without copies of its own belong to the first one. When that is removed, they join again.
func TestWaitingNodesOfALostDatacentre(t *testing.T) {
	w, eu, us := divided(t)
	n7 := w.join(t, "n7", "ap", "n5")
	w.run(10 * time.Second)
	us[0].loses(t, "eu", eu...)
	if !errors.Is(n7.failed, core.ErrRemoved) {
		t.Fatalf("n7 has not noticed that its datacentre is removed: %v", n7.failed)
	}
	rebuild(t, w, "eu", us, eu)
	n7.beginEmpty(t, us[0])
	w.run(10 * time.Second)
	us[1].divide(t, clientop.Copies{Datacentre: "ap", Replicas: 1})
	w.run(30 * time.Second)
	expectDatacentres(t, "with ap", us, `"us" stable [n4 n5 n6], knows "ap" [n7], knows "eu" [n1 n2 n3]`)
	expectDatacentres(t, "with ap", []*node{n7}, `"ap" stable [n7], knows "eu" [n1 n2 n3], knows "us" [n4 n5 n6]`)
}

// A datacentre that another one than the first has removed can be added again.
func TestDatacentreRemovedElsewhere(t *testing.T) {
	w := spread(t, "eu", "eu", "us", "ap")
	eu, us, ap := w.nodes[:2:2], w.nodes[2], w.nodes[3]
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 1}, clientop.Copies{Datacentre: "us", Replicas: 1}, clientop.Copies{Datacentre: "ap", Replicas: 1})
	w.run(time.Minute)
	ap.loses(t, "us", us)
	us.beginEmpty(t, ap)
	w.run(10 * time.Second)
	eu[0].divide(t, clientop.Copies{Datacentre: "us", Replicas: 1})
	w.run(30 * time.Second)
	expectDatacentres(t, "after us was added again", eu, `"" stable [n1 n2], knows "ap" [n4], knows "us" [n3]`)
}

// After the removal of the first datacentre, a restart changes nothing.
func TestRestartAfterALostDatacentre(t *testing.T) {
	w, eu, us := divided(t)
	us[0].loses(t, "eu", eu...)
	us = append(us, w.join(t, "n7", "us", "n4"))
	w.run(30 * time.Second)
	for _, n := range us {
		n.crash()
	}
	us[0].restart(t)
	if st := us[0].machine.Status(); st.Member("n7").HomeID != st.Member("n4").HomeID {
		t.Errorf("n4 has forgotten to which datacentre n7 belongs")
	}
	for _, n := range us[1:] {
		n.restart(t)
	}
	w.run(30 * time.Second)
	expectDatacentres(t, "after a restart", us, `"us" stable [n4 n5 n6 n7]`)
	if v := us[0].machine.Status().Layouts.Newest().Name().Number; v > 9 {
		t.Errorf("there were further layouts, up to %d", v)
	}
	if len(w.faults) > 0 {
		t.Error(w.faults)
	}
}

// If two datacentres remove each other, both go on alone, and say so.
func TestDatacentresRemoveEachOther(t *testing.T) {
	w, eu, us := divided(t)
	cutBetween(w, eu, us, true)
	w.run(time.Minute)
	eu[0].removes(t, "us")
	us[0].removes(t, "eu")
	for _, n := range w.nodes {
		n.cfg.Seeds = addresses([]string{"n1", "n2", "n3", "n4", "n5", "n6"})
		n.restart(t)
	}
	cutBetween(w, eu, us, false)
	w.run(2 * time.Minute)
	expectDatacentres(t, "after both removals", eu, `"" stable [n1 n2 n3]`)
	expectDatacentres(t, "after both removals", us, `"us" stable [n4 n5 n6]`)
	if !slices.ContainsFunc(w.nodes, func(n *node) bool { return strings.Contains(n.notes(), "save both with 'dynamo backup'") }) {
		t.Error("no node says that the others have removed it")
	}
}
