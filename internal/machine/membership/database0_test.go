package membership_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// afterTrial is enough time for upgraded members to agree on their format.
const afterTrial = 11 * time.Minute

func setting(m decision.Meaning) decision.Database0 {
	return decision.Database0{Meaning: m, Explicit: true}
}

// fromRelease09 restarts all nodes with the decisions of release 0.9, and each with its setting for Redis database 0.
func (w *world) fromRelease09(t *testing.T, settings ...decision.Database0) {
	t.Helper()
	stopWithFormat(t, w.nodes, format09)
	for i, n := range w.nodes {
		n.cfg.RedisDatabase0 = settings[i%len(settings)]
		n.restart(t)
	}
}

// wantMeaning makes each later view with another meaning a fault.
func (w *world) wantMeaning(want decision.Meaning) {
	w.serving = func(n *node, v *core.View) {
		if v.Database0 != want {
			w.addFault("%s serves with %v as Redis database 0; want %v", n.cfg.Self, v.Database0, want)
		}
	}
}

// expectRecorded checks that the datacentre of each node has recorded a decision, and that the nodes serve by it.
func expectRecorded(t *testing.T, when string, nodes []*node, want decision.Database0) {
	t.Helper()
	for _, n := range nodes {
		if got := n.machine.Status().Decisions.Database0; got != want || want.IsDecided() && n.view.Database0 != want.Meaning {
			t.Errorf("%s, %s has recorded %+v and serves %v; want %+v", when, n.cfg.Self, got, n.view.Database0, want)
		}
	}
	if faults := nodes[0].world.faults; len(faults) > 0 {
		t.Fatalf("%s:\n%s", when, strings.Join(faults, "\n"))
	}
}

// setDatabase0 asks for another meaning, and returns the reply.
func (n *node) setDatabase0(m decision.Meaning) clientop.Reply {
	n.replies = nil
	n.request(clientop.Change{Kind: clientop.SetDatabase0, Database0: m})
	n.world.run(10 * time.Second)
	return n.replies[0]
}

func TestFounderChoosesDatabase0(t *testing.T) {
	for given, want := range map[decision.Database0]decision.Database0{
		{}:                         {Number: 1, Meaning: decision.Guarded},
		setting(decision.Guarded):  {Number: 1, Meaning: decision.Guarded, Explicit: true},
		setting(decision.Ordinary): {Number: 1, Meaning: decision.Ordinary, Explicit: true},
		setting(2):                 {Number: 1, Meaning: 2, Explicit: true},
	} {
		w := newWorld(3)
		w.wantMeaning(want.Meaning)
		founder, joiner := config("n1"), config("n2")
		founder.RedisDatabase0, joiner.RedisDatabase0, joiner.Seeds = given, setting(7), addresses([]string{"n1"})
		w.add(founder).restart(t)
		w.add(joiner).restart(t)
		w.run(5 * time.Second)
		expectRecorded(t, fmt.Sprintf("with the setting %+v", given), w.nodes, want)
	}
}

func TestUpgradeKeepsDatabase0(t *testing.T) {
	for given, want := range map[decision.Database0]decision.Meaning{{}: decision.Ordinary, setting(decision.Guarded): decision.Ordinary, setting(2): 2} {
		w, nodes := growCluster(t, 3)
		w.wantMeaning(want)
		w.fromRelease09(t, given)
		w.run(time.Minute)
		for _, n := range nodes {
			n.cfg.RedisDatabase0 = setting(9)
			n.restart(t)
			w.run(5 * time.Second)
		}
		expectRecorded(t, "after the upgrade", nodes, decision.Database0{Number: 1, Meaning: want, Explicit: true})
	}
}

func TestDifferentSettingsLeaveDatabase0Undecided(t *testing.T) {
	w, nodes := growCluster(t, 3)
	w.fromRelease09(t, decision.Database0{}, decision.Database0{}, setting(2))
	w.run(afterTrial)
	expectAgreed(t, "after the trial period", nodes, core.FormatNewest)

	// The restarted nodes know n3 only from their disks, which lack its setting.
	nodes[2].crash()
	nodes[0].restart(t)
	nodes[1].restart(t)
	w.run(time.Minute)
	nodes[2].restart(t)
	w.run(time.Minute)
	expectRecorded(t, "with different settings", nodes, decision.Database0{})
	if got := nodes[2].view.Database0; got != 2 {
		t.Errorf("n3 serves %v, and not the database of its setting", got)
	}

	for _, n := range nodes[:2] {
		n.cfg.RedisDatabase0 = setting(2)
		n.restart(t)
		w.run(10 * time.Second)
	}
	expectRecorded(t, "with equal settings", nodes, decision.Database0{Number: 1, Meaning: 2, Explicit: true})
}

