package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	changes "github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

// In these scenarios A, B and C own the key k, and F is its first fallback. Anti-entropy is held back, so that only
// the rules for new disks keep x.
func fillScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "empty-disk-read", Bug: "join-filled", Run: emptyDiskRead},
		{Name: "empty-disk-read", Bug: "count-unfilled", Run: emptyDiskRead},
		{Name: "damaged-block-read", Bug: "discard-filled", Run: damagedBlockRead},
		{Name: "last-copies-kept", Bug: "remove-kept-early", Run: lastCopiesKept},
		{Name: "new-disk-beside-kept", Bug: "fill-beside-kept", Run: newDiskBesideKept},
		{Name: "reap-beside-kept", Bug: "reap-beside-kept", Run: reapBesideKept},
		{Name: "last-tombstone-kept", Bug: "forget-kept-tombstone", Run: lastTombstoneKept},
		{Name: "search-beside-kept", Bug: "search-beside-kept", Run: searchBesideKept},
		{Name: "stop-with-kept", Bug: "stop-with-kept", Run: stopWithKept},
		{Name: "empty-disk-overwrite", Bug: "count-unfilled", Run: emptyDiskOverwrite},
		{Name: "refill-two-sources", Bug: "pull-from-one", Run: refillTwoSources},
		{Name: "refill-hint", Bug: "skip-hints", Run: func(t *testing.T) string { t.Helper(); return refillHint(t, 0) }},
		{Name: "refill-dead-fallback", Bug: "skip-dead-hints", Run: func(t *testing.T) string { t.Helper(); return refillHint(t, 5*time.Minute) }},
		{Name: "refill-old-vote", Bug: "pull-beside-old-vote", Run: refillOldVote},
		{Name: "reap-unfilled", Bug: "reap-unfilled", Run: reapUnfilled},
		{Name: "disks-in-turn", Bug: "stop-beside-unfilled", Run: disksInTurn},
		{Name: "two-unfilled-stop", Bug: "stop-beside-unfilled", Run: twoUnfilledStop},
		{Name: "lost-hint-then-stop", Bug: "stop-uncompared", Run: lostHintThenStop},
		{Name: "remove-beside-unfilled", Bug: "remove-beside-unfilled", Run: removeBesideUnfilled},
		{Name: "leave-beside-unfilled", Bug: "leave-beside-unfilled", Run: leaveBesideUnfilled},
		{Name: "outdated-read", Bug: "fill-unadmitted", Run: outdatedRead},
		{Name: "outdated-write", Bug: "write-without-voters", Run: outdatedWrite},
		{Name: "outdated-few-members", Bug: "write-with-few-members", Run: outdatedFewMembers},
		{Name: "unadmitted-write", Bug: "write-without-voters", Run: unadmittedWrite},
		{Name: "unadmitted-small-write", Bug: "write-without-voters", Run: unadmittedSmallWrite},
	}
}

func TestFillScenarios(t *testing.T) { coretest.RunScenarios(t, fillScenarios()) }

// fillStage is a cluster whose messages of some kinds are lost.
type fillStage struct {
	stage
	a, b, c, f int
	list       []int // the preference list of k
	// These are lost while they are set. noRepairs concerns anti-entropy and the delivery of hints.
	noPulls, noRepairs bool
	also               func(e *core.Envelope) time.Duration // holds further messages
}

func newFillStage(t *testing.T, plan *Plan) *fillStage {
	t.Helper()
	plan.RepairBytes, plan.Breaker = 0, breaker.Config{} // lost pulls would open the breakers
	s := &fillStage{stage: stage{formCluster(plan, nil), t}}
	s.run(10 * time.Second)
	for _, n := range s.Layout().AppendPreference(nil, s.Layout().Partition([]byte("k")), -1) {
		s.list = append(s.list, peerIndex(n))
	}
	last := len(s.list) - 1
	s.a, s.b, s.c, s.f = s.list[0], s.list[min(1, last)], s.list[min(2, last)], s.list[min(3, last)]
	s.noRepairs, s.w.plan.Swaps, s.w.hold = true, true, s.holds
	return s
}

