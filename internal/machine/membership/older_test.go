package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// programs has the newest formats that the programs of some nodes read. All others run the present one.
type programs map[id.Node]core.Format

// usePrograms makes the messages of some nodes announce older formats, although their machines are unchanged.
func (w *world) usePrograms() programs {
	older := programs{}
	w.sending = func(e *core.Envelope) {
		if f, ok := older[e.From]; ok {
			stateOf(e).Format = f
		}
	}
	return older
}

// upgrade restarts nodes with the disks of the previous release.
func upgrade(t *testing.T, nodes []*node) {
	t.Helper()
	stopWithFormat(t, nodes, core.FormatOldest)
	for _, n := range nodes {
		n.restart(t)
	}
}

// stopWithFormat stops nodes, and gives their disks a decision on a format.
func stopWithFormat(t *testing.T, nodes []*node, f core.Format) {
	t.Helper()
	for _, n := range nodes {
		n.crash()
		n.decide(t, func(s *decision.State) {
			s.Format = uint32(f)
			if f <= format09 {
				s.Database0 = decision.Database0{}
			}
		})
	}
}

// decide changes the decisions on the disk of a node that is down.
func (n *node) decide(t *testing.T, change func(*decision.State)) {
	t.Helper()
	key := kvstore.ControlKey("decisions")
	s, err := decision.DecodeState(n.store.saved[string(key)])
	if err != nil {
		t.Fatal(err)
	}
	change(&s)
	n.store.save([]kvstore.Write{{Key: key, Value: s.AppendBinary(nil)}})
	n.store.crash()
}

// A node can get a record from an older program, which has left out what it does not know. The member itself
// says the rest later, although its record has not changed.
func TestOlderProgramPassesRecordsOn(t *testing.T) {
	w, nodes := growCluster(t, 3)
	w.sending = func(e *core.Envelope) {
		if s := stateOf(e); e.From == "n3" {
			s.Members = slices.Clone(s.Members)
			for i := range s.Members {
				s.Members[i].Delivered = s.Members[i].Delivered && s.Members[i].ID == "n3"
			}
		}
	}
	knowsDelivered := func() bool {
		return slices.ContainsFunc(nodes[1].machine.Status().Members, func(m telemetry.MemberStatus) bool { return m.ID == "n1" && m.Delivered })
	}
	w.setCut("n1:1", "n2:1", true)
	upgrade(t, nodes)
	w.run(20 * time.Second)
	if knowsDelivered() {
		t.Error("n2 knows of n1 what n3 cannot tell")
	}
	w.sending = func(*core.Envelope) {}
	nodes[2].restart(t)
	w.setCut("n1:1", "n2:1", false)
	w.run(20 * time.Second)
	if !knowsDelivered() {
		t.Error("n2 still has the record that an older program has passed on")
	}
}

// expectAgreed checks the format that the shards of some nodes know as agreed.
func expectAgreed(t *testing.T, when string, nodes []*node, want core.Format) {
	t.Helper()
	for _, n := range nodes {
		if n.view.Agreed != want {
			t.Errorf("%s, %s has agreed on the format %d; want %d", when, n.cfg.Self, n.view.Agreed, want)
		}
	}
}

// No node of a new cluster ever serves without the newest format.
func TestNewClusterHasNewestFormat(t *testing.T) {
	for _, test := range []struct {
		name         string
		size, expect int
	}{{"one node", 1, 0}, {"nodes that join", 4, 0}, {"equal nodes", 3, 3}} {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(1)
			w.serving = func(n *node, v *core.View) {
				if v.Agreed != core.FormatNewest {
					t.Errorf("%s serves with the format %d", n.cfg.Self, v.Agreed)
				}
			}
			for i := range test.size {
				cfg := config(nodeName(i))
				cfg.Expect, cfg.Seeds = test.expect, addresses([]string{"n1"})
				w.add(cfg).restart(t)
			}
			w.run(30 * time.Second)
			expectAgreed(t, "at the end", w.nodes, core.FormatNewest)
		})
	}
}

// trialPeriod is the time after an upgrade that the runbook gives operators to go back.
const trialPeriod = 10 * time.Minute

// expectTrial checks that the nodes keep a format for the trial period from now on, and then agree on the newest one.
func (w *world) expectTrial(t *testing.T, before core.Format) {
	t.Helper()
	w.run(trialPeriod - time.Second)
	expectAgreed(t, "in the trial period", w.nodes, before)
	w.run(10 * time.Second)
	expectAgreed(t, "after the trial period", w.nodes, core.FormatNewest)
}

// The members agree when the last of them has run the new program for the trial period.
func TestNodesAgreeAfterTrialPeriod(t *testing.T) {
	for _, size := range long.Or([]int{1, 2, 3, 12}, []int{1, 2, 3}) {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			w, nodes := growCluster(t, size)
			last := nodes[size-1]
			if size > 1 {
				last.cfg.Format = core.FormatOldest
				upgrade(t, nodes)
				w.run(trialPeriod + time.Minute)
				expectAgreed(t, "with an older member", nodes, core.FormatOldest)
				last.cfg.Format = 0
			}
			upgrade(t, []*node{last})
			w.expectTrial(t, core.FormatOldest)
		})
	}
}

