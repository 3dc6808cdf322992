package health

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxClockTrip is the longest round trip after which clocks are compared.
	maxClockTrip = core.NormalClockError

	// answeringIntervals is for how many gossip intervals a peer counts as answering. A node with a wrong clock asks in each round.
	answeringIntervals = 2
)

// compareClock compares the wall clock of a peer with this node's, at the answer to a request.
func (h *Monitor) compareClock(now core.Now, p *Peer, trip time.Duration, wall int64) {
	if wall == 0 || trip > maxClockTrip {
		return
	}
	p.clockOrigin, p.clockKnown, h.compared = time.Duration(wall)+trip/2-now.Mono, true, true
	// Writes of keys that end wait until the clock is right, so this does not wait for the next round of gossip if it need not.
	if right := h.Clock.At(now) == core.ClockRight; right && !p.hasSameClock(now) || !right && h.knowsEnoughClocks(now) {
		h.JudgeClock(now)
	}
}

// HasOtherClock reports whether the peer's latest answer had another time than this node has.
func (p *Peer) HasOtherClock(now core.Now) bool { return p.clockKnown && !p.hasSameClock(now) }

func (p *Peer) hasSameClock(now core.Now) bool {
	return (now.Wall - now.Mono - p.clockOrigin).Abs() <= core.MaxClockError
}

// knowsEnoughClocks reports whether further answers cannot change the result. The first ones may come from clocks that are
// wrong too, and a node that trusts its clock drops expired values at once.
func (h *Monitor) knowsEnoughClocks(now core.Now) bool {
	members, same, ahead, behind := 1, 1, 0, 0
	for _, p := range h.peers {
		switch {
		case p.Status == core.Dead:
			continue
		case !p.clockKnown:
		case p.hasSameClock(now):
			same++
		case p.clockOrigin > now.Wall-now.Mono:
			ahead++
		default:
			behind++
		}
		members++
	}
	isRight, isWrong, knowsAll := 2*same > members, 2*max(ahead, behind) >= members, same+ahead+behind == members
	return isRight || isWrong || knowsAll
}

// JudgeClock compares this node's wall clock with the median of all that it knows. A node that is alone is
// right. If no peer with a known clock is alive, the last result stays.
func (h *Monitor) JudgeClock(now core.Now) {
	offsets := h.clockOffsets(now, func(p *Peer) bool { return p.Status == core.Alive })
	next := core.Clock{State: core.ClockRight, Origin: now.Wall - now.Mono}
	switch {
	case len(h.peers) > 0 && !h.compared:
		next, offsets = core.Clock{}, offsets[:1]
	case (h.Clock.State == core.ClockWrong || !isNearMedian(offsets)) && h.onlySilentPeersDisagree(now):
		offsets = h.clockOffsets(now, anyPeer)
	case len(h.peers) > 0 && len(offsets) == 1:
		return
	}
	h.ClockOffset = farthestMedian(offsets)
	if h.ClockOffset.Abs() > core.MaxClockError {
		next.State, next.Offset = core.ClockWrong, h.ClockOffset
		next.Tied = h.halfSharesClock(now)
	}
	if next.Tied && bug.On(bug.TrustTiedClock) {
		next.State = core.ClockRight
	}
	if last := h.Clock; next.State != last.State || next.Tied != last.Tied ||
		max((next.Origin-last.Origin).Abs(), (next.Offset-last.Offset).Abs()) > core.NormalClockError {
		h.Clock = next
		h.Revision++
	}
}

// onlySilentPeersDisagree reports whether this node's clock is right by the last answers of all peers, and also by those of the
// peers that still answer. A node that is cut off would otherwise go by the few peers that it has lost last, throughout the cut.
func (h *Monitor) onlySilentPeersDisagree(now core.Now) bool {
	answers := func(p *Peer) bool { return now.Mono-p.LastAnswer <= h.detector.intervals(answeringIntervals) }
	all := h.clockOffsets(now, anyPeer)
	return len(all) > 1 && isNearMedian(all) && isNearMedian(h.clockOffsets(now, answers))
}

func anyPeer(*Peer) bool { return true }

func isNearMedian(offsets []time.Duration) bool {
	return farthestMedian(offsets).Abs() <= core.MaxClockError
}

// clockOffsets returns how far this node's clock is ahead of itself, and of each known clock of some peers.
func (h *Monitor) clockOffsets(now core.Now, counts func(*Peer) bool) []time.Duration {
	offsets := make([]time.Duration, 1, 1+len(h.peers))
	for _, p := range h.peers {
		if p.clockKnown && counts(p) {
			offsets = append(offsets, now.Wall-now.Mono-p.clockOrigin)
		}
	}
	return offsets
}

// halfSharesClock reports whether at least half of the members have this node's time: of those that run, or of all by their
// last answers. The second count keeps a datacentre serving while one of its nodes restarts.
func (h *Monitor) halfSharesClock(now core.Now) bool {
	leadOfAll, leadOfRunning := 1, 1 // members with this time minus the others
	for _, p := range h.peers {
		vote := -1
		if p.clockKnown && p.hasSameClock(now) {
			vote = 1
		}
		leadOfAll += vote
		if p.Status != core.Dead {
			leadOfRunning += vote
		}
	}
	return leadOfAll >= 0 || leadOfRunning >= 0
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
