package membership_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func datacentreScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "datacentre-disk", Bug: "count-all-sites", Run: datacentreDisk},
		{Name: "late-votes", Bug: "mix-decisions", Run: lateVotes},
		{Name: "unheard-datacentre", Bug: "serve-without-sites", Run: unheardDatacentre},
		{Name: "fill-moved", Bug: "leave-filling", Run: fillMoved},
		{Name: "first-lock", Bug: "first-guard-on-demand", Run: firstLock},
		{Name: "name-forgotten", Bug: "move-by-mistake", Run: nameForgotten},
		{Name: "tied-clocks", Bug: "trust-tied-clock", Run: tiedClocks},
	}
}

func TestDatacentreScenarios(t *testing.T) { coretest.RunScenarios(t, datacentreScenarios()) }

// divided returns a cluster whose two datacentres have their own copies.
func divided(t *testing.T) (w *world, eu, us []*node) {
	t.Helper()
	w, eu, us = stretch(t)
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 3}, clientop.Copies{Datacentre: "us", Replicas: 3})
	w.run(30 * time.Second)
	return w, eu, us
}

// datacentreDisk is the scenario datacentre-disk: a node was down for six minutes, and returns while its datacentre is cut off.
func datacentreDisk(t *testing.T) string {
	w, eu, us := divided(t)
	cutBetween(w, eu, us, true)
	for _, n := range []*node{eu[1], us[1]} {
		n.crash()
		w.run(6 * time.Minute)
		n.restart(t)
		w.run(time.Minute)
		if st := n.machine.Status(); !st.Serving {
			return fmt.Sprintf("%s does not serve, because it waits for %s", n.cfg.Self, st.WaitsFor)
		}
	}
	return ""
}

// lateVotes is the scenario late-votes: votes from before the division arrive after it.
func lateVotes(t *testing.T) string {
	_, eu, us := divided(t)
	from, to := eu[0], us[0]
	decided := from.machine.Status().Decisions
	decided.Number += 10
	for _, m := range []core.Message{
		&core.Vote{Question: decision.Question{Ballot: decision.Ballot{Round: 1000, Start: 1}, Base: decided}},
		&core.Voted{Answer: decision.Answer{Decided: decided}},
	} {
		to.step(func(now core.Now, out *core.Out) {
			st := to.machine.Status()
			to.machine.Deliver(now, &core.Envelope{
				From: from.cfg.Self, To: to.cfg.Self, Cluster: st.Cluster, Instance: st.Member(from.cfg.Self).Instance,
				Deadline: now.Mono + time.Second, Msg: m,
			}, out)
		})
		if d := to.machine.Status().Decisions; d.Home != "us" {
			return fmt.Sprintf("after a %T of %s, %s goes by the decisions of %s", m, from.cfg.Self, to.cfg.Self, d.Home)
		}
	}
	return ""
}

// fillMoved is the scenario fill-moved: us copies its first data from n1, n2 and n3, and is cut off. Then n3 shall leave.
func fillMoved(t *testing.T) string {
	w, eu, us := stretch(t)
	w.copying = func() time.Duration { return time.Minute }
	eu[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 2}, clientop.Copies{Datacentre: "us", Replicas: 2})
	for range 600 { // until us has begun
		if w.run(time.Second); len(us[0].view.Layouts.Live) == 2 && us[0].view.HomeID != "" {
			break
		}
	}
	from := us[0].view.Layouts.Live[0].Name()
	if us[0].view.Layouts.Phase != core.PhaseCopy || eu[0].view.Layouts.Live[0].Name() != from {
		t.Fatalf("us does not copy from eu: %s", describeDatacentre(us[0]))
	}
	cutBetween(w, eu, us, true)
	w.copying = func() time.Duration { return time.Second }
	eu[0].request(clientop.Change{Kind: clientop.LeaveNode, Nodes: []id.Node{"n3"}})
	w.run(10 * time.Minute)
	if got := eu[0].view.Layouts; got.Live[0].Name() != from || got.Phase == core.PhaseMoved {
		return fmt.Sprintf("eu goes on to %v, and its former owners may remove what us has not copied", got.Stamp())
	}
	st := eu[0].machine.Status()
	if waits := operator.Waits(&st); len(waits) < 2 || waits[0].Node != "n4" || !strings.Contains(waits[0].Why, "has not copied its first data") {
		t.Errorf("eu waits for %v; want the nodes of us", waits)
	}
	cutBetween(w, eu, us, false)
	w.run(5 * time.Minute)
	expectDatacentres(t, "after the cut", eu[:2], `"" stable [n1 n2], knows "us" [n4 n5 n6]`)
	return ""
}

// unheardDatacentre is the scenario unheard-datacentre: n7 joins eu while the link is cut.
func unheardDatacentre(t *testing.T) string {
	w, eu, us := divided(t)
	cutBetween(w, eu, us, true)
	cfg := config("n7")
	cfg.Datacentre, cfg.Seeds = "eu", addresses([]string{"n1"})
	n := w.add(cfg)
	if err := n.begin(); err != nil {
		t.Fatal(err)
	}
	for _, p := range us {
		w.setCut("n7:1", p.cfg.Addr, true)
	}
	for range 10_000 {
		if w.run(time.Millisecond); n.view == nil {
			continue
		}
		if len(n.view.OtherDatacentres) != 1 {
			return fmt.Sprintf("n7 serves and knows %d other datacentres", len(n.view.OtherDatacentres))
		}
		return ""
	}
	t.Fatalf("n7 does not serve: it waits for %s", n.machine.Status().WaitsFor)
	return ""
}