// A node that fails with the new program and restarts gives operators the whole time again.
func TestRestartRenewsTrialPeriod(t *testing.T) {
	w, nodes := growCluster(t, 3)
	upgrade(t, nodes)
	w.run(trialPeriod - time.Minute)
	nodes[1].restart(t)
	w.expectTrial(t, core.FormatOldest)
}

// The end of the trial period waits for a cut to heal, and no longer.
func TestNodesAgreeAfterCut(t *testing.T) {
	w, nodes := growCluster(t, 3)
	upgrade(t, nodes)
	w.run(time.Minute)
	cutBetween(w, nodes[:1], nodes[1:], true)
	w.run(trialPeriod)
	expectAgreed(t, "in the cut", nodes, core.FormatOldest)
	cutBetween(w, nodes[:1], nodes[1:], false)
	w.run(10 * time.Second)
	expectAgreed(t, "after the cut", nodes, core.FormatNewest)
}

// The members of all datacentres count, and each datacentre keeps the format when the other one is removed.
func TestDatacentresAgreeAfterTrialPeriod(t *testing.T) {
	long.Only(t)
	for _, lost := range []string{"eu", "us"} {
		t.Run(lost+" is lost", func(t *testing.T) {
			w, eu, us := stretch(t)
			upgrade(t, w.nodes)
			w.run(5 * time.Second)
			eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
			w.run(20 * time.Second)
			us[2].cfg.Format = core.FormatOldest
			us[2].restart(t)
			w.run(trialPeriod - time.Minute)
			us[2].cfg.Format = 0
			us[2].restart(t)
			w.expectTrial(t, core.FormatOldest)

			gone, left := eu, us
			if lost == "us" {
				gone, left = us, eu
			}
			left[0].loses(t, lost, gone...)
			expectAgreed(t, "without the other datacentre", left, core.FormatNewest)
		})
	}
}

// A member that returns with an older program counts as dead, and is back when it runs the present one.
func TestOlderProgramIsRefused(t *testing.T) {
	for _, format := range []core.Format{0, core.FormatOldest - 1, core.FormatOldest} {
		t.Run(fmt.Sprint(format), func(t *testing.T) {
			w, nodes := growCluster(t, 3)
			older := w.usePrograms()
			expect := func(when string, refused bool) {
				t.Helper()
				w.run(5 * time.Second)
				for _, n := range nodes[:2] {
					p, _ := n.view.Peer("n3")
					served := p.Addr != "" && p.Status == core.Alive
					drops := n.view.Refuses(&core.Envelope{From: "n3", Instance: nodes[2].cfg.Instance})
					if m := n.machine.Status(); m.Member("n3").Older != refused || served == refused || drops != refused {
						t.Errorf("%s %s shows %+v, its shards see %+v, drops messages: %v", when, n.cfg.Self, m.Member("n3"), p, drops)
					}
				}
			}
			expect("at first", false)
			older["n3"] = format
			nodes[2].restart(t)
			expect("with an older program", true)
			if !slices.Equal(nodes[0].older, []id.Node{"n3"}) {
				t.Errorf("the log has %q", nodes[0].older)
			}
			w.run(20 * time.Second)
			if s := nodes[2].machine.Status(); s.Member("n1").Status != core.Dead || s.Member("n2").Status != core.Dead {
				t.Errorf("n3 believes that it belongs to the others: %+v", s.Members)
			}
			nodes[0].restart(t)
			expect("after a restart of another node", true)
			delete(older, "n3")
			nodes[2].restart(t)
			expect("after its upgrade", false)
		})
	}
}

// A member that has returned with an older program while the others agreed is refused too, and can be removed.
func TestOlderProgramDuringTheDecision(t *testing.T) {
	w, nodes := growCluster(t, 4)
	nodes[3].cfg.Format = core.FormatOldest
	upgrade(t, nodes)
	w.run(5 * time.Second)
	if f := nodes[0].view.Agreed; f != core.FormatOldest {
		t.Fatalf("the nodes have agreed on the format %d without n4", f)
	}
	e := nodes[0].gossip(nodes[1].machine.Status().Members[1].Member, core.LayoutState{})
	s := nodes[0].machine.Status().Decisions
	s.Number, s.Format = s.Number+1, uint32(core.FormatNewest)
	stateOf(e).Decisions = s
	nodes[0].deliver(e)
	w.run(time.Second)
	if m := nodes[0].machine.Status(); !m.Member("n4").Older || m.Member("n4").Status != core.Dead {
		t.Errorf("n4 is %+v", m.Member("n4"))
	}
	nodes[0].request(clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{"n4"}})
	w.run(time.Second)
	if code := nodes[0].latestCode(); code != contract.CodeOK {
		t.Errorf("the removal of n4 ends with %v", code)
	}
}

