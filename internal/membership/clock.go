package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// Each gossip message has the wall clock of its sender. The answer to a request was sent between the
// request and its arrival, so half of the round trip is the largest error of a comparison.

// maxClockTrip is the longest round trip after which clocks are compared.
const maxClockTrip = core.NormalClockError

// clocks is what this node knows about its own wall clock.
type clocks struct {
	view     core.Clock    // for the shards
	offset   time.Duration // as core.ClusterStatus.ClockOffset
	compared bool          // with that of a peer
}

// compareClock compares the wall clock of a peer with this node's, at the answer to a request.
func (m *Machine) compareClock(now core.Now, p *peer, trip time.Duration, wall int64) {
	if wall == 0 || trip > maxClockTrip {
		return
	}
	p.clockOrigin, p.clockKnown, m.clocks.compared = time.Duration(wall)+trip/2-now.Mono, true, true
	if m.clocks.view.At(now) != core.ClockRight { // writes of keys that end wait for this
		m.judgeClock(now)
	}
}

// forgetClocks forgets all comparisons. Mono may have advanced because the wall clock was set, and then
// they show nothing.
func (m *Machine) forgetClocks() {
	for _, p := range m.peers {
		p.clockKnown = false
	}
	m.clocks.compared = false
}

// judgeClock compares this node's wall clock with the median of all that it knows. A node that is alone is
// right. If no peer with a known clock is alive, the last result stays.
func (m *Machine) judgeClock(now core.Now) {
	origin := now.Wall - now.Mono
	offsets := []time.Duration{0} // of this node from each member, itself included
	for _, p := range m.peers {
		if p.clockKnown && p.health.status == core.Alive {
			offsets = append(offsets, origin-p.clockOrigin)
		}
	}
	next := core.Clock{State: core.ClockRight, Origin: origin}
	switch {
	case len(m.peers) > 0 && !m.clocks.compared:
		next, offsets = core.Clock{}, offsets[:1]
	case len(m.peers) > 0 && len(offsets) == 1:
		return
	}
	m.clocks.offset = farthestMedian(offsets)
	if m.clocks.offset.Abs() > core.MaxClockError {
		next.State, next.Offset = core.ClockWrong, m.clocks.offset
	}
	if last := m.clocks.view; next.State != last.State ||
		max((next.Origin-last.Origin).Abs(), (next.Offset-last.Offset).Abs()) > core.NormalClockError {
		m.clocks.view, m.viewDirty = next, true
	}
}

// farthestMedian returns the median, and of two middle values the one that is farther from 0: if half of the
// clocks differ from the other half, nobody can tell which ones are right.
func farthestMedian(all []time.Duration) time.Duration {
	slices.Sort(all)
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	if low.Abs() > high.Abs() {
		return low
	}
	return high
}
