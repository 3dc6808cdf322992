package admission

import "time"

const (
	// startRate is the rate at which work begins, in bytes a second. It is about a third of what one disk and one core can move.
	startRate = 32 << 20
	// topRate stands for no limit. It is above what any node can move.
	topRate = 64 << 30

	// A period ends after shortPeriod if it has periodSamples latencies or none, otherwise after longPeriod. The p99 of
	// fewer latencies is nearly their maximum.
	shortPeriod   = 250 * time.Millisecond
	longPeriod    = 2 * time.Second
	periodSamples = 300

	// After probeAfter periods with work and clients, the work keeps the floor for probePeriods.
	probeAfter   = 100
	probePeriods = 8
	// restPeriods is how many periods the p99 at rest covers. It must include the stalls that a disk has anyway.
	restPeriods = 20

	// minSlack is by how much the p99 may always exceed that at rest. It is the time of a few steps of background work, for
	// which some requests must wait at any rate.
	minSlack = 2 * time.Millisecond
)

// pacer sets the rate of background work so that the p99 of client requests stays near that at rest. It judges one
// period after the other. The node is at rest while the work moves hardly more than the floor. Clients come and go
// during a long copy. So the pacer probes now and then: it keeps the floor for a few periods, and learns that p99 again.
type pacer struct {
	floor, start int64 // bytes a second
	rate         int64
	rest         window // periodSamples latencies of each of the latest periods at rest
	busy         int    // periods with work and clients since the last one at rest
	probing      int    // periods that are left of a probe

	began     time.Duration // the current period
	latencies window
	work      Work
}

// Work is what background work has done in some time.
type Work struct {
	Cost   int64 // in bytes
	Paused bool  // it would have moved more at a higher rate
}

// Add adds other work.
func (w *Work) Add(o Work) { w.Cost, w.Paused = w.Cost+o.Cost, w.Paused || o.Paused }

func newPacer(l SlotLimits) pacer {
	start := min(l.base(), startRate)
	return pacer{
		floor: start * int64(l.MinSlots) / int64(l.MaxSlots), start: start, rate: start,
		rest: newWindow(restPeriods * periodSamples), latencies: newWindow(8 * periodSamples),
	}
}

// next returns when the period can end, or never if that would change nothing without new latencies or work.
func (p *pacer) next() time.Duration {
	switch n := p.latencies.count; {
	case p.current() == p.start && !p.work.Paused:
		return never
	case n == 0 || n >= periodSamples:
		return p.began + shortPeriod
	}
	return p.began + longPeriod
}

// adjust ends the period if that is due. The rate does not grow beyond limit.
func (p *pacer) adjust(now time.Duration, limit int64) {
	n, took := p.latencies.count, now-p.began
	if took < shortPeriod || n > 0 && n < periodSamples && took < longPeriod {
		return
	}
	p99, clients := p.latencies.percentile(percentile), n >= MinSamples
	resting := float64(p.work.Cost)/took.Seconds() <= 1.25*float64(p.floor) || 0 < p.probing && p.probing < probePeriods
	p.probing = max(0, p.probing-1)
	switch {
	case !clients:
		p.probing = 0
	case resting:
		p.rest.addSpread(&p.latencies, periodSamples)
		p.busy = 0
	case p.rest.count == 0 || p.busy == probeAfter:
		p.probing, p.busy = probePeriods, 0
	default:
		p.busy++
	}
	if p.probing == 0 {
		p.rate = p.nextRate(clients, resting, p99, limit)
	}
	p.began, p.work = now, Work{}
	p.latencies.expire(never)
}

// nextRate returns the rate after a period.
func (p *pacer) nextRate(clients, resting bool, p99 time.Duration, limit int64) int64 {
	higher := 2 * p.rate
	if clients {
		higher = p.rate + p.rate/8
	}
	switch rest := p.rest.percentile(percentile); {
	case clients && !resting && p99 > rest+max(rest/2, minSlack):
		return max(p.floor, p.rate*2/3)
	case p.work.Paused:
		return max(p.rate, min(higher, limit))
	case p.rate < p.start:
		return min(higher, p.start)
	case resting: // the next work must not begin at full speed
		return max(p.start, p.rate/2)
	}
	return p.rate
}

// current returns the rate of the current period.
func (p *pacer) current() int64 {
	if p.probing > 0 {
		return p.floor
	}
	return p.rate
}
