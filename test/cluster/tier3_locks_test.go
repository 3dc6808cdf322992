//go:build tier3

package cluster

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestTier3Locks lets callers take and release locks on five nodes while these are killed, paused and cut off. Each round
// has all faults, with other nodes. Rounds are repeated for -tier3.minutes.
func TestTier3Locks(t *testing.T) {
	m := newMachines(t, 5)
	rng := rand.New(rand.NewPCG(m.seed, 0))
	l := startLockers(t, m.nodes, m.net.dial)
	end := time.Now().Add(time.Duration(*tier3Minutes * float64(time.Minute)))
	for first := true; first || time.Now().Before(end); first = false {
		order := rng.Perm(len(m.nodes))
		l.surviveKill(m.nodes[order[0]])
		l.survivePause(m.nodes[order[1]])
		m.cutUnderLockers(l, order[2], order[3], order[4])

		for i := range m.nodes {
			m.net.split(i)
		}
		l.expectNoHolder("all nodes are cut off from each other")
		m.net.heal()
		l.awaitRecovery()

		for _, p := range m.nodes {
			p.kill()
		}
		for _, p := range m.nodes {
			p.restart()
		}
		l.awaitWork("all nodes were killed and restarted")
		l.awaitRecovery()
	}
	l.check()
}

// cutUnderLockers cuts the network in ways that leave each key a majority of its three owners. The callers reach all nodes.
func (m *isolated) cutUnderLockers(l *lockers, a, b, c int) {
	m.t.Helper()
	for _, cut := range []struct {
		side  []int
		other int
		state string
	}{
		{[]int{a}, b, m.nodes[a].ID + " is cut off"},
		{[]int{b, c}, a, m.nodes[b].ID + " and " + m.nodes[c].ID + " are cut off together"},
	} {
		m.net.split(cut.side...)
		l.awaitWork(cut.state)
		m.awaitStatus(m.nodes[cut.side[0]], cut.other, "dead")
		m.awaitStatus(m.nodes[cut.other], cut.side[0], "dead")
		l.awaitWork(cut.state + ", and both sides know it")
		m.net.heal()
		l.awaitRecovery()
	}

	m.net.cut(a, b)
	m.net.cut(a, c)
	l.awaitWork("packets from " + m.nodes[a].ID + " to " + m.nodes[b].ID + " and " + m.nodes[c].ID + " are dropped")
	m.net.heal()
	l.awaitRecovery()
}

// expectNoHolder waits until all locks have expired and each caller could have tried twice more, and checks that no try that
// has begun in this time has won.
func (l *lockers) expectNoHolder(state string) {
	l.t.Helper()
	from := l.now()
	until(l.t, "tries while "+state, func() error {
		n := len(l.triesSince(from + lockTTL))
		return unless(n >= 2*lockCallers, "%d have ended", n)
	})
	tries := l.triesSince(from)
	for _, a := range tries {
		if a.take.result == writeWon {
			l.t.Errorf("%v has got a lock while %s", a, state)
		}
	}
	l.t.Logf("%s: %s", state, countResults(tries))
}
