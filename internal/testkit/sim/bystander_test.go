package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	changes "github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// In these scenarios A, B and C own the key k, and the spare D replaces A. F and G share a zone with A, and so no partition.
func bystanderScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "cut-off-bystander", Bug: "hint-to-former-owner", Run: cutOffBystander},
		{Name: "dead-new-owner", Bug: "skip-dead-owner", Run: deadNewOwner},
		{Name: "dead-owner-new-quorums", Bug: "skip-at-new-quorums", Run: deadOwnerNewQuorums},
		{Name: "replace-lost", Bug: "skip-dead-hints", Run: replaceLost},
		{Name: "replace-unfilled", Bug: "replace-refill", Run: replaceUnfilled},
		{Name: "disk-lost-in-change", Bug: "skip-beside-lost-copy", Run: diskLostInChange},
		{Name: "absent-owner", Bug: "copy-without-absent", Run: absentOwner},
		{Name: "dead-voters", Bug: "move-to-dead-voters", Run: deadVoters},
	}
}

func TestBystanderScenarios(t *testing.T) { coretest.RunScenarios(t, bystanderScenarios()) }

// changeTime is enough to notice dead nodes and to change the layout.
const changeTime = 30 * time.Second

type bystanderStage struct {
	*fillStage
	d, g, h int // H is a third node of the same zone
}

// bystanderPlan has two nodes that own all partitions, and five that share the third zone.
func bystanderPlan() *Plan {
	plan := manualPlan(1, 7)
	plan.Zones = []string{"b", "c", "a", "a", "a", "a", "a"}
	return plan
}

func newBystanderStage(t *testing.T, plan *Plan) *bystanderStage {
	t.Helper()
	plan.HasSpare = true
	plan.Zones[spareNode], plan.Zones[6] = plan.Zones[6], plan.Zones[spareNode]
	s := &bystanderStage{fillStage: newFillStage(t, plan), d: spareNode}
	s.b, s.c = 0, 6
	l, zone := s.layouts().Newest(), []int{2, 3, 4, 5}
	i := slices.IndexFunc(zone, func(n int) bool { return l.Owns(nodeID(n), l.Partition([]byte("k"))) })
	s.a, s.f, s.g, s.h = zone[i], zone[(i+1)%4], zone[(i+2)%4], zone[(i+3)%4]
	return s
}

// layouts returns the layouts of C, which never fails.
func (s *fillStage) layouts() core.LayoutState { return s.w.nodes[s.c].view.Layouts }

// command gives C a change, and returns when that is decided.
func (s *fillStage) command(c *clientop.Change) {
	s.t.Helper()
	s.commandAt(s.c, c)
}

func (s *fillStage) commandAt(node int, c *clientop.Change) {
	s.t.Helper()
	p := s.w.nodes[node]
	before := p.ctl.control.Status().Decisions.Number
	s.w.input(p, controlLoop, &clientop.Request{Req: joinReq, Op: clientop.OpChange, Change: c, Deadline: s.w.mono(p) + operatorPause})
	s.await("the decision", func() bool { return p.ctl.control.Status().Decisions.Number > before })
}

func (s *fillStage) replaceNode(old, replacement int) {
	s.t.Helper()
	s.command(&clientop.Change{Kind: clientop.ReplaceNode, Nodes: []id.Node{nodeID(old)}, Replacement: nodeID(replacement)})
}

// mustReplaceNode replaces a node, and fails the test unless the layout change ends.
func (s *fillStage) mustReplaceNode(old, replacement int) {
	s.t.Helper()
	s.replaceNode(old, replacement)
	s.run(changeTime)
	if l := s.layouts(); l.Phase != core.PhaseDone || l.Newest().Has(nodeID(old)) {
		st := s.w.nodes[s.c].ctl.control.Status()
		s.t.Fatalf("the layout is %v, and waits for %v", l.Stamp(), changes.Waits(&st))
	}
}

// checkBlocked gives a layout change time to end. It returns "" if the status still names exactly these dead nodes, with a reason.
func (s *fillStage) checkBlocked(reason string, nodes ...int) string {
	s.run(changeTime)
	st := s.w.nodes[s.c].ctl.control.Status()
	waits := slices.DeleteFunc(changes.Waits(&st), func(w core.Wait) bool { return st.Member(w.Node).Status == core.Alive })
	named := slices.EqualFunc(waits, nodes, func(w core.Wait, n int) bool { return w.Node == nodeID(n) && strings.Contains(w.Why, reason) })
	blocking := slices.EqualFunc(st.Blocking, nodes, func(b id.Node, n int) bool { return b == nodeID(n) })
	if st.Layouts.Phase != core.PhaseCopy || !named || !blocking {
		return fmt.Sprintf("the layout is %v, is blocked by %v, and waits for %v", st.Layouts.Stamp(), st.Blocking, waits)
	}
	return ""
}

