package membership_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// stretch returns a cluster with one layout, and with three nodes in each of the datacentres eu and us.
func stretch(t *testing.T) (w *world, inEU, inUS []*node) {
	t.Helper()
	w = spread(t, "eu", "eu", "eu", "us", "us", "us")
	return w, w.nodes[:3:3], w.nodes[3:6:6]
}

// spread returns a cluster with one layout, and with a node in each of these datacentres.
func spread(t *testing.T, datacentres ...string) *world {
	t.Helper()
	w := newWorld(3)
	w.log = t.Logf
	for i, datacentre := range datacentres {
		w.join(t, nodeName(i), datacentre, "n1")
		w.run(10 * time.Millisecond)
	}
	w.run(5 * time.Second)
	return w
}

// join starts a new node that joins through another one.
func (w *world) join(t *testing.T, name, datacentre, seed string) *node {
	t.Helper()
	cfg := config(name)
	cfg.Datacentre = datacentre
	cfg.Instance += uint64(len(w.nodes)) << 32 // a removal names a disk by its instance
	if name != seed {
		cfg.Seeds = addresses([]string{seed})
	}
	n := w.add(cfg)
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	return n
}

// divide gives each datacentre its own copies.
func (n *node) divide(t *testing.T, copies ...clientop.Copies) {
	t.Helper()
	n.replies = nil
	n.request(clientop.Change{Kind: clientop.SetReplicas, Copies: copies})
	n.world.run(2 * time.Second)
	if len(n.replies) != 1 || n.replies[0].Result.Code != contract.CodeOK {
		t.Fatalf("the cluster is not divided: %+v", n.replies)
	}
}

func cutBetween(w *world, a, b []*node, cut bool) {
	for _, x := range a {
		for _, y := range b {
			w.setCut(x.cfg.Addr, y.cfg.Addr, cut)
		}
	}
}

// describeDatacentre returns the name of a node's home, its phase and the members of its layout, and the other datacentres. The
// first datacentre stands as "".
func describeDatacentre(n *node) string {
	st := n.machine.Status()
	label := func(dc string, d *decision.State) string {
		if dc == "" {
			return ""
		}
		return d.Home
	}
	text := fmt.Sprintf("%q %v %v", label(st.Member(n.cfg.Self).HomeID, &st.Decisions), st.Layouts.Phase, membersOf(st.Layouts))
	var others []string
	for i := range n.view.OtherDatacentres {
		s := &n.view.OtherDatacentres[i]
		others = append(others, fmt.Sprintf(", knows %q %v", label(s.ID, &s.Decisions), membersOf(s.Layouts)))
	}
	slices.Sort(others)
	return text + strings.Join(others, "")
}

func membersOf(l core.LayoutState) (all []id.Node) {
	for _, m := range l.Newest().Members() {
		all = append(all, m.ID)
	}
	return all
}

func expectDatacentres(t *testing.T, when string, nodes []*node, want string) {
	t.Helper()
	for _, n := range nodes {
		if got := describeDatacentre(n); got != want {
			t.Errorf("%s, %s has %s; want %s", when, n.cfg.Self, got, want)
		}
		var voters []id.Node
		for _, v := range n.machine.Status().Decisions.Voters {
			voters = append(voters, v.Node)
		}
		if members := membersOf(n.machine.Status().Layouts); !slices.Equal(voters, members) {
			t.Errorf("%s, the voters of %s are %v; want %v", when, n.cfg.Self, voters, members)
		}
	}
}

// A cluster over two datacentres is divided. Each then has its own layout, and all nodes know both.
func TestDivision(t *testing.T) {
	for seed := range long.Or[uint64](20, 2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { testDivision(t, seed) })
	}
}