func (s *fillStage) holds(e *core.Envelope) time.Duration {
	_, pull := e.Msg.(*core.Pull)
	repair := !pull && !e.Reply && (e.Req.Machine() == core.MachineHandoff || e.Req.Machine() == core.MachineAntiEntropy)
	switch {
	case pull && s.noPulls, repair && s.noRepairs:
		return core.Never
	case s.also != nil:
		return s.also(e)
	}
	return 0
}

// put writes x to k through a node that does not reach some others.
func (s *fillStage) put(node int, strict bool, missing ...int) {
	s.t.Helper()
	s.cut(node, missing, true)
	if code := s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "x", Strict: strict}); code != contract.CodeOK {
		s.t.Fatalf("the put ends with %v", code)
	}
	s.run(3 * time.Second)
	s.cut(node, missing, false)
	s.run(10 * time.Second)
}

// get reads k, and returns the result.
func (s *fillStage) get(node int, strict bool) (result clientop.Result) {
	s.t.Helper()
	if err := s.Submit(Request{Client: 1, Node: node, Op: clientop.OpGet, Key: "k", Strict: strict}, func(r *clientop.Result) { result = *r }); err != nil {
		s.t.Fatal(err)
	}
	s.await("the answer", func() bool { return result.Code != 0 })
	return result
}

// replace gives a node an empty disk, whatever that loses, and runs until it has joined.
func (s *fillStage) replace(node int) {
	s.t.Helper()
	p := s.w.nodes[node]
	s.cutPower(p)
	s.w.startEmpty(p, s.w.memberAddrs(p), nil)
	s.w.start(p)
	s.await("the join", func() bool { return p.joined })
	s.run(5 * time.Second)
}

// fill returns the progress of a node.
func (s *fillStage) fill(node int) core.Fill {
	st := s.w.nodes[node].ctl.control.Status()
	return st.Member(st.Self).Fill
}

func (s *fillStage) awaitFilled(node int) {
	s.t.Helper()
	s.await("the refill", func() bool { return !s.fill(node).IsFilling() })
	s.run(5 * time.Second)
}

// refusal returns why a node would refuse a command about another one, or "".
func (s *fillStage) refusal(asked int, kind clientop.ChangeKind, node int) string {
	p := s.w.nodes[asked]
	st := p.ctl.control.Status()
	_, _, why := changes.Apply(&st, s.w.wall(p), &clientop.Change{Kind: kind, Nodes: []id.Node{nodeID(node)}}, st.Decisions)
	return why
}

// replaceIfAllowed replaces the disk of a node if the node may stop, and reports whether it may.
func (s *fillStage) replaceIfAllowed(node int) bool {
	s.t.Helper()
	allowed := s.refusal(s.c, clientop.StopNode, node) == ""
	if allowed {
		s.replace(node)
	}
	return allowed
}

// end lets all messages pass, and returns what the checkers have found.
func (s *fillStage) end() string {
	s.w.hold = nil
	return s.violations()
}

// emptyDiskRead: A and B have x, and A gets an empty disk. While B does not answer, A and C must not say in a strict
// read that there is no value. A sloppy read waits for B while it may answer.
func emptyDiskRead(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true, s.c)
	s.noPulls = true
	s.replace(s.a)
	for _, node := range []int{s.a, s.c} {
		s.also = func(e *core.Envelope) time.Duration {
			if _, read := e.Msg.(*core.Read); read && e.To == nodeID(s.b) {
				return defaultPeer / 2
			}
			return 0
		}
		for _, strict := range []bool{true, false} {
			if r := s.get(node, strict); r.Code != contract.CodeOK || r.Fallbacks != 0 {
				return fmt.Sprintf("while B is slow, a read ends with %v and %d fallbacks", r.Code, r.Fallbacks)
			}
		}
	}
	s.cutPower(s.w.nodes[s.b])
	for _, node := range []int{s.a, s.c} {
		if r := s.get(node, true); r.Code == contract.CodeNotFound || r.Acknowledged != 1 {
			return fmt.Sprintf("without B a strict read ends with %v and %d votes", r.Code, r.Acknowledged)
		}
		if r := s.get(node, false); r.Code != contract.CodeNotFound || r.Fallbacks != 1 || r.Unfilled != 1 {
			return fmt.Sprintf("without B a sloppy read ends with %+v", r)
		}
	}
	if code := s.do(Request{Client: 2, Node: s.a, Op: clientop.OpDelete, Key: "k", Strict: true}); code == contract.CodeOK {
		return "without B a strict delete is acknowledged"
	}
	if code := s.do(Request{Client: 3, Node: s.c, Op: clientop.OpPut, Key: "k", Value: "y", Strict: true}); code != contract.CodeOK {
		return fmt.Sprintf("the vote of A does not count for a write: %v", code)
	}
	return s.end()
}

