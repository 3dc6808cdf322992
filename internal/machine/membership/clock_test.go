package membership_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// TestClocks starts nodes with wall clocks that are ahead by some seconds, and checks how each judges its own.
func TestClocks(t *testing.T) {
	const right, wrong = core.ClockRight, core.ClockWrong
	for _, tt := range []struct {
		name    string
		ahead   []int // seconds
		states  []core.ClockState
		offsets []int
	}{
		{"one node", []int{100}, []core.ClockState{right}, []int{0}},
		{"two equal", []int{0, 0}, []core.ClockState{right, right}, []int{0, 0}},
		{"two that differ a little", []int{0, 4}, []core.ClockState{right, right}, []int{-4, 4}},
		{"two that differ", []int{0, 11}, []core.ClockState{wrong, wrong}, []int{-11, 11}},
		{"one ahead", []int{0, 0, 3}, []core.ClockState{right, right, right}, []int{0, 0, 3}},
		{"one behind", []int{0, -15, 0}, []core.ClockState{right, wrong, right}, []int{0, -15, 0}},
		{"all different", []int{0, 20, 40}, []core.ClockState{wrong, right, wrong}, []int{-20, 0, 20}},
		{"two against two", []int{0, 0, 20, 20}, []core.ClockState{wrong, wrong, wrong, wrong}, []int{-20, -20, 20, 20}},
		{"three against one", []int{0, 0, 0, 20}, []core.ClockState{right, right, right, wrong}, []int{0, 0, 0, 20}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, nodes := growCluster(t, len(tt.ahead))
			for i, s := range tt.ahead {
				nodes[i].ahead = time.Duration(s) * time.Second
				nodes[i].restart(t)
			}
			w.run(5 * time.Second)
			for i, n := range nodes {
				s, want := n.machine.Status(), time.Duration(tt.offsets[i])*time.Second
				if s.Clock != tt.states[i] || (s.ClockOffset-want).Abs() > 10*time.Millisecond {
					t.Errorf("the clock of %s is %v, and ahead by %v; want %v, %v", n.cfg.Self, s.Clock, s.ClockOffset, tt.states[i], want)
				}
				if got := n.view.Clock.At(n.now()); got != tt.states[i] {
					t.Errorf("for the shards of %s the clock is %v; want %v", n.cfg.Self, got, tt.states[i])
				}
			}
		})
	}
}

// A clock that is set is judged again, and the view changes only then.
func TestClockIsSet(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[0]
	expect := func(when string, state core.ClockState, views int) {
		t.Helper()
		seen := 0
		w.serving = func(of *node, _ *core.View) {
			if of == n {
				seen++
			}
		}
		w.run(time.Minute)
		if got := n.view.Clock.At(n.now()); got != state || seen != views {
			t.Errorf("%s the clock is %v after %d views; want %v after %d", when, got, seen, state, views)
		}
	}
	expect("at first", core.ClockRight, 0)
	n.ahead = time.Minute
	if got := n.view.Clock.At(n.now()); got != core.ClockUnknown {
		t.Errorf("before the next comparison the clock is %v", got)
	}
	expect("a minute ahead", core.ClockWrong, 1)
	n.ahead = 500 * time.Millisecond
	expect("nearly right again", core.ClockRight, 1)
	n.ahead = 0
	expect("right again", core.ClockRight, 0)
	n.ahead = 3 * time.Second
	expect("three seconds ahead", core.ClockRight, 1)

	for _, other := range nodes[1:] {
		other.crash()
	}
	w.run(time.Minute)
	expect("alone", core.ClockRight, 0)
	n.ahead = time.Minute
	expect("alone and a minute ahead", core.ClockUnknown, 0)
}

// Nothing is known about a clock while the others do not tell theirs, or answer too late to tell.
func TestClockIsUnknown(t *testing.T) {
	check := func(t *testing.T, w *world, n *node) {
		t.Helper()
		n.ahead = time.Minute
		n.restart(t)
		w.run(10 * time.Second)
		if s := n.machine.Status(); s.Clock != core.ClockUnknown || s.ClockOffset != 0 || n.view.Clock.At(n.now()) != core.ClockUnknown {
			t.Errorf("the clock is %v, and ahead by %v", s.Clock, s.ClockOffset)
		}
	}
	t.Run("slow network", func(t *testing.T) {
		w, nodes := growCluster(t, 3)
		w.network = func() (time.Duration, int) { return 600 * time.Millisecond, 1 }
		check(t, w, nodes[0])
	})
	t.Run("nobody answers", func(t *testing.T) {
		w, nodes := growCluster(t, 2)
		nodes[1].crash()
		check(t, w, nodes[0])
	})
}