func TestChangeOfDatabase0ReachesAllDatacentres(t *testing.T) {
	w, eu, us := stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(time.Minute)
	expectRecorded(t, "after the division", w.nodes, decision.Database0{Number: 1, Meaning: decision.Guarded})

	if r := us[0].setDatabase0(decision.Ordinary); !strings.Contains(r.Detail, "first datacentre") {
		t.Errorf("in the second datacentre, the change ends with %+v", r)
	}
	us[2].crash()
	w.run(time.Minute)
	if r := eu[0].setDatabase0(decision.Ordinary); !strings.Contains(r.Detail, "n6 does not answer") {
		t.Errorf("without a member, the change ends with %+v", r)
	}
	us[2].restart(t)
	w.run(time.Minute)
	for range 2 { // the first answer may be lost
		if r := eu[0].setDatabase0(decision.Ordinary); r.Result.Code != contract.CodeOK {
			t.Fatalf("the change ends with %+v", r)
		}
	}
	want := decision.Database0{Number: 2, Meaning: decision.Ordinary, Explicit: true}
	expectRecorded(t, "after the change", w.nodes, want)

	w.wantMeaning(decision.Ordinary)
	us[0].loses(t, "eu", eu...)
	expectRecorded(t, "without the first datacentre", us, want)
	if r := us[0].setDatabase0(decision.Guarded); r.Result.Code != contract.CodeOK {
		t.Errorf("in the remaining datacentre, the change ends with %+v", r)
	}
}

// Operators change the meaning at any node, while nodes restart and links break. No node may return to an earlier decision while it
// runs, no number may have two meanings, and in the end all datacentres have the latest decision.
func TestChangesOfDatabase0AmidFaults(t *testing.T) {
	seeds := uint64(2)
	if long.On {
		seeds = 40
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		w, eu, _ := stretch(t)
		eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
		w.run(time.Minute)
		for i, n := range w.nodes { // ballots contain the number of the process, which is random outside of this harness
			n.crash()
			n.start += 1000 * i
			n.restart(t)
			w.run(5 * time.Second)
		}
		latest := w.followDatabase0()
		for range 60 {
			w.disturbDatabase0(t, rng)
			w.run(time.Duration(rng.Int64N(1 << (20 + rng.IntN(14)))))
		}
		clear(w.cut)
		w.run(time.Minute)
		if latest.Number < 2 {
			t.Errorf("seed %d has made no change", seed)
		}
		expectRecorded(t, fmt.Sprint("at the end of seed ", seed), w.nodes, *latest)
	}
}

// followDatabase0 checks the decisions by which nodes serve from now on. The result is always the latest one.
func (w *world) followDatabase0() *decision.Database0 {
	type process struct {
		node  *node
		start int
	}
	latest, byNumber, byProcess := new(decision.Database0), map[uint64]decision.Database0{}, map[process]uint64{}
	w.serving = func(n *node, _ *core.View) {
		d, p := n.machine.Status().Database0, process{n, n.start}
		if other, found := byNumber[d.Number]; found && other != d || d.Number < byProcess[p] {
			w.addFault("%s serves by %+v, after decision %d; others have %+v", n.cfg.Self, d, byProcess[p], other)
		}
		byNumber[d.Number], byProcess[p], *latest = d, d.Number, latest.Newer(d)
	}
	return latest
}

// disturbDatabase0 causes a random fault, or asks for a change.
func (w *world) disturbDatabase0(t *testing.T, rng *rand.Rand) {
	t.Helper()
	n, other := w.nodes[rng.IntN(len(w.nodes))], w.nodes[rng.IntN(len(w.nodes))]
	meaning := []decision.Meaning{decision.Ordinary, 2, decision.Guarded}[rng.IntN(3)]
	switch rng.IntN(6) {
	case 0:
		n.cfg.RedisDatabase0 = setting(meaning)
		n.restart(t)
	case 1:
		w.setCut(n.cfg.Addr, other.cfg.Addr, n != other)
	case 2:
		clear(w.cut)
	default:
		n.request(clientop.Change{Kind: clientop.SetDatabase0, Database0: meaning})
	}
}
