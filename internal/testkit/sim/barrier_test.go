package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// In these scenarios us is drained. Regular anti-entropy is off, so only the barrier can carry the write x.
func barrierScenarios() []coretest.Scenario {
	scenario := func(name string, b bug.Bug, usReplicas int, play func(*drainStage)) coretest.Scenario {
		return coretest.Scenario{Name: name, Bug: b, Run: func(t *testing.T) string {
			t.Helper()
			s := newDrainStage(t, usReplicas, 0)
			play(s)
			if !s.drainedWithin(40 * time.Second) {
				t.Fatalf("us is not drained: %v", nodestatus.DrainOf(s.status(s.us[0])))
			}
			for _, v := range s.Violations() {
				return v.String()
			}
			return ""
		}}
	}
	return []coretest.Scenario{
		scenario("crash-before-marker", "barrier-trusts-markers", 3, (*drainStage).crashBeforeMarker),
		scenario("more-owners-than-target", "barrier-pairs-owners", 5, (*drainStage).moreOwnersThanTarget),
		scenario("full-owner-across", "count-partial-exchange", 3, func(s *drainStage) { s.fullOwner(0, 0) }),
		scenario("full-owner-is-sent", "count-partial-exchange", 3, func(s *drainStage) { s.fullOwner(0, 1) }),
		scenario("full-owner-fetches", "count-partial-exchange", 3, func(s *drainStage) { s.fullOwner(1, 0) }),
		scenario("compared-not-durable", "barrier-skips-sync", 3, (*drainStage).comparedNotDurable),
		scenario("one-owner-in-target", "barrier-skips-spread", 3, (*drainStage).crashBeforeMarker),
		scenario("only-in-hints", "barrier-skips-hints", 3, (*drainStage).onlyInHints),
		scenario("drain-with-dead-node", "drain-skips-dead", 3, (*drainStage).deadNode),
		scenario("write-after-drain", "drain-serves", 3, (*drainStage).writeAfterDrain),
		scenario("write-during-drain", "drain-skips-requests", 3, (*drainStage).writeDuringDrain),
		scenario("drained-then-restored", "drain-outlives-restart", 3, (*drainStage).drainedThenRestored),
	}
}

func TestBarrierScenarios(t *testing.T) {
	long.Only(t)
	coretest.RunScenarios(t, barrierScenarios())
}

// drainStage has two nodes in eu and five in us.
type drainStage struct {
	stage
	eu, us []int // the owners of the key k in their order, and then the other nodes
}

func newDrainStage(t *testing.T, usReplicas int, antiEntropy time.Duration) *drainStage {
	t.Helper()
	plan := manualPlan(1, MaxNodes)
	plan.Datacentres = []string{"us", "us", "us", "us", "us", "eu", "eu"}
	plan.AntiEntropy, plan.Breaker, plan.Shards, plan.Partitions = antiEntropy, breaker.Config{}, 2, 16
	plan.RequestTimeout, plan.PeerTimeout = 30*time.Second, 15*time.Second
	s := &drainStage{stage: stage{formCluster(plan, nil), t}}
	s.change(0, &clientop.Change{Kind: clientop.SetReplicas, Copies: []clientop.Copies{{Datacentre: "eu", Replicas: 2}, {Datacentre: "us", Replicas: usReplicas}}})
	s.w.divided = true
	s.await("the division", func() bool { return s.w.whyUnsettled() == "" })
	preference := func(node int) (nodes []int) {
		l := s.w.nodes[node].view.ReadLayout()
		for _, n := range l.AppendPreference(nil, l.Partition([]byte("k")), -1) {
			nodes = append(nodes, peerIndex(n))
		}
		return nodes
	}
	s.us, s.eu = preference(0), preference(MaxNodes-1)
	return s
}

func (s *drainStage) change(node int, c *clientop.Change) {
	o := &operator{state: opDone}
	s.w.crew.addOperator(o)
	s.w.crew.sendChange(o, s.w.nodes[node], c)
}

func (s *drainStage) drain() {
	s.change(s.us[0], &clientop.Change{Kind: clientop.DrainDatacentre, Datacentre: "us"})
}

func (s *drainStage) status(node int) *telemetry.ClusterStatus {
	return new(s.w.nodes[node].ctl.control.Status())
}

