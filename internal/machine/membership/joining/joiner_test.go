package joining_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/joining"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/membertest"
)

// start returns the joiner of a node without a cluster.
func start(t *testing.T, cfg joining.Config) *joining.Joiner {
	t.Helper()
	n := membertest.Start(t, "b")
	n.Topology.Leave()
	n.Roster.Reset(0)
	n.Roster.IdentityDurable()
	cfg.GossipInterval = time.Second
	d := diskage.New(diskage.Config{}, new(stored.State), n.Roster, n.Health, n.Counters)
	g := gossip.New(time.Second, n.Topology, n.Health, n.Roster, d, n.Rand, n.Counters)
	return joining.New(cfg, nil, n.Topology, n.Health, n.Roster, g, n.Rand, n.Counters) // without a cluster it looks for no keys
}

func TestAnswersOfASeed(t *testing.T) {
	seed, other := membertest.Record("s"), membertest.Start(t, "s").Topology
	for want, state := range map[string]core.GossipState{
		"seeds s:1 to be in a cluster": {},
		"admit this node: no room":     {Cluster: 1, Refusal: "no room"},
		"sent invalid layouts":         {Cluster: 1, Layouts: core.LayoutState{Live: other.Layouts.Live, Phase: core.PhaseCopy}},
		"too old for the cluster":      {Cluster: 1, Layouts: other.Layouts, Decisions: decision.State{Format: uint32(core.FormatNewest) + 1}},
		"to be stored on disk":         {Cluster: 1, Layouts: other.Layouts},
	} {
		jn := start(t, joining.Config{Seeds: []string{"b:1", "s:1"}})
		var out core.Out
		if jn.AskSeeds(core.Now{}, &out); jn.Begin(core.Now{}) || len(out.Sends) != 1 || out.Sends[0].Addr != "s:1" {
			t.Fatalf("it asks %+v", out.Sends)
		}
		e, joins := &out.Sends[0], false
		if wasForeign := jn.NoteAnswer(core.Now{}, e, state.Cluster); state.Cluster == 0 {
			jn.HandleNoCluster(core.Now{}, e, &seed, &state, &out)
		} else {
			joins = jn.HandleOtherCluster(core.Now{}, e, &seed, &state, wasForeign, &out)
		}
		if got := jn.DescribeSearch(); !strings.Contains(got, want) || joins != (want == "to be stored on disk") {
			t.Errorf("joins: %t, and waits for %q; want %q", joins, got, want)
		}
	}
}

func TestCandidateWithTheLowestIDForms(t *testing.T) {
	for other, want := range map[id.Node]time.Duration{"a": core.Never, "c": 5 * time.Second} {
		jn, rec, formed := start(t, joining.Config{Expect: 2}), membertest.Record(other), core.Never
		for now := (core.Now{}); now.Mono < time.Minute && formed == core.Never; now.Mono += time.Second {
			jn.HandleNoCluster(now, new(core.Envelope), &rec, &core.GossipState{Expect: 2, Members: []core.Member{rec}}, new(core.Out))
			if first, _ := jn.Advance(now, false); len(first) == 2 {
				formed = now.Mono
			}
		}
		if formed != want {
			t.Errorf("with %s, b forms a cluster at %v; want %v", other, formed, want)
		}
	}
}