// testDivision divides a cluster whose nodes have slow disks, so that some change their home long before others.
func testDivision(t *testing.T, seed uint64) {
	t.Helper()
	w, eu, us := stretch(t)
	w.rng = rand.New(rand.NewPCG(seed, 1))
	eu[1].request(clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: "us", Replicas: 3}, {Datacentre: "eu", Replicas: 3}}})
	w.run(100 * time.Millisecond)
	w.disk = func() time.Duration { return time.Duration(w.rng.Int64N(int64(time.Second))) }
	w.network = func() (time.Duration, int) { return time.Millisecond, min(1, w.rng.IntN(3)) }
	w.sending = func(e *core.Envelope) {
		if s := stateOf(e); s.DatacentreID == "us" && len(s.Layouts.Live) > 0 && s.Layouts.Newest().Has("n1") {
			t.Errorf("%s sends the layout of eu as that of us", e.From)
		}
	}
	w.run(3 * time.Minute)
	w.network, w.disk = func() (time.Duration, int) { return time.Millisecond, 1 }, func() time.Duration { return time.Millisecond }
	w.run(time.Minute)
	inEU, inUS := `"" stable [n1 n2 n3], knows "us" [n4 n5 n6]`, `"us" stable [n4 n5 n6], knows "" [n1 n2 n3]`
	expectDatacentres(t, "after the division", eu, inEU)
	expectDatacentres(t, "after the division", us, inUS)
	for _, n := range slices.Concat(eu, us) {
		n.crash()
	}
	for _, n := range slices.Concat(eu, us) {
		n.restart(t)
	}
	w.run(10 * time.Second)
	expectDatacentres(t, "after a restart of all", eu, inEU)
	expectDatacentres(t, "after a restart of all", us, inUS)
	if len(w.faults) > 0 {
		t.Error(w.faults)
	}
}

// While the link is cut, each datacentre replaces a node. Afterwards both changes stand.
func TestDatacentresChangeAlone(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	cutBetween(w, eu, us, true)
	w.run(time.Minute)
	n7, n8 := w.join(t, "n7", "eu", "n1"), w.join(t, "n8", "us", "n4")
	cutBetween(w, []*node{n7}, slices.Concat(us, []*node{n8}), true)
	cutBetween(w, []*node{n8}, eu, true)
	w.run(10 * time.Second)
	eu[0].request(clientop.Change{Kind: clientop.LeaveNode, Nodes: []id.Node{"n2"}})
	us[0].request(clientop.Change{Kind: clientop.LeaveNode, Nodes: []id.Node{"n5"}})
	w.run(30 * time.Second)
	eu, us = []*node{eu[0], eu[2], n7}, []*node{us[0], us[2], n8}
	expectDatacentres(t, "during the cut", eu, `"" stable [n1 n3 n7], knows "us" [n4 n5 n6]`)
	expectDatacentres(t, "during the cut", us, `"us" stable [n4 n6 n8], knows "" [n1 n2 n3]`)
	cutBetween(w, w.nodes, w.nodes, false)
	w.run(time.Minute)
	expectDatacentres(t, "after the cut", eu, `"" stable [n1 n3 n7], knows "us" [n4 n6 n8]`)
	expectDatacentres(t, "after the cut", us, `"us" stable [n4 n6 n8], knows "" [n1 n3 n7]`)
	if len(w.faults) > 0 {
		t.Error(w.faults)
	}
}

// A datacentre that is lost is removed by one command in another one. When it returns, its nodes are refused.
func TestRemovedDatacentre(t *testing.T) {
	long.Only(t)
	for _, lost := range []string{"eu", "us"} {
		w, eu, us := stretch(t)
		undivided := maps.Clone(us[2].store.saved)
		eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
		w.run(30 * time.Second)
		gone, left := us, eu
		if lost == "eu" {
			gone, left = eu, us
		}
		remove := func(force bool) clientop.Reply {
			left[0].replies = nil
			left[0].request(clientop.Change{Kind: clientop.RemoveNodes, Datacentre: lost, Force: force})
			w.run(2 * time.Second)
			return left[0].replies[0]
		}
		if r := remove(true); r.Result.Code != contract.CodeRefused {
			t.Errorf("%s is removed while it is alive", lost)
		}
		for _, n := range gone {
			n.crash()
		}
		w.run(time.Minute)
		if r := remove(false); r.Result.Code != contract.CodeRefused {
			t.Errorf("%s is removed without --force", lost)
		}
		if r := remove(true); r.Result.Code != contract.CodeOK {
			t.Fatalf("%s is not removed: %s", lost, r.Detail)
		}
		w.run(10 * time.Second)
		for _, n := range left {
			if st := n.machine.Status(); len(n.view.OtherDatacentres) > 0 || len(st.Members) != 3 || st.Layouts.Phase != core.PhaseDone {
				t.Errorf("without %s, %s has %s and %d members", lost, n.cfg.Self, describeDatacentre(n), len(st.Members))
			}
		}
		if err := gone[0].begin(); err != nil {
			t.Fatal(err)
		}
		w.run(30 * time.Second)
		if gone[0].machine != nil {
			t.Errorf("a node of %s has returned", lost)
		}
		rebuild(t, w, lost, left, gone)

		// A node returns with a disk from before the division, and sets it aside.
		us[2].crash()
		w.run(6 * time.Minute)
		us[2].store = &store{current: maps.Clone(undivided), saved: undivided}
		if err := us[2].begin(); err != nil {
			t.Fatal(err)
		}
		w.run(10 * time.Second)
		us[2].store, us[2].cfg.Instance = newStore(), us[2].cfg.Instance+100
		if err := us[2].begin(); err != nil {
			t.Fatal(err)
		}
		w.run(30 * time.Second)
		for _, n := range slices.Concat(eu, us) {
			if len(n.view.OtherDatacentres) != 1 {
				t.Errorf("%s has %s", n.cfg.Self, describeDatacentre(n))
			}
		}
	}
}