// drainedWithin runs for a time, and lets the checker look at the disks whenever us counts as drained.
func (s *drainStage) drainedWithin(d time.Duration) (drained bool) {
	for end := s.Now() + d; s.Now() < end; s.run(time.Second) {
		p := s.w.nodes[s.us[0]]
		if drained = p.isDrained(); drained {
			s.w.emit(datacentreDrained{p})
		}
	}
	return drained
}

// lose loses the messages that match.
func (s *drainStage) lose(matches func(e *core.Envelope) bool) {
	s.w.hold = func(e *core.Envelope) time.Duration {
		if matches(e) {
			return core.Never
		}
		return 0
	}
}

func hasKey(e *core.Envelope) bool { return !core.KeyOf(e.Msg).IsZero() }

func (s *drainStage) writeX(node, quorum int) contract.Code {
	return s.do(Request{Node: node, Op: clientop.OpPut, Key: "k", Value: "x", Quorum: quorum})
}

// leaveXOn writes x to some owners. The first one coordinates the write, and crashes before it has stored any marker.
func (s *drainStage) leaveXOn(owners ...int) {
	s.lose(func(e *core.Envelope) bool { return hasKey(e) && !slices.Contains(owners, peerIndex(e.To)) })
	p := s.w.nodes[owners[0]]
	if code := s.writeX(p.index, len(owners)); code != contract.CodeOK || len(s.w.hintRows(p)) > 0 {
		s.t.Fatalf("the write ends with %v, and leaves %d markers", code, len(s.w.hintRows(p)))
	}
	s.w.crash(p)
	s.w.hold = nil
	s.w.start(p)
	s.run(10 * time.Second)
}

func (s *drainStage) crashBeforeMarker() {
	s.leaveXOn(s.us[0], s.us[2]) // both compare with the same owner in eu
	s.drain()
}

func (s *drainStage) moreOwnersThanTarget() {
	s.leaveXOn(s.us[2:]...)
	s.drain()
}

// fullOwner leaves x on an owner in us, while an owner in eu is full. Both are named by their ranks.
func (s *drainStage) fullOwner(source, target int) {
	full := s.w.nodes[s.eu[target]]
	s.leaveXOn(s.us[source])
	s.w.input(full, controlLoop, kvstore.SpaceReport{Total: diskBytes})
	s.drain()
	if !s.drainedWithin(30 * time.Second) {
		s.expectProgress("waiting for " + string(full.id))
	}
	s.w.input(full, controlLoop, kvstore.SpaceReport{Left: diskBytes, Total: diskBytes})
}

func (s *drainStage) expectProgress(want string) {
	if d := nodestatus.DrainOf(s.status(s.us[0])); !strings.HasSuffix(d.Progress, want) {
		s.t.Errorf("the status says %q; want %q at its end", d, want)
	}
}

// comparedNotDurable lets an owner in eu fetch x from the other one, while its disk does not sync.
func (s *drainStage) comparedNotDurable() {
	s.leaveXOn(s.us[1])
	p := s.w.nodes[s.eu[0]]
	s.await("an idle disk", func() bool { return !p.syncing })
	p.syncing = true
	s.drain()
	s.drainedWithin(20 * time.Second)
	s.w.fsyncDone(p, p.disk.Last())
}

// onlyInHints writes x to two fallbacks, whose deliveries are lost for a while.
func (s *drainStage) onlyInHints() {
	isolate := func(cut bool) {
		for _, fallback := range s.us[3:] {
			s.cut(fallback, slices.Concat(s.us[:3], s.eu), cut)
		}
		s.run(time.Minute)
	}
	isolate(true)
	if code := s.writeX(s.us[3], 2); code != contract.CodeOK {
		s.t.Fatalf("the write ends with %v", code)
	}
	s.lose(hasKey)
	isolate(false)
	s.drain()
	s.drainedWithin(30 * time.Second)
	s.w.hold = nil
}

func (s *drainStage) deadNode() {
	p := s.w.nodes[s.us[1]]
	s.leaveXOn(p.index)
	s.w.crash(p)
	s.drain()
	if !s.drainedWithin(time.Minute) {
		s.expectProgress("dead nodes: " + string(p.id))
	}
	s.w.start(p)
}