// isolate cuts or mends the links between some nodes and all others.
func (s *fillStage) isolate(cut bool, nodes ...int) {
	for other := range s.w.nodes {
		if !slices.Contains(nodes, other) {
			s.cut(other, nodes, cut)
		}
	}
	s.run(15 * time.Second)
}

func (s *fillStage) mustDo(r Request) {
	s.t.Helper()
	if code := s.do(r); code != contract.CodeOK {
		s.t.Fatalf("%+v ends with %v", r, code)
	}
}

// values returns the number of values in a node's replica of k.
func (s *fillStage) values(node int) int { return len(s.Key("k").Copies[node].Durable.Live()) }

// cutOffBystander: F and G are cut off, and miss three layout changes. They take a write by their old layout before each one, and
// after the last. No strict request or session gets an outdated answer. Hints alone bring all writes to the present owners.
func cutOffBystander(t *testing.T) string {
	t.Helper()
	s := newBystanderStage(t, bystanderPlan())
	s.noRepairs, s.also = false, func(e *core.Envelope) time.Duration {
		if e.Req.Machine() == core.MachineAntiEntropy {
			return core.Never
		}
		return 0
	}
	s.isolate(true, s.f, s.g)
	for i, pair := range [][2]int{{s.a, s.d}, {s.h, s.a}, {s.d, s.h}} { // k goes from A to D, and then to H
		s.mustDo(Request{Node: s.f, Op: clientop.OpPut, Key: "k", Value: fmt.Sprint("x", i), Blind: true})
		s.mustReplaceNode(pair[0], pair[1])
	}
	s.cutPower(s.w.nodes[s.a])
	s.mustDo(Request{Node: s.g, Op: clientop.OpPut, Key: "k", Value: "x3", Blind: true})
	s.mustDo(Request{Client: 1, Node: s.c, Op: clientop.OpPut, Key: "k", Value: "y", Strict: true})
	for _, r := range []Request{
		{Client: 0, Node: s.c, Op: clientop.OpGet, Key: "k", Seen: true},
		{Client: 1, Node: s.f, Op: clientop.OpGet, Key: "k", Seen: true},
		{Client: 2, Node: s.f, Op: clientop.OpGet, Key: "k", Strict: true},
		{Client: 2, Node: s.f, Op: clientop.OpPut, Key: "k", Value: "z", Strict: true},
	} {
		if code := s.do(r); code == contract.CodeOK || code == contract.CodeNotFound {
			return fmt.Sprintf("%+v ends with %v", r, code)
		}
	}
	s.isolate(false, s.f, s.g)
	s.run(changeTime)
	for _, owner := range []int{s.b, s.c, s.h} {
		if n := s.values(owner); n != 5 {
			return fmt.Sprintf("%v has %d of 5 values", nodeID(owner), n)
		}
	}
	return s.end()
}

// TestBystanderReadsAlone checks that a change ends with R=1, although the bystander may still answer reads of its own partitions.
func TestBystanderReadsAlone(t *testing.T) {
	plan := bystanderPlan()
	plan.R, plan.W = 1, 3
	s := newBystanderStage(t, plan)
	s.isolate(true, s.f)
	s.mustReplaceNode(s.a, s.d)
	s.mustDo(Request{Node: s.c, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true})
	s.SetCut(s.f, s.a, false)
	if r := s.get(s.f, true); r.Code == contract.CodeNotFound {
		t.Error("a strict read by the old layout has missed a write")
	}
	if bad := s.end(); bad != "" {
		t.Error(bad)
	}
}

// deadNewOwner: D dies before it has copied. The change waits for D, and does not name F, which is dead too.
func deadNewOwner(t *testing.T) string {
	t.Helper()
	s := newBystanderStage(t, bystanderPlan())
	s.put(s.a, true, s.c)
	s.replaceNode(s.a, s.d)
	s.cutPower(s.w.nodes[s.d])
	s.cutPower(s.w.nodes[s.f])
	return s.checkBlocked("has not copied", s.d) + s.end()
}

// deadOwnerNewQuorums: B misses x. R becomes 1, so B must copy x before it answers reads alone, but it dies when the change has begun.
func deadOwnerNewQuorums(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true, s.b)
	s.noPulls = true
	s.command(&clientop.Change{Kind: clientop.SetReplicas, Replicas: 3, Quorums: ring.Quorums{R: 1, W: 3}})
	s.run(changeTime)
	s.cutPower(s.w.nodes[s.b])
	s.noPulls = false
	s.run(2 * changeTime)
	s.w.start(s.w.nodes[s.b])
	s.run(changeTime)
	if s.w.nodes[s.b].durable[s.w.history.byKey["k"].index].IsEmpty() { // a read would still get x from the node with its marker
		return "B has not copied x"
	}
	if r := s.get(s.b, true); r.Code != contract.CodeOK {
		return fmt.Sprintf("a strict read ends with %v", r.Code)
	}
	return s.end()
}

// newDeadHintStage returns a cluster in which x is on A, and in a hint of F, which is off.
func newDeadHintStage(t *testing.T) *bystanderStage {
	t.Helper()
	s := newBystanderStage(t, bystanderPlan())
	s.isolate(true, s.a, s.f)
	s.put(s.a, false)
	s.cutPower(s.w.nodes[s.f])
	s.isolate(false, s.a, s.f)
	return s
}

