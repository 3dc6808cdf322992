package guarding_test

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/guarding"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// first is the first of three members.
type first struct {
	membertest.Node
	*guarding.Guarding
	disk *diskage.Disk
}

func start(t *testing.T) *first {
	t.Helper()
	n := membertest.Start(t, "a", "b", "c")
	s := n.Topology.Decisions
	s.Format = uint32(core.FormatNewest)
	n.Topology.Learn(&s)
	d := diskage.New(diskage.Config{ForceServe: true}, new(stored.State), n.Roster, n.Health, n.Counters)
	d.Begin(core.Now{})
	d.Advance(core.Now{}, true)
	return &first{n, guarding.New(stored.Guard{}, n.Topology, n.Roster, d), d}
}

// decide decides on the next guard and makes it durable. It returns nil if none is needed.
func (f *first) decide(needed uint64) *decision.Guard {
	next := f.Next(needed)
	if next != nil {
		s := f.Change(next)(f.Topology.Decisions)
		f.Topology.Learn(&s)
		f.Advance(make([]core.ShardReport, 1))
		f.Publish()
	}
	return next
}

func (f *first) hear(peer id.Node, change func(*core.Member)) {
	f.Hear(core.Now{}, peer, func(m *core.Member) {
		m.Stamp = f.Topology.Layouts.Stamp()
		change(m)
	})
}

func TestGuardFollowsALostDisk(t *testing.T) {
	f := start(t)
	if f.decide(0) != nil || f.decide(1).IsChanging() || f.decide(1) != nil {
		t.Fatal("want exactly one guard, when a request needs it")
	}
	f.hear("b", func(m *core.Member) { m.Renewed = 99 })
	g := f.decide(0)
	if !g.IsChanging() || len(g.Copiers) != 1 || g.Copiers[0] != (decision.Disk{Node: "b", Instance: 99}) || f.decide(0) != nil {
		t.Fatalf("the guard is %+v; want one that waits until b has copied", g)
	}
	f.hear("b", func(m *core.Member) { m.Renewed, m.Copied = 99, g.Name.Digest })
	if g = f.decide(0); g.IsChanging() || g.Name.Number != 3 || g.Live[0].DiskOf("b").Instance != 99 {
		t.Errorf("the guard is %+v; want the third one, with the new disk alone", g)
	}
	again, err := decision.DecodeState(f.Topology.Decisions.AppendBinary(nil))
	if err != nil || !again.Equal(&f.Topology.Decisions) || again.Guard.Name != g.Name {
		t.Errorf("the decisions are decoded as %+v, %v", again, err)
	}
}

func TestLateProposalChangesNothing(t *testing.T) {
	f := start(t)
	late := f.Change(f.Next(5))
	g := f.decide(1)
	if s := late(f.Topology.Decisions); s.Guard != g {
		t.Errorf("guard %v follows on none, and has replaced %v", s.Guard.Name, g.Name)
	}
}

func scenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "guarded-old-disk", Bug: "guarded-old-disk", Run: func(t *testing.T) string {
			return losesVote(t, func(f *first, _ *core.ShardReport) { f.disk.Reverted = true })
		}},
		{Name: "guarded-wiped-disk", Bug: "guarded-wiped-disk", Run: wipedDisk},
		{Name: "guarded-young-disk", Bug: "guarded-young-disk", Run: youngDisk},
		{Name: "guarded-vote-early", Bug: "guarded-vote-early", Run: youngDisk},
	}
}

// wipedDisk gives a node an empty disk while the guard still names its earlier one.
func wipedDisk(t *testing.T) string {
	f := start(t)
	earlier := f.decide(1).Live[0].DiskOf("a").Instance
	if f.Acceptor() != earlier {
		t.Fatal("the first disk does not vote")
	}
	self := f.Roster.Self
	self.Instance++
	if f.Roster.SetSelf(self); f.Acceptor() == earlier {
		return "the empty disk votes in place of the earlier one"
	}
	return ""
}

// youngDisk starts a copy whose last vote has the number 100. b knows no later one and answers first, and c knows one.
func youngDisk(t *testing.T) string {
	f := start(t)
	f.disk = diskage.New(diskage.Config{}, &stored.State{Clock: core.VoteClock{Number: 100}}, f.Roster, f.Health, f.Counters)
	f.disk.Begin(core.Now{})
	f.Guarding = guarding.New(stored.Guard{}, f.Topology, f.Roster, f.disk)
	f.decide(1)
	for i, p := range f.Roster.Peers {
		f.disk.HandleStamps(core.Now{}, p, &core.Envelope{To: "a", Reply: true}, true, new(core.GossipState), new(core.Out))
		f.disk.HandleVoted(p, uint64(100+i))
		f.Advance(make([]core.ShardReport, 1))
		f.Publish()
		if f.disk.Advance(core.Now{}, true); f.Acceptor() == f.Roster.Self.Instance {
			return fmt.Sprintf("the copy votes after the answer of %v", p.Record.ID)
		}
	}
	if f.Acceptor() == 0 {
		return "the node does not vote under a new name"
	}
	return ""
}

func TestScenarios(t *testing.T) { coretest.RunScenarios(t, scenarios()) }

func TestDamagedDiskGetsANewName(t *testing.T) {
	if bad := losesVote(t, func(f *first, r *core.ShardReport) { r.Guarded.Damaged = f.Acceptor() }); bad != "" {
		t.Error(bad)
	}
}

// losesVote returns a failure unless a disk that has lost votes stops voting, and gets a new name.
func losesVote(t *testing.T, lose func(*first, *core.ShardReport)) string {
	t.Helper()
	f, reports := start(t), make([]core.ShardReport, 1)
	f.decide(1)
	before := f.Acceptor()
	lose(f, &reports[0])
	if f.Advance(reports); f.Acceptor() != 0 {
		return "the node goes on voting"
	}
	f.Publish()
	if f.Advance(reports); f.Acceptor() == 0 || f.Acceptor() == before || f.Roster.Self.Acceptor().Instance != f.Acceptor() {
		return fmt.Sprintf("the node votes as %d, and did so as %d; its record has %v", f.Acceptor(), before, f.Roster.Self.Acceptor())
	}
	return ""
}