// rebuild starts the nodes of a removed datacentre with empty disks, and gives it copies again.
func rebuild(t *testing.T, w *world, lost string, left, gone []*node) {
	t.Helper()
	for _, n := range gone {
		n.beginEmpty(t, left[0])
	}
	w.run(10 * time.Second)
	left[1].divide(t, clientop.Copies{Datacentre: lost, Replicas: 3})
	w.run(30 * time.Second)
	for _, nodes := range [][]*node{left, gone} {
		own, other := left, gone
		if nodes[0] == gone[0] {
			own, other = gone, left
		}
		expectDatacentres(t, "after "+lost+" was built again", nodes, datacentreOf(own, lost)+" stable "+namesOf(own)+", knows "+datacentreOf(other, lost)+" "+namesOf(other))
	}
}

// datacentreOf returns how describeDatacentre shows the home of some nodes after the loss of a datacentre.
func datacentreOf(nodes []*node, lost string) string {
	if d := nodes[0].cfg.Datacentre; d == "us" || lost == "eu" {
		return strconv.Quote(d)
	}
	return `""`
}

func namesOf(nodes []*node) string {
	var names []id.Node
	for _, n := range nodes {
		names = append(names, n.cfg.Self)
	}
	return fmt.Sprint(names)
}

// A third datacentre joins a divided cluster.
func TestThirdDatacentre(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	var ap []*node
	for i := range 2 {
		ap = append(ap, w.join(t, nodeName(6+i), "ap", "n5"))
		w.run(time.Second)
	}
	eu[1].divide(t, clientop.Copies{Datacentre: "ap", Replicas: 2})
	w.run(30 * time.Second)
	expectDatacentres(t, "with ap", eu[:3], `"" stable [n1 n2 n3], knows "ap" [n7 n8], knows "us" [n4 n5 n6]`)
	expectDatacentres(t, "with ap", us[:3], `"us" stable [n4 n5 n6], knows "" [n1 n2 n3], knows "ap" [n7 n8]`)
	expectDatacentres(t, "with ap", ap, `"ap" stable [n7 n8], knows "" [n1 n2 n3], knows "us" [n4 n5 n6]`)
}

// A new datacentre has nobody to go back to while it copies its first data, so this cannot be cancelled.
func TestFirstCopiesAreNotCancelled(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].request(clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: "eu", Replicas: 3}, {Datacentre: "us", Replicas: 3}}})
	copies := func() bool {
		st := us[0].machine.Status()
		return st.Decisions.Home == "us" && st.Layouts.Phase == core.PhaseCopy
	}
	for range 10_000 {
		if copies() {
			break
		}
		w.run(time.Millisecond)
	}
	if !copies() {
		t.Fatal("us does not copy")
	}
	us[0].request(clientop.Change{Kind: clientop.CancelChange})
	w.run(30 * time.Second)
	if r := us[0].replies; len(r) != 1 || r[0].Result.Code != contract.CodeRefused {
		t.Errorf("the answer is %+v", r)
	}
	expectDatacentres(t, "after the refusal", us, `"us" stable [n4 n5 n6], knows "" [n1 n2 n3]`)
}