// A late answer to an earlier request has the clock of that time.
func TestLateAnswersAreNotCompared(t *testing.T) {
	w, nodes := growCluster(t, 2)
	n := nodes[0]
	var asked, answer *core.Envelope
	w.sending = func(e *core.Envelope) {
		if asked == nil && e.From == "n1" && !e.Reply {
			sent := *e
			asked = &sent
		}
		if answer == nil && asked != nil && e.From == "n2" && e.Reply && e.Start == asked.Start {
			sent := *e
			answer = &sent
		}
	}
	w.run(5 * time.Second)
	if answer == nil {
		t.Fatal("n2 has not answered")
	}
	answer.Deadline = n.now().Mono + time.Second
	n.deliver(answer)
	w.setCut("n1:1", "n2:1", true)
	w.run(time.Second)
	if s := n.machine.Status(); s.ClockOffset.Abs() > 10*time.Millisecond {
		t.Errorf("the clock is ahead by %v", s.ClockOffset)
	}
}

// A node whose clock counts as wrong refuses requests. It does not wait until random gossip has reached most of the repaired peers.
func TestRepairedClocksAreComparedSoon(t *testing.T) {
	long.Only(t)
	w, nodes := growCluster(t, 24)
	n := nodes[0]
	setOthers := func(ahead time.Duration) {
		for _, other := range nodes[1:] {
			other.ahead = ahead
		}
	}
	setOthers(time.Minute)
	w.run(time.Minute)
	if got := n.view.Clock.At(n.now()); got != core.ClockWrong {
		t.Fatalf("all other clocks are a minute ahead, and this one is %v", got)
	}
	setOthers(0)
	w.run(2 * n.cfg.GossipInterval)
	if got := n.view.Clock.At(n.now()); got != core.ClockRight {
		t.Errorf("two rounds after the repair of the other clocks, this one is %v", got)
	}
}

// A node loses its peers one after the other, and the last one has a wrong clock. The node must not refuse requests throughout the cut.
func TestIsolatedNodeGoesByAllLastAnswers(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[0]
	expect := func(when string, want core.ClockState) {
		t.Helper()
		w.run(time.Minute)
		if got := n.view.Clock.At(n.now()); got != want {
			t.Fatalf("%s the clock is %v; want %v", when, got, want)
		}
	}
	nodes[2].ahead = time.Hour
	expect("beside one wrong clock", core.ClockRight)
	nodes[1].crash()
	expect("with only the wrong clock to compare", core.ClockWrong)
	nodes[2].crash()
	expect("alone", core.ClockRight)
}

func TestIsolatedNodeKeepsAWrongClock(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[0]
	n.ahead = time.Hour
	w.run(time.Minute)
	nodes[1].crash()
	nodes[2].crash()
	w.run(time.Minute)
	if got := n.view.Clock.At(n.now()); got != core.ClockWrong {
		t.Errorf("the clock is %v", got)
	}
}

// A peer with a wrong clock still sends gossip, but gets no requests. Its last answer must not count for ever.
func TestClockOfASilentPeerIsOutvoted(t *testing.T) {
	w, nodes := growCluster(t, 3)
	n := nodes[0]
	nodes[2].ahead = time.Hour
	nodes[1].crash()
	w.run(time.Minute)
	if got := n.view.Clock.At(n.now()); got != core.ClockWrong {
		t.Fatalf("with only the wrong clock to compare, this one is %v", got)
	}
	w.cut[[2]string{"n1:1", "n3:1"}] = true
	w.run(4 * n.cfg.GossipInterval)
	if got := n.view.Clock.At(n.now()); got != core.ClockRight {
		t.Errorf("the other clock cannot be compared any more, and this one is %v", got)
	}
}