func TestOlderJoinerIsRefused(t *testing.T) {
	w, _ := growCluster(t, 2)
	w.usePrograms()["n3"] = core.FormatOldest
	cfg := config("n3")
	cfg.Seeds = addresses([]string{"n1"})
	joiner := w.add(cfg)
	joiner.restart(t)
	w.run(3 * time.Second)
	const want = "the node's release is too old for this cluster; install the release of the other nodes"
	if s := joiner.machine.Status(); s.Cluster != 0 || !strings.HasSuffix(s.WaitsFor, want) {
		t.Errorf("n3 is in the cluster %x and waits for %s", s.Cluster, s.WaitsFor)
	}
}

// People and scripts may leave the format out of a gossip message.
func TestMessagesOfPeopleNeedNoFormat(t *testing.T) {
	w, nodes := growCluster(t, 2)
	e := nodes[0].gossip(nodes[1].machine.Status().Members[1].Member, core.LayoutState{})
	e.Req = core.NewReqID(core.MaxShards-1, core.MachineOutside, 1, 1)
	stateOf(e).Format = 0
	if sends := nodes[0].deliver(e); len(sends) == 0 {
		t.Error("the message has no answer")
	}
	w.run(10 * time.Millisecond)
	if s := nodes[0].machine.Status(); s.Member("n2").Older || s.Member("n2").Status != core.Alive {
		t.Errorf("n2 is %+v", s.Member("n2"))
	}
}

// A node stops when the others have agreed on a format that its program does not know.
func TestTooOldNodeStops(t *testing.T) {
	_, n := formCluster(t)
	const want = "this release is too old for the cluster"
	newer := func(s *decision.State) { s.Number, s.Format = s.Number+1, uint32(core.FormatNewest)+1 }
	e := n.gossip(record("n2"), core.LayoutState{})
	s := n.machine.Status().Decisions
	newer(&s)
	stateOf(e).Decisions = s
	var out core.Out
	n.machine.Deliver(n.now(), e, &out)
	if out.Failed == nil || !strings.Contains(out.Failed.Error(), want) {
		t.Errorf("the node goes on: %v", out.Failed)
	}
	n.crash()
	n.decide(t, newer)
	if _, err := membership.New(n.cfg, n.store); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the node starts: %v", err)
	}
}

// agreeWithOlder plays the scenario agree-with-older: n3 keeps the previous release, while the others are upgraded. They must not
// agree on a format that n3 cannot read.
func agreeWithOlder(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 3)
	nodes[2].cfg.Format = core.FormatOldest
	upgrade(t, nodes)
	w.run(trialPeriod + time.Minute)
	if nodes[0].view.Agreed > core.FormatOldest {
		return "n1 uses the newest format, which n3 cannot read"
	}
	return ""
}

// olderReturns plays the scenario older-returns: all members read the newest format. n3 was down, and returns with
// an older program.
func olderReturns(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 3)
	nodes[2].crash()
	w.run(15 * time.Second)
	w.usePrograms()["n3"] = core.FormatOldest
	nodes[2].restart(t)
	for range 50 {
		w.run(100 * time.Millisecond)
		for _, n := range nodes[:2] {
			if p, _ := n.view.Peer("n3"); p.Status == core.Alive && p.Addr != "" {
				return fmt.Sprintf("%s sends messages to n3, which cannot read them", n.cfg.Self)
			}
		}
	}
	return ""
}

// goingBack plays the scenario going-back: within the trial period, an operator stops n3 to install the older program. It
// returns after the end of this time.
func goingBack(t *testing.T) string {
	t.Helper()
	w, nodes := growCluster(t, 3)
	upgrade(t, nodes)
	w.run(trialPeriod - time.Minute)
	nodes[2].crash()
	w.run(5 * time.Minute)
	w.usePrograms()["n3"] = core.FormatOldest
	nodes[2].restart(t)
	w.run(time.Minute)
	if s := nodes[0].machine.Status(); s.Member("n3").Older {
		return "n3 is refused, although it has left the new program in time"
	}
	return ""
}

// TestFormatScenarios plays sequences in which a rule about older programs prevents a failure.
func TestFormatScenarios(t *testing.T) { coretest.RunScenarios(t, formatScenarios()) }

func formatScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "agree-with-older", Bug: "agree-with-older", Run: agreeWithOlder},
		{Name: "replace-beside-0.9", Bug: "skip-release-check", Run: replaceBesideRetired},
		{Name: "take-over-unfenced", Bug: "no-fence", Run: takeOverUnfenced},
		{Name: "going-back", Bug: "agree-while-down", Run: goingBack},
		{Name: "older-returns", Bug: "serve-older", Run: olderReturns},
	}
}
