package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// learnt is the time after which the failure detector knows the usual intervals, a window of
// 100 heartbeats.
const learnt = 110 * time.Second

// TestFailureDetection prints how soon failures are detected, and how often healthy nodes are
// suspected, for different sizes of the cluster. The flag -sim.scale chooses the sizes; then
// ten nodes are watched for an hour, and larger clusters for as many pairs of nodes.
func TestFailureDetection(t *testing.T) {
	long.Only(t)
	for _, size := range sizes(t, 3, 10) {
		s := newSwarm(t, size, 2)
		s.settle(t)
		s.run(learnt)
		for what, refuses := range []bool{false, true} {
			s.refuses = refuses
			toSuspected, toDead := s.killSome(t, max(1, min(5, size-2, 500/size)))
			t.Logf("%4d nodes, %s: suspected after %v (at most %v), dead after %v (at most %v)", size,
				[]string{"a machine without power", "a killed process"}[what], median(toSuspected), longest(toSuspected), median(toDead), longest(toDead))
		}
		s.healthy(t, "no disturbance", 0, 0)
		s.healthy(t, "5 % of the messages lost", 0.05, 0)
		s.healthy(t, "a pause of 500 ms in each tenth round of each process", 0, 0.1)
	}
}

// healthy prints how often nodes are suspected or dead although all of them run.
func (s *swarm) healthy(t *testing.T, what string, loss, pauses float64) {
	t.Helper()
	s.loss, s.pauses, s.pauseOf = loss, pauses, 500*time.Millisecond
	s.run(10 * time.Second)
	size := len(s.nodes)
	watch := min(time.Hour, max(time.Minute, time.Hour*100/time.Duration(size*size)))
	if *scaleFlag == "" {
		watch /= 6
	}
	suspected, dead := s.falsePositives(watch)
	t.Logf("%4d nodes, %s: in %v, which is %.0f hours for each pair of nodes together, %d times suspected, %d times dead",
		size, what, watch.Round(time.Second), watch.Hours()*float64(size*(size-1)), suspected, dead)
	if dead > 0 {
		t.Errorf("%d nodes, %s: %d times dead, although all run", size, what, dead)
	}
	s.loss, s.pauses = 0, 0
}

// killSome kills nodes one after the other, and returns the times after which the others
// suspected them and considered them dead. It starts each node again and checks that all others
// see it alive.
func (s *swarm) killSome(t *testing.T, kills int) (toSuspected, toDead []time.Duration) {
	t.Helper()
	for i := range kills {
		victim := s.nodes[1+i*(len(s.nodes)-1)/kills]
		killed := s.now
		s.changed = func(_ *swarmer, c core.StatusChange) {
			switch {
			case c.Peer != victim.cfg.Self:
			case c.To == core.Suspected:
				toSuspected = append(toSuspected, s.now-killed)
			case c.To == core.Dead:
				toDead = append(toDead, s.now-killed)
			}
		}
		s.kill(victim)
		s.run(40 * time.Second)
		if want := (i + 1) * (len(s.nodes) - 1); len(toDead) < want {
			t.Errorf("for %d of %d nodes, %s is dead 40 s after it was killed", len(toDead)-want+len(s.nodes)-1, len(s.nodes)-1, victim.cfg.Self)
		}
		s.changed = func(*swarmer, core.StatusChange) {}
		s.begin(t, victim)
		s.run(20 * time.Second)
		for _, n := range s.nodes {
			for _, m := range n.machine.Status().Members {
				if m.Status != core.Alive {
					t.Errorf("for %s, %s is %v 20 s after it was started again", n.cfg.Self, m.ID, m.Status)
				}
			}
		}
	}
	return toSuspected, toDead
}

// falsePositives counts wrong statuses while all nodes run.
func (s *swarm) falsePositives(watch time.Duration) (suspected, dead int) {
	s.changed = func(_ *swarmer, c core.StatusChange) {
		switch c.To {
		case core.Suspected:
			suspected++
		case core.Dead:
			dead++
		case core.Alive, core.NoStatus:
		}
	}
	s.run(watch)
	s.changed = func(*swarmer, core.StatusChange) {}
	return suspected, dead
}

func longest(of []time.Duration) time.Duration { return slices.Max(of).Round(10 * time.Millisecond) }

func median(of []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(of))
	return sorted[len(sorted)/2].Round(10 * time.Millisecond)
}