// writeAfterDrain sends x to a drained node, and again after its crash.
func (s *drainStage) writeAfterDrain() {
	s.drain()
	s.drainedWithin(20 * time.Second)
	p := s.w.nodes[s.us[1]]
	s.lose(func(e *core.Envelope) bool { return e.From == p.id || e.To == p.id })
	s.writeX(p.index, 1)
	s.w.crash(p)
	s.w.start(p)
	s.run(2 * time.Second)
	s.writeX(p.index, 1)
	s.drainedWithin(time.Second)
	s.w.hold = nil
}

// writeDuringDrain delays a forward until a barrier could have passed. Its relays and their markers arrive still later.
func (s *drainStage) writeDuringDrain() {
	s.writeX(s.us[4], 2) // so that the node knows the owner's clock
	s.run(time.Second)
	s.w.hold = func(e *core.Envelope) time.Duration {
		switch e.Msg.(type) {
		case *core.Forward, *core.Relay:
			return 6 * time.Second
		case *core.Barrier:
			if s.w.nodes[s.us[0]].isDrained() {
				return core.Never // no later barrier hides the mistake
			}
		}
		return 0
	}
	s.After(100*time.Millisecond, s.drain)
	if code := s.writeX(s.us[4], 2); code != contract.CodeOK {
		s.t.Fatalf("the write ends with %v", code)
	}
}

// drainedThenRestored starts a node from a snapshot that lacks the drain. It takes x before it hears of it.
func (s *drainStage) drainedThenRestored() {
	p := s.w.nodes[s.us[1]]
	snapshot := p.disk.durable()
	s.drain()
	s.drainedWithin(10 * time.Second)
	s.lose(func(e *core.Envelope) bool { return e.From == p.id || e.To == p.id })
	s.w.crash(p)
	s.w.replaceDisk(p, snapshot)
	s.w.start(p)
	s.await("the restored node", func() bool { return p.view != nil })
	if code := s.writeX(p.index, 1); code != contract.CodeOK {
		s.t.Fatalf("the write ends with %v", code)
	}
	s.lose(hasKey)
	s.run(10 * time.Second)
	s.drainedWithin(time.Second)
	s.w.hold = nil
}

// A full datacentre can be drained, although it cannot store the writes of the other one.
func TestFullDatacentreDrains(t *testing.T) {
	s := newDrainStage(t, 3, 0)
	s.leaveXOn(s.eu...)
	for _, n := range s.us {
		s.w.input(s.w.nodes[n], controlLoop, kvstore.SpaceReport{Total: diskBytes})
	}
	s.drain()
	if !s.drainedWithin(20 * time.Second) {
		t.Error(nodestatus.DrainOf(s.status(s.us[0])))
	}
}

// All nodes show a small lag in both directions, also without the leader and with wrong clocks. It grows during a cut.
func TestLagFollowsTheLink(t *testing.T) {
	s := newDrainStage(t, 3, 10*time.Second)
	expect := func(when string, least, most time.Duration, skipped ...id.Node) {
		t.Helper()
		s.run(time.Minute)
		for n := 1; n < MaxNodes; n++ {
			st := s.status(n)
			wrong := func(l core.Link) bool {
				lag := st.Mono - l.Through
				return !l.Measured || lag < least || lag > most || !slices.Equal(l.Skipped, skipped)
			}
			if len(st.Links) != 2 || slices.ContainsFunc(st.Links, wrong) {
				t.Errorf("%s, %v shows %+v", when, st.Self, nodestatus.ReplicationOf(st))
			}
		}
	}
	setLink := func(cut bool) {
		for _, n := range s.eu {
			s.cut(n, s.us, cut)
		}
	}
	s.SetClock(0, time.Hour)
	expect("at first", 0, 15*time.Second)
	setLink(true)
	expect("during a cut", 58*time.Second, 75*time.Second)
	setLink(false)
	expect("after the cut", 0, 15*time.Second)
	s.w.crash(s.w.nodes[0])
	expect("without the leader", 0, 15*time.Second, nodeID(0))
	s.w.start(s.w.nodes[0])
	expect("after its return", 0, 15*time.Second)
}