// A node that is started with the name of another datacentre and with MoveFrom moves there.
func TestNodeMovesToAnotherDatacentre(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 2})
	w.run(30 * time.Second)
	us[2].cfg.Datacentre, us[2].cfg.MoveFrom = "eu", "us"
	us[2].restart(t)
	w.run(time.Minute)
	expectDatacentres(t, "after the move of n6", append(eu, us[2]), `"" stable [n1 n2 n3 n6], knows "us" [n4 n5]`)
	us[1].cfg.Datacentre, us[1].cfg.MoveFrom = "ap", "us"
	us[1].restart(t)
	w.run(time.Minute)
	eu[0].divide(t, clientop.Copies{Datacentre: "ap", Replicas: 1})
	w.run(time.Minute)
	expectDatacentres(t, "after the move of n5", us[1:2], `"ap" stable [n5], knows "" [n1 n2 n3 n6], knows "us" [n4]`)
}

// A node was off during the division. It enters its own datacentre, although the first one is cut off.
func TestReturnAfterTheDivision(t *testing.T) {
	w, eu, us := stretch(t)
	us[2].crash()
	w.run(time.Minute)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 2})
	w.run(time.Minute)
	cutBetween(w, eu, us, true)
	us[2].restart(t)
	w.run(time.Minute)
	expectDatacentres(t, "during the cut", us, `"us" stable [n4 n5 n6], knows "" [n1 n2 n3]`)
}

// founding returns a cluster that has decided which nodes found the datacentre us. The link is cut before these hear of it.
func founding(t *testing.T) (w *world, eu, us []*node) {
	t.Helper()
	w, eu, us = stretch(t)
	eu[0].request(clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: "eu", Replicas: 3}, {Datacentre: "us", Replicas: 3}}})
	decided := func() bool {
		return slices.ContainsFunc(eu, func(n *node) bool {
			st := n.machine.Status()
			s, _ := st.Decisions.DatacentreNamed("us")
			return len(s.Founders) > 0
		})
	}
	for i := 0; !decided(); i++ {
		if i == 10_000 {
			t.Fatal("us is not founded")
		}
		w.run(time.Millisecond)
	}
	cutBetween(w, eu, us, true)
	return w, eu, us
}

// The founders of a datacentre were cut off before they heard of it, and the first datacentre has changed its layout since.
func TestMissedFounding(t *testing.T) {
	w, eu, us := founding(t)
	w.run(30 * time.Second)
	n7 := w.join(t, "n7", "eu", "n1")
	cutBetween(w, []*node{n7}, us, true)
	w.run(30 * time.Second)
	cutBetween(w, w.nodes, w.nodes, false)
	w.run(time.Minute)
	expectDatacentres(t, "after the cut", append(eu, n7), `"" stable [n1 n2 n3 n7], knows "us" [n4 n5 n6]`)
	expectDatacentres(t, "after the cut", us, `"us" stable [n4 n5 n6], knows "" [n1 n2 n3 n7]`)
}

// A founder of a datacentre has lost its disk before the datacentre began. The others found it, and this node joins them.
func TestFounderLosesItsDisk(t *testing.T) {
	w, eu, us := founding(t)
	us[2].crash()
	us[2].beginEmpty(t, us[0])
	cutBetween(w, eu, us, false)
	w.run(time.Minute)
	expectDatacentres(t, "after the loss", eu, `"" stable [n1 n2 n3], knows "us" [n4 n5 n6]`)
	expectDatacentres(t, "after the loss", us, `"us" stable [n4 n5 n6], knows "" [n1 n2 n3]`)
}

// Founders of a datacentre were removed before the datacentre began. The one that is left founds it alone.
func TestFoundersAreRemoved(t *testing.T) {
	w, eu, us := founding(t)
	us[1].crash()
	us[2].crash()
	w.run(time.Minute)
	eu[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n5", "n6"}})
	w.run(2 * time.Second)
	cutBetween(w, eu, us, false)
	w.run(time.Minute)
	expectDatacentres(t, "after the removal", eu, `"" stable [n1 n2 n3], knows "us" [n4]`)
	expectDatacentres(t, "after the removal", us[:1], `"us" stable [n4], knows "" [n1 n2 n3]`)
}

// A founder of a datacentre has moved to another one before the founding.
func TestFounderMoves(t *testing.T) {
	w, eu, us := founding(t)
	us[2].cfg.Datacentre = "eu"
	us[2].restart(t)
	w.run(10 * time.Second)
	cutBetween(w, eu, us, false)
	w.run(time.Minute)
	expectDatacentres(t, "after the move", append(eu, us[2]), `"" stable [n1 n2 n3 n6], knows "us" [n4 n5]`)
	expectDatacentres(t, "after the move", us[:2], `"us" stable [n4 n5], knows "" [n1 n2 n3 n6]`)
}
