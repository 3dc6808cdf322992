package gossip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// start returns the gossip of a node with two peers, after its first round.
func start(t *testing.T) (g *gossip.Gossip, n membertest.Node, first []core.Envelope) {
	t.Helper()
	n = membertest.Start(t, "a", "b", "c")
	d := diskage.New(diskage.Config{ForceServe: true}, new(stored.State), n.Roster, n.Health, n.Counters)
	d.Begin(core.Now{})
	g = gossip.New(time.Second, n.Topology, n.Health, n.Roster, d, n.Rand, n.Counters)
	g.Schedule(core.Now{})
	return g, n, nextRound(g)
}

func nextRound(g *gossip.Gossip) []core.Envelope {
	var out core.Out
	g.Advance(core.Now{Mono: g.Next()}, &out)
	return out.Sends
}

func TestNewsBeginARound(t *testing.T) {
	for name, test := range map[string]struct {
		change func(membertest.Node)
		early  bool
	}{
		"record of a peer":  {func(n membertest.Node) { n.Hear(core.Now{}, "b", func(*core.Member) {}) }, false},
		"layouts in memory": {func(n membertest.Node) { n.Topology.SetLayouts(n.Topology.Layouts) }, false},
		"durable layouts":   {func(n membertest.Node) { n.Topology.SetLayouts(n.Topology.Layouts); n.Topology.Publish() }, true},
		"new member":        {func(n membertest.Node) { n.Hear(core.Now{}, "d", func(*core.Member) {}) }, true},
		"own record":        {func(n membertest.Node) { n.Roster.SelfChanged() }, true},
		"decision":          {func(n membertest.Node) { n.Topology.Learn(&decision.State{Number: 2}) }, true},
	} {
		g, n, _ := start(t)
		if test.change(n); (g.Next() < g.NextRound) != test.early {
			t.Errorf("%s: the next round is at %v, the regular one at %v", name, g.Next(), g.NextRound)
		}
		if nextRound(g); g.Next() != g.NextRound {
			t.Errorf("%s: a second round follows at %v", name, g.Next())
		}
	}
}

func TestLayoutsAndDecisionsAreSentOnce(t *testing.T) {
	g, _, first := start(t)
	for round, sends := range [][]core.Envelope{first, nextRound(g)} {
		if len(sends) != 2 {
			t.Fatalf("round %d has %d messages; want 2", round, len(sends))
		}
		for _, e := range sends {
			state := &e.Msg.(*core.Gossip).State
			if want := round == 0; (len(state.Layouts.Live) > 0) != want || (state.Decisions.Number > 0) != want {
				t.Errorf("round %d: %s gets %d layouts and decision %d", round, e.To, len(state.Layouts.Live), state.Decisions.Number)
			}
			if g.WentAstray(&e, e.To) || !g.WentAstray(&e, "d") {
				t.Errorf("the ID of the request does not name %s", e.To)
			}
		}
	}
}

func TestEachRoundIncludesTheSentinelMaster(t *testing.T) {
	for _, isUsed := range []bool{false, true} {
		g, n, _ := start(t)
		for i, peer := range []id.Node{"d", "e", "f", "g", "h"} {
			n.Hear(core.Now{}, peer, func(m *core.Member) { m.Redis = core.RedisOffer{Claim: uint64(i), SentinelUsed: isUsed} })
		}
		nextRound(g) // the extra round for the new members
		always := true
		for range 20 {
			always = always && slices.ContainsFunc(nextRound(g), func(e core.Envelope) bool { return e.To == "h" })
		}
		if always != isUsed {
			t.Errorf("Sentinel is used: %v; each round includes its master: %v", isUsed, always)
		}
	}
}