// emptyDiskOverwrite: in the same state, an overwrite must not be complete with the answers of A and C.
func emptyDiskOverwrite(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true, s.c)
	s.noPulls = true
	s.replace(s.a)
	s.cut(s.b, []int{s.a, s.c}, true)
	for _, node := range []int{s.a, s.c} {
		if s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "y", Overwrite: true, Strict: true}) == contract.CodeOK {
			return "a strict overwrite is acknowledged, and x stays"
		}
	}
	s.cut(s.b, []int{s.a, s.c}, false)
	s.run(time.Minute)
	s.also = func(e *core.Envelope) time.Duration {
		if e.To == nodeID(s.b) && e.Req.Machine() == core.MachineCoordinator {
			return defaultPeer / 2
		}
		return 0
	}
	if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "z", Overwrite: true}); code != contract.CodeOK {
		return fmt.Sprintf("a sloppy overwrite ends with %v", code)
	}
	if r := s.get(s.b, true); len(r.Set.Live()) != 1 {
		return fmt.Sprintf("%d values are left after a sloppy overwrite while B is slow", len(r.Set.Live()))
	}
	return s.end()
}

// refillTwoSources: A and B have x, and A gets an empty disk while B is dead. A copies what C has and stays unfilled.
func refillTwoSources(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.do(Request{Node: s.c, Op: clientop.OpPut, Key: "other", Value: "y", Quorum: 3})
	s.put(s.a, true, s.c)
	s.also = func(e *core.Envelope) time.Duration { // B dies after it has sent its hints
		if m, pull := e.Msg.(*core.Pull); pull && !m.Hints && e.To == nodeID(s.b) {
			return core.Never
		}
		return 0
	}
	s.replace(s.a)
	s.cutPower(s.w.nodes[s.b])
	s.run(5 * time.Minute)
	if f := s.fill(s.a); f.Left != f.Partitions || f.WaitsFor != nodeID(s.b) || s.Key("other").Copies[s.a].Durable.IsEmpty() {
		return fmt.Sprintf("without B the progress of A is %+v, and it has %v of what C has", f, s.Key("other").Copies[s.a].Durable.Clock)
	}
	s.also = nil
	s.w.start(s.w.nodes[s.b])
	s.awaitFilled(s.a)
	if s.Key("k").Copies[s.a].Durable.IsEmpty() || s.fill(s.a).Incomplete != 0 {
		return fmt.Sprintf("A is filled without x: %+v", s.fill(s.a))
	}
	return s.end()
}

// refillHint: x is on A, and in a hint of F for B. A gets an empty disk while F is off for some time. Then F delivers x,
// and B gets an empty disk too.
func refillHint(t *testing.T, off time.Duration) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	s.put(s.a, false, s.b, s.c)
	holder := peerIndex(s.Key("k").Copies[s.f].HintFor[0].Node)
	s.cutPower(s.w.nodes[s.f])
	if off == 0 {
		s.w.start(s.w.nodes[s.f])
	}
	s.replace(s.a)
	if s.run(off); off > 0 {
		s.w.start(s.w.nodes[s.f])
	}
	s.awaitFilled(s.a)
	s.also, s.noRepairs = func(e *core.Envelope) time.Duration {
		if e.Req.Machine() == core.MachineAntiEntropy {
			return core.Never
		}
		return 0
	}, false
	s.await("the delivery", func() bool { return s.Key("k").Copies[s.f].DurableHint.IsEmpty() })
	s.replace(holder)
	return s.end()
}