// replaceWithHint lets D replace A, which has lost x. The change must wait until D has copied the hint of F.
func (s *bystanderStage) replaceWithHint() string {
	s.t.Helper()
	s.replaceNode(s.a, s.d)
	if bad := s.checkBlocked("its hints", s.f); bad != "" {
		return bad
	}
	s.w.start(s.w.nodes[s.f])
	s.await("the end of the change", func() bool { return s.layouts().Phase == core.PhaseDone })
	if s.values(s.d) == 0 {
		return "D counts as filled, and the hint of F is the only copy of x"
	}
	return s.end()
}

// replaceLost: A is lost, and is replaced while F is dead.
func replaceLost(t *testing.T) string {
	t.Helper()
	s := newDeadHintStage(t)
	s.cutPower(s.w.nodes[s.a])
	s.run(changeTime)
	return s.replaceWithHint()
}

// replaceUnfilled: A gets an empty disk, and is replaced while its refill waits for F.
func replaceUnfilled(t *testing.T) string {
	t.Helper()
	s := newDeadHintStage(t)
	s.replace(s.a)
	return s.replaceWithHint()
}

// diskLostInChange: the change in which A loses k waits for B. D has copied without the hints of F, and then A gets an empty
// disk. The change must not end the refill of A while F is dead.
func diskLostInChange(t *testing.T) string {
	t.Helper()
	s := newDeadHintStage(t)
	s.cutPower(s.w.nodes[s.b])
	s.replaceNode(s.a, s.d)
	s.run(changeTime)
	s.replace(s.a)
	s.w.start(s.w.nodes[s.b])
	return s.checkBlocked("its hints", s.f) + s.end()
}

// deadVoters: three of seven nodes are dead bystanders, and a fourth node leaves. The other three could decide nothing, not even
// to remove the dead ones. When one of these returns, the change ends without the other two.
func deadVoters(t *testing.T) string {
	t.Helper()
	plan := bystanderPlan()
	plan.Weights = []uint32{16, 16, 12, 1, 1, 1, 1} // the third node gains the only partition of the last one
	s := newFillStage(t, plan)
	s.c = 1
	dead := []int{3, 4, 5}
	for _, n := range dead {
		s.cutPower(s.w.nodes[n])
	}
	s.leave(6)
	if bad := s.checkBlocked("more than half", dead...); bad != "" {
		return bad
	}
	s.w.start(s.w.nodes[dead[0]])
	s.await("the end of the change", func() bool { return s.layouts().Phase == core.PhaseDone })
	return s.end()
}

// newGrowingStage returns a cluster of A, B and C. When D starts, it takes k from A.
func newGrowingStage(t *testing.T) *fillStage {
	t.Helper()
	plan := manualPlan(1, 4)
	plan.Initial = 3
	plan.Zones = []string{"c", "b", "a", "a"}
	plan.Weights[3] = 100
	s := newFillStage(t, plan)
	s.c, s.b, s.a = 0, 1, 2
	return s
}

func (s *fillStage) startD() {
	s.t.Helper()
	s.w.startNextNode()
	s.run(changeTime)
	if l := s.layouts(); l.Phase != core.PhaseCopy || l.Newest().Owns(nodeID(s.a), l.Newest().Partition([]byte("k"))) {
		s.t.Fatalf("D does not copy k from A; the layout is %v", l.Stamp())
	}
}

func (s *fillStage) awaitEndOfChange() {
	s.t.Helper()
	s.await("the end of the change", func() bool { return s.layouts().Phase == core.PhaseDone })
}

// absentOwner: B is off when D joins, so D can copy only from A and C. Then A gets an empty disk, and reaches only B. The two
// acknowledge x by the old layout. A strict read of C and D must find x when the change has ended.
func absentOwner(t *testing.T) string {
	t.Helper()
	s := newGrowingStage(t)
	s.must(s.Kill(s.b))
	s.startD()
	s.isolate(true, s.a, s.b)
	s.must(s.Start(s.b))
	s.replace(s.a)
	s.mustDo(Request{Node: s.b, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true})
	s.run(2 * defaultRequest) // so that no retry reaches C
	s.isolate(false, s.a, s.b)
	s.awaitEndOfChange()
	s.must(s.Kill(s.b))
	if code := s.get(s.c, true).Code; code != contract.CodeOK {
		return fmt.Sprintf("a strict read ends with %v", code)
	}
	return s.end()
}

// TestChangeEndsWithoutOwnerThatKnowsIt kills B after it has adopted the next layout, and before D has copied.
func TestChangeEndsWithoutOwnerThatKnowsIt(t *testing.T) {
	s := newGrowingStage(t)
	s.noPulls = true
	s.startD()
	s.must(s.Kill(s.b))
	s.run(changeTime)
	s.noPulls = false
	s.awaitEndOfChange()
}
