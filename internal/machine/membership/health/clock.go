package health

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxClockTrip is the longest round trip after which clocks are compared.
	maxClockTrip = core.NormalClockError

	// answeringIntervals is a number of gossip intervals. A peer counts as answering for so long after its last answer. The number can
	// be small: while its clock counts as wrong, a node asks the peers with another time in each interval.
	answeringIntervals = 2
)

// compareClock compares the wall clock of a peer with this node's, at the answer to a request.
func (h *Monitor) compareClock(now core.Now, p *Peer, trip time.Duration, wall int64) {
	if wall == 0 || trip > maxClockTrip {
		return
	}
	p.clockOrigin, p.clockKnown, h.compared = time.Duration(wall)+trip/2-now.Mono, true, true
	// Writes of keys that end wait until the clock is right, so this does not wait for the next round of gossip if it need not.
	if right := h.Clock.At(now) == core.ClockRight; right && p.HasOtherClock(now) || !right && h.knowsEnoughClocks(now) {
		h.JudgeClock(now)
	}
}

// forgetClocks drops all comparisons with the clocks of peers.
func (h *Monitor) forgetClocks() {
	for _, p := range h.peers {
		p.clockKnown = false
	}
	h.compared = false
}

// HasOtherClock reports whether the peer's latest answer had another time than this node has.
func (p *Peer) HasOtherClock(now core.Now) bool { return p.clockKnown && !p.hasSameClock(now) }

func (p *Peer) hasSameClock(now core.Now) bool { return isTolerated(p.clockOffset(now)) }

// clockOffset returns how far this node's clock is ahead of the peer's.
func (p *Peer) clockOffset(now core.Now) time.Duration { return now.Wall - now.Mono - p.clockOrigin }

func isTolerated(offset time.Duration) bool { return offset.Abs() <= core.MaxClockError }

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
		case p.clockOffset(now) < 0:
			ahead++
		default:
			behind++
		}
		members++
	}
	isRight, isWrong, knowsAll := 2*same > members, 2*max(ahead, behind) >= members, same+ahead+behind == members
	return isRight || isWrong || knowsAll
}

// JudgeClock decides whether this node's wall clock is right, by its offset from the clocks of its peers. A node that is alone is
// right. If the offset is unknown, the last result stays.
func (h *Monitor) JudgeClock(now core.Now) {
	next := core.Clock{State: core.ClockRight, Origin: now.Wall - now.Mono}
	offset, known := h.offsetFromPeers(now)
	switch {
	case len(h.peers) > 0 && !h.compared:
		next = core.Clock{}
		offset = 0
	case len(h.peers) > 0 && !known:
		return
	}
	h.ClockOffset = offset
	if !isTolerated(offset) {
		// The clock also counts as wrong if half of the members share it, because nobody knows which half is right. The
		// half that is ahead would otherwise drop values as expired that the other half still shows.
		next.State = core.ClockWrong
		next.Offset = offset
		next.Tied = h.halfSharesClock(now)
	}
	next.Disputed = next.State == core.ClockRight && !h.mostShareClock(now)
	last := h.Clock
	drift := max((next.Origin - last.Origin).Abs(), (next.Offset - last.Offset).Abs())
	if next.State != last.State || next.Tied != last.Tied || next.Disputed != last.Disputed || drift > core.NormalClockError {
		h.Clock = next
		h.Revision++
	}
}

// offsetFromPeers returns how far this node's clock is ahead of the cluster's. It usually compares with the peers that are alive.
//
// A node that is cut off loses its peers one by one. If the last one had a wrong clock, the node would distrust its own clock
// throughout the cut. So it compares with the last answers of all peers instead, if two groups confirm its clock: all peers, and the
// peers that still answer.
func (h *Monitor) offsetFromPeers(now core.Now) (offset time.Duration, known bool) {
	offset, known = h.medianOffset(now, func(p *Peer) bool { return p.Status == core.Alive })
	if isTolerated(offset) && h.Clock.State != core.ClockWrong {
		return offset, known
	}
	answers := func(p *Peer) bool { return now.Mono-p.LastAnswer <= h.detector.intervals(answeringIntervals) }
	fromAll, knowsAny := h.medianOffset(now, func(*Peer) bool { return true })
	fromAnswering, _ := h.medianOffset(now, answers)
	if knowsAny && isTolerated(fromAll) && isTolerated(fromAnswering) {
		return fromAll, true
	}
	return offset, known
}

// medianOffset returns how far this node's clock is ahead of the median clock. The median includes this node, and the peers for which
// counts returns true. known is false if none of these peers has a known clock.
func (h *Monitor) medianOffset(now core.Now, counts func(*Peer) bool) (offset time.Duration, known bool) {
	offsets := make([]time.Duration, 1, 1+len(h.peers)) // the first one is this node's
	for _, p := range h.peers {
		if p.clockKnown && counts(p) {
			offsets = append(offsets, p.clockOffset(now))
		}
	}
	return farthestMedian(offsets), len(offsets) > 1
}

// halfSharesClock reports whether at least half of the members have this node's time: of those that run, or of all by their
// last answers. The second count keeps a datacentre serving while one of its nodes restarts.
func (h *Monitor) halfSharesClock(now core.Now) bool {
	leadOfAll := h.clockLead(now, func(*Peer) bool { return true })
	leadOfRunning := h.clockLead(now, func(p *Peer) bool { return p.Status != core.Dead })
	return leadOfAll >= 0 || leadOfRunning >= 0
}

// mostShareClock reports whether more than half of the known clocks of live members have this node's time, its own included.
func (h *Monitor) mostShareClock(now core.Now) bool {
	return h.clockLead(now, func(p *Peer) bool { return p.Status == core.Alive && p.clockKnown }) > 0
}

// clockLead returns the number of members with this node's time, minus the number of the others. It includes this node, and the
// peers for which counts returns true. An unknown clock counts as another time.
func (h *Monitor) clockLead(now core.Now, counts func(*Peer) bool) int {
	lead := 1
	for _, p := range h.peers {
		switch {
		case !counts(p):
		case p.clockKnown && p.hasSameClock(now):
			lead++
		default:
			lead--
		}
	}
	return lead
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