// refillOldVote: N is 5 and W is 3. C and the old disk of A have acknowledged x, which is on its way to B while the new
// disk copies from the three others. Then A and the two that have missed x answer a read.
func refillOldVote(t *testing.T) string {
	t.Helper()
	plan := manualPlan(1, 5)
	plan.N, plan.R, plan.W, plan.RequestTimeout, plan.PeerTimeout = 5, 3, 3, 50*time.Second, 40*time.Second
	s := newFillStage(t, plan)
	s.also = func(e *core.Envelope) time.Duration {
		_, apply := e.Msg.(*core.Apply)
		m, pull := e.Msg.(*core.Pull)
		switch {
		case apply && e.To == nodeID(s.b):
			return maxTransit
		case apply && e.To != nodeID(s.a), pull && !m.Hints && e.To == nodeID(s.c) && e.Partition == s.Layout().Partition([]byte("k")):
			return core.Never
		}
		return 0
	}
	var code contract.Code
	if err := s.Submit(Request{Node: s.c, Op: clientop.OpPut, Key: "k", Value: "x", Strict: true}, func(r *clientop.Result) { code = r.Code }); err != nil {
		t.Fatal(err)
	}
	s.run(time.Second)
	s.replace(s.a)
	s.await("the answer", func() bool { return code != 0 })
	s.awaitFilled(s.a)
	s.cut(s.a, []int{s.b, s.c}, true)
	if r := s.get(s.a, true); code != contract.CodeOK || r.Code != contract.CodeOK {
		return fmt.Sprintf("the put ends with %v, and a later strict read with %v", code, r.Code)
	}
	return ""
}

// reapUnfilled: x is deleted while A is not filled. A chunk with x may still arrive, so the tombstone stays until then.
func reapUnfilled(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	s.noPulls = true
	s.replace(s.a)
	s.do(Request{Node: s.b, Op: clientop.OpDelete, Key: "k", Quorum: 3})
	removedKeys := func() bool { return s.Key("k").Copies[s.b].Durable.IsEmpty() }
	if s.run(2 * s.w.plan.removalTime()); removedKeys() {
		return "the tombstone is removed while A is not filled"
	}
	s.noPulls = false
	s.awaitFilled(s.a)
	s.await("the removal of the tombstone", removedKeys)
	return s.end()
}

// disksInTurn: an operator replaces each disk as soon as its node may stop, while the copying takes long.
func disksInTurn(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true)
	for _, node := range s.list {
		s.noPulls = true
		if !s.replaceIfAllowed(node) {
			if why := s.refusal(s.c, clientop.StopNode, node); !strings.Contains(why, "is not filled") {
				return "the refusal does not name the cause: " + why
			}
			s.noPulls = false
			s.await("the permission", func() bool { return s.refusal(s.c, clientop.StopNode, node) == "" })
			s.noPulls = true
			s.replace(node)
		}
		if why := s.refusal(s.c, clientop.StopNode, node); why != "" {
			return "the node that is not filled may not stop: " + why
		}
	}
	return s.end()
}

// twoUnfilledStop: A and B are not filled, and acknowledge x. An operator replaces their disks again if they may stop.
func twoUnfilledStop(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.noPulls = true
	s.replace(s.a)
	s.replace(s.b)
	s.put(s.a, true, s.c)
	s.replaceIfAllowed(s.a)
	s.replaceIfAllowed(s.b)
	return s.end()
}

// lostHintThenStop: x is on A, and in a hint of F, which gets an empty disk. A restarts, and an operator replaces its disk
// if it may stop.
func lostHintThenStop(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	// A crash right after the answer loses the marker for the owner that has no hint.
	s.cut(s.a, []int{s.b, s.c}, true)
	if code := s.do(Request{Node: s.a, Op: clientop.OpPut, Key: "k", Value: "x"}); code != contract.CodeOK {
		t.Fatalf("the put ends with %v", code)
	}
	s.cutPower(s.w.nodes[s.a])
	s.cut(s.a, []int{s.b, s.c}, false)
	s.w.start(s.w.nodes[s.a])
	s.replace(s.f)
	s.awaitFilled(s.f)
	if !s.replaceIfAllowed(s.a) {
		s.noRepairs = false
		began := s.Now()
		s.await("the permission", func() bool { return s.refusal(s.c, clientop.StopNode, s.a) == "" })
		if took := s.Now() - began; took > s.w.plan.AntiEntropy/2 {
			return fmt.Sprintf("A may stop only after %v", took)
		}
		s.replace(s.a)
	}
	return s.end()
}

