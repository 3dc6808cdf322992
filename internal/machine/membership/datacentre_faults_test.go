package membership_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// tiedClocks is the scenario tied-clocks: the time server of us is 30 s ahead. No node may trust its clock.
func tiedClocks(t *testing.T) string {
	w, eu, us := divided(t)
	for i, n := range us {
		n.ahead = 30 * time.Second
		n.restart(t)
		w.run(10 * time.Second)
		if i < 2 && n.view.Clock.Tied {
			return fmt.Sprintf("%d of 6 clocks make a tie", i+1)
		}
	}
	for _, n := range w.nodes {
		if c := n.view.Clock; c.State != core.ClockWrong || !c.Tied {
			return fmt.Sprintf("the clock of %s is %+v", n.cfg.Self, c)
		}
	}
	eu[2].crash()
	w.run(time.Minute)
	if !eu[0].view.Clock.Tied {
		return "eu refuses all TTLs while one of its nodes is down"
	}
	return ""
}

// firstLock is the scenario first-lock: one of three datacentres is lost before the first request for a guarded key.
func firstLock(t *testing.T) string {
	for lost := range 3 {
		w := spread(t, "eu", "us", "ap")
		w.nodes[0].divide(t, clientop.Copies{Datacentre: "eu", Replicas: 1}, clientop.Copies{Datacentre: "us", Replicas: 1}, clientop.Copies{Datacentre: "ap", Replicas: 1})
		w.run(30 * time.Second)
		w.nodes[lost].crash()
		w.run(30 * time.Second)
		if st := w.nodes[(lost+1)%3].machine.Status(); st.Guard == nil || st.Guarded().Unavailable > 0 {
			return "guarded keys need " + w.nodes[lost].cfg.Datacentre
		}
	}
	return ""
}

// nameForgotten is the scenario name-forgotten: a node restarts with a mistake in the name of its datacentre.
func nameForgotten(t *testing.T) string {
	w, eu, us := divided(t)
	for _, n := range []*node{eu[2], us[2]} {
		right := n.cfg.Datacentre
		n.crash()
		for name, from := range map[string]string{"": right, strings.ToUpper(right): "", "ap": "ap"} {
			n.cfg.Datacentre, n.cfg.MoveFrom = name, from
			if err := n.begin(); err == nil || !strings.Contains(err.Error(), "--datacentre "+right) {
				return fmt.Sprintf("a node of %s starts in %q with the error %v", right, name, err)
			}
		}
		n.cfg.Datacentre = right
		n.restart(t)
		w.run(10 * time.Second)
	}
	return ""
}

// notes returns the notes that dynamo status prints for a node.
func (n *node) notes() string {
	st := n.machine.Status()
	status := nodestatus.Of(st, time.UTC)
	status.Advice = operator.Advice(&st)
	return fmt.Sprint(status.Notes(time.Time{}))
}

// An empty disk does not know its datacentre, so only the status can show the mistake.
func TestNodeInUnknownDatacentre(t *testing.T) {
	w, _, us := divided(t)
	w.join(t, "n7", "US", "n4")
	w.run(10 * time.Second)
	if got := us[0].notes(); strings.Count(got, "gets no partitions") != 1 || !strings.Contains(got, `datacentre "US"`) {
		t.Errorf("the notes are %s", got)
	}
}

func TestAdviceForALostDatacentre(t *testing.T) {
	const command = "'dynamo remove --datacentre us --force'"
	w, eu, us := divided(t)
	for i, want := range []string{"at " + us[1].cfg.Addr, "at " + us[2].cfg.Addr, command} {
		us[i].crash()
		w.run(time.Minute)
		st := eu[0].machine.Status()
		_, _, refusal := operator.Preview(&st, 0, &clientop.Change{Kind: clientop.RemoveNodes, Nodes: []id.Node{us[0].cfg.Self}})
		if notes := eu[0].notes(); !strings.Contains(refusal, want) || strings.Contains(notes, command) != (want == command) {
			t.Errorf("with %d dead nodes, remove says %q, and the status %s", i+1, refusal, notes)
		}
	}
}

func TestLongestNamesOfDatacentres(t *testing.T) {
	a, b := strings.Repeat("a", 64), strings.Repeat("b", 64)
	w := spread(t, a, b)
	w.nodes[0].divide(t, clientop.Copies{Datacentre: a, Replicas: 1}, clientop.Copies{Datacentre: b, Replicas: 1})
	w.run(30 * time.Second)
	for _, n := range w.nodes {
		n.restart(t)
		if st := n.machine.Status(); st.Decisions.Home != n.cfg.Datacentre || len(st.OtherDatacentres) != 1 {
			t.Errorf("%s is in %q, and knows %d other datacentres", n.cfg.Self, st.Decisions.Home, len(st.OtherDatacentres))
		}
	}
}
