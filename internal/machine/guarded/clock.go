package guarded

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// saveInterval is how often the first shard stores the clock without a vote. At a restart, values lose up to so much of
	// their age.
	saveInterval = 10 * time.Second

	// reportInterval is the shortest time between two reports of the peers' numbers to Control. No peer restarts faster.
	reportInterval = 20 * time.Millisecond
)

// voteClock has what a shard has stored of the node's core.VoteClock, and what it has heard of the peers' ones.
type voteClock struct {
	durable uint64        // the number in the latest durable batch
	pending []clockWrite  // oldest first
	saveAt  time.Duration // Mono

	heard    map[id.Node]uint64 // the numbers that Control does not know yet
	reportAt time.Duration      // Mono
}

// clockWrite is a number in a batch that is not durable yet.
type clockWrite struct{ batch, number uint64 }

func (m *Machine) clockAt(now core.Now) core.VoteClock { return m.view.Votes.After(now.Steady()) }

// saveClock adds the clock to the present batch, once.
func (m *Machine) saveClock(now core.Now, out *core.Out) {
	c := &m.clock
	if n := len(c.pending); !m.view.MayVoteOnGuardedKeys() || n > 0 && c.pending[n-1].batch == m.records.batch {
		return
	}
	at := m.clockAt(now)
	out.Writes, out.Sync = append(out.Writes, at.Write(m.config.Shard)), true
	c.pending, c.saveAt = append(c.pending, clockWrite{m.records.batch, at.Number}), now.Mono+saveInterval
}

// noteDurable is called when batch n is durable, and with it all before it.
func (c *voteClock) noteDurable(n uint64) {
	done := 0
	for ; done < len(c.pending) && c.pending[done].batch <= n; done++ {
		c.durable = c.pending[done].number
	}
	c.pending = slices.Delete(c.pending, 0, done)
}

// numberFor returns the number for a message to a node. held says that it is sent when the present batch is durable.
func (m *Machine) numberFor(to id.Node, held bool) uint64 {
	switch peer, _ := m.view.Peer(to); {
	case !peer.Answered:
		return 0
	case held && len(m.clock.pending) > 0:
		return m.clock.pending[len(m.clock.pending)-1].number
	}
	return m.clock.durable
}

// hear notes the number in a peer's message.
func (c *voteClock) hear(e *core.Envelope) {
	if e.Voted > c.heard[e.From] {
		c.heard[e.From] = e.Voted
	}
}

// nextClockStep returns when tickClock is due.
func (m *Machine) nextClockStep() time.Duration {
	at := core.Never
	if len(m.clock.heard) > 0 {
		at = m.clock.reportAt
	}
	if m.config.Shard == 0 && m.view.MayVoteOnGuardedKeys() {
		at = min(at, m.clock.saveAt)
	}
	return at
}

// tickClock stores the clock and reports the peers' numbers, if that is due.
func (m *Machine) tickClock(now core.Now, out *core.Out) {
	c := &m.clock
	if m.config.Shard == 0 && now.Mono >= c.saveAt {
		m.saveClock(now, out)
	}
	if len(c.heard) == 0 || now.Mono < c.reportAt {
		return
	}
	for _, n := range slices.Sorted(maps.Keys(c.heard)) {
		out.Reports = append(out.Reports, core.PeerReport{Peer: n, Voted: c.heard[n]})
	}
	clear(c.heard)
	c.reportAt = now.Mono + reportInterval
}