// removeBesideUnfilled: A and B have x, A gets an empty disk, and B dies. Its removal needs --force. After that A ends
// its refill, and says that data may be lost.
func removeBesideUnfilled(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 3))
	s.put(s.a, true, s.c)
	s.noPulls = true
	s.replace(s.a)
	s.cutPower(s.w.nodes[s.b])
	s.noPulls = false
	s.run(time.Minute)
	if why := s.refusal(s.c, clientop.RemoveNodes, s.b); !strings.Contains(why, "--force") {
		return fmt.Sprintf("the removal of B loses x, and is answered with %q", why)
	}
	s.w.crew.addOperator(&operator{kind: Remove, node: s.w.nodes[s.b], force: true, within: time.Hour})
	s.awaitFilled(s.a)
	s.await("the next layout", func() bool {
		return s.w.nodes[s.a].view.Layouts.Phase == core.PhaseDone && len(s.Layout().Members()) == 2
	})
	if s.fill(s.a).Incomplete == 0 {
		return "A does not say that data may be lost"
	}
	return ""
}

// leaveBesideUnfilled: B leaves while A is not filled. B keeps its copies until A is, and the cluster says so.
func leaveBesideUnfilled(t *testing.T) string {
	t.Helper()
	s := newFillStage(t, manualPlan(1, 4))
	s.put(s.a, true)
	s.also = func(e *core.Envelope) time.Duration {
		if _, pull := e.Msg.(*core.Pull); pull && e.From == nodeID(s.a) && e.Partition == s.Layout().Partition([]byte("k")) {
			return core.Never
		}
		return 0
	}
	s.noRepairs = false
	s.replace(s.a)
	s.leave(s.b)
	s.run(5 * time.Minute)
	st := s.w.nodes[s.c].ctl.control.Status()
	waits := changes.Waits(&st)
	if s.Key("k").Copies[s.b].Durable.IsEmpty() || len(waits) != 1 || waits[0].Node != nodeID(s.a) {
		return fmt.Sprintf("B has %v while A is not filled, and the cluster waits for %v", s.Key("k").Copies[s.b].Durable.Clock, waits)
	}
	s.also = nil
	s.await("the end of the leave", func() bool { return s.Key("k").Copies[s.b].Durable.IsEmpty() })
	return s.end()
}

// TestAllOwnersAreNew checks that nobody waits for ever if no owner is filled, whatever N is, and that they keep what they
// have acknowledged meanwhile.
func TestAllOwnersAreNew(t *testing.T) {
	for n := 1; n <= 3; n++ {
		plan := manualPlan(1, 3)
		plan.N, plan.R, plan.W = n, min(n, 2), min(n, 2)
		s := newFillStage(t, plan)
		s.noPulls = true
		for _, node := range s.list {
			s.replace(node)
		}
		s.put(s.a, true)
		s.noPulls = false
		for _, node := range s.list {
			s.awaitFilled(node)
		}
		if !slices.ContainsFunc(s.list, func(node int) bool { return s.fill(node).Incomplete > 0 }) {
			t.Errorf("N=%d: no node says that data may be lost", n)
		}
		if bad := s.end(); bad != "" {
			t.Errorf("N=%d: %s", n, bad)
		}
	}
}

// TestFirstRecordIsNotFilled checks that no member ever hears of a new disk as a filled one, also if its node restarts
// before it has copied anything.
func TestFirstRecordIsNotFilled(t *testing.T) {
	s := newFillStage(t, manualPlan(1, 3))
	old, records, bad := s.w.nodes[s.a].instance, 0, ""
	s.noPulls, s.also = true, func(e *core.Envelope) time.Duration {
		if g, ok := e.Msg.(*core.Gossip); ok && g.State.Cluster != 0 {
			for _, m := range g.State.Members {
				if m.ID != nodeID(s.a) || m.Instance == old {
					continue
				}
				if records++; !m.Fill.IsFilling() {
					bad = cmp.Or(bad, fmt.Sprintf("%v sends %+v", e.From, m))
				}
			}
		}
		return 0
	}
	s.replace(s.a)
	s.cutPower(s.w.nodes[s.a])
	s.w.start(s.w.nodes[s.a])
	s.run(time.Minute)
	if bad != "" || records == 0 {
		t.Errorf("of %d records: %s", records, bad)
	}
}
