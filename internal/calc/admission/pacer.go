package admission

import (
	"cmp"
	"time"
)

const (
	// startRate is the rate at which work begins, in bytes a second. It is about a third of what one disk and one core can move.
	startRate = 32 << 20
	// topRate stands for no limit. It is above what any node can move.
	topRate = 64 << 30

	// A period ends after shortPeriod if it has MinSamples latencies or none, otherwise after longPeriod.
	shortPeriod = 250 * time.Millisecond
	longPeriod  = time.Second
	// maxStep is the largest factor by which the rate rises or falls after one period.
	maxStep = 2
	// gain is the share by which the rate rises if the mean latency is zero. Near a node's capacity the latency rises much
	// faster than the rate, so a higher gain would overshoot.
	gain = 0.5

	// busyFactor is how many times the mean latency at rest is allowed at any load.
	busyFactor = 1.5
	// A node has spare capacity while it has at most spareRequests in progress on average, and their mean latency is at most
	// the target divided by spareDivisor. The p99 is about five times the mean, so it stays below the target.
	spareRequests = 8
	spareDivisor  = 8

	// restPeriods is for how many periods the latency at rest is valid. Clients come and go during a long copy.
	restPeriods = 40
	// restSmoothing is about how many periods the latency at rest averages.
	restSmoothing = 4
	// probePeriods is the length of a probe. Only its last period counts, because earlier work still ends in the first.
	probePeriods = 2
)

// pacer sets the rate of background work. After each period it changes the rate in proportion to the distance between the
// mean latency and the allowed one.
//
// The allowed latency depends on that at rest, which the pacer learns while the work moves hardly more than the floor. If
// requests seem too slow and the latency at rest is not known, the pacer probes: it keeps the floor for a moment.
type pacer struct {
	target       time.Duration // for the p99
	floor, start int64         // bytes a second
	rate         int64         // bytes a second, outside of probes
	rest         time.Duration // the mean latency at rest; 0: not known
	restAge      int           // periods since the latest one at rest
	probing      int           // periods that are left of a probe
	wasSlow      bool          // the previous period had a higher mean latency than allowed
	period       period
}

// period has what has happened since the pacer's latest decision.
type period struct {
	began    time.Duration
	requests int
	latency  time.Duration // the sum for all requests
	work     Work
}

// end returns when the period has lasted long enough.
func (p *period) end() time.Duration {
	if 0 < p.requests && p.requests < MinSamples {
		return p.began + longPeriod
	}
	return p.began + shortPeriod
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
	return pacer{target: l.Target, floor: start * int64(l.MinSlots) / int64(l.MaxSlots), start: start, rate: start}
}

// add records latencies and the work beside them. A latency counts at most as the target, so that one timeout does not decide the mean.
func (p *pacer) add(latencies []time.Duration, w Work) {
	for _, d := range latencies {
		p.period.latency += min(d, p.target)
	}
	p.period.requests += len(latencies)
	p.period.work.Add(w)
}

// next returns when the period can end, or never if that would change nothing without new latencies or work.
func (p *pacer) next() time.Duration {
	if p.current() == p.start && !p.period.work.Paused {
		return never
	}
	return p.period.end()
}

// adjust ends the period if that is due. The rate does not exceed limit afterwards.
func (p *pacer) adjust(now time.Duration, limit int64) {
	if now < p.period.end() {
		return
	}
	took := now - p.period.began
	resting := float64(p.period.work.Cost)/took.Seconds() <= 1.25*float64(p.floor)
	if p.probing > 0 {
		resting = p.probing == 1
	}
	if p.restAge++; p.restAge > restPeriods {
		p.rest = 0
	}
	step := float64(maxStep)
	if n := p.period.requests; n >= MinSamples {
		mean, interval := p.period.latency/time.Duration(n), took/time.Duration(n)
		p.learnRest(mean, resting)
		used := float64(mean) / float64(max(1, p.allowedLatency(interval)))
		step = max(1+gain*(1-used), 1.0/maxStep)
	}
	slow := step < 1
	switch {
	case p.probing > 0:
		p.probing--
	case slow && !p.wasSlow: // a disk stalls now and then at any rate
	case slow && p.rest == 0:
		p.probing = probePeriods
	default:
		p.rate = min(p.nextRate(step, resting), limit)
	}
	p.wasSlow = slow
	p.period = period{began: now}
}

// learnRest updates the latency at rest with the mean latency of a period.
func (p *pacer) learnRest(mean time.Duration, resting bool) {
	if mean < p.rest/2 { // the load has fallen, for example after a burst
		p.rest = 0
	}
	if resting {
		p.rest = cmp.Or(p.rest, mean)
		p.rest += (mean - p.rest) / restSmoothing
		p.restAge = 0
	}
}

// allowedLatency returns the highest mean latency for requests that arrive at an interval. By Little's law, the mean latency
// is that interval times the number of requests in progress.
func (p *pacer) allowedLatency(interval time.Duration) time.Duration {
	spare := min(spareRequests*interval, p.target/spareDivisor)
	return max(spare, time.Duration(busyFactor*float64(p.rest)))
}

// nextRate returns the rate after a period whose latencies allow step times the rate.
func (p *pacer) nextRate(step float64, resting bool) int64 {
	stepped := int64(step * float64(p.rate))
	switch {
	case step < 1 && !resting:
		return max(stepped, p.floor)
	case p.period.work.Paused:
		return max(stepped, p.rate)
	case p.rate < p.start:
		return min(max(stepped, p.rate), p.start)
	case resting: // the next work must not begin at full speed
		return max(p.rate/maxStep, p.start)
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
