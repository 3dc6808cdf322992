package health

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/phi"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Values without a unit are multiples of the gossip interval, because each round has a new
// heartbeat.
const (
	// minDeviation is the minimum standard deviation of a peer's gaps, as a share of the
	// interval and of the mean gap. It covers the jitter of the rounds and a lost
	// message. In small clusters heartbeats are so regular that only this minimum
	// applies. In large clusters heartbeats take random paths, and some are later than in
	// a normal distribution.
	//
	// minDeviationTime is the absolute minimum. Pauses of schedulers, garbage collectors
	// and disks do not become shorter when the gossip interval does.
	minDeviation     = 0.75
	minDeviationTime = 100 * time.Millisecond

	// newPeerMean and newPeerDeviation are the minimum mean and deviation until
	// newPeerGaps gaps of a peer are known. They give a new peer more time.
	newPeerMean      = 3
	newPeerDeviation = 2
	newPeerGaps      = 10

	// minGap is the minimum time between two heartbeats that counts as a gap. After a
	// change several heartbeats can arrive within milliseconds. A gap counts as at most
	// maxGap, so that an outage does not hide the next one, but a slower rhythm is still
	// learned.
	minGap = 0.5
	maxGap = 5

	// failuresToSuspect is the number of consecutive failed requests after which a peer
	// is suspected, however recent its heartbeats are.
	failuresToSuspect = 5

	// failureWindow is how long failures count. A suspected peer gets fewer requests, so
	// it may have no chance to answer one.
	failureWindow = 10
)

// signs has the signs of life of a peer's process, and its failures.
type signs struct {
	gapStart     time.Duration // when the current gap began
	lastSeen     time.Duration // latest sign of life: a heartbeat or an answer
	hasHeartbeat bool          // gapStart is the time of a heartbeat; false: the time when the peer became known

	failures uint32 // failed requests since the latest answer, at most failuresToSuspect
	failedAt time.Duration

	gaps phi.Window // times between heartbeats
}

// newSigns returns the signs of a new or restarted peer, which counts as alive.
func newSigns(now time.Duration) signs { return signs{gapStart: now, lastSeen: now} }

// detector has the settings that are the same for all peers.
type detector struct {
	interval time.Duration
	prior    phi.Prior
	// suspectAfter and deadAfter have the standard deviations by which a silence must
	// exceed the mean gap. The index is the number of failed requests. Each failure adds
	// its share of the first threshold to phi.
	suspectAfter, deadAfter [failuresToSuspect + 1]float64
}

func newDetector(c *Config) detector {
	d := detector{interval: c.GossipInterval}
	d.prior = phi.Prior{
		Mean: d.intervals(newPeerMean), Deviation: d.intervals(newPeerDeviation), Gaps: newPeerGaps,
		Floor: max(minDeviationTime, d.intervals(minDeviation)), Share: minDeviation,
	}
	for failures := range d.suspectAfter {
		share := c.SuspectPhi * float64(failures) / failuresToSuspect
		d.suspectAfter[failures] = phi.Deviations(c.SuspectPhi - share)
		d.deadAfter[failures] = phi.Deviations(c.DeadPhi - share)
	}
	return d
}

// intervals converts a number of gossip intervals to a duration.
func (d *detector) intervals(n float64) time.Duration { return time.Duration(n * float64(d.interval)) }

func (d *detector) heartbeat(now time.Duration, h *signs) {
	h.lastSeen = now
	if gap := now - h.gapStart; h.hasHeartbeat && gap < d.intervals(minGap) {
		return
	} else if h.hasHeartbeat {
		h.gaps.Add(min(gap, d.intervals(maxGap)))
	}
	h.gapStart, h.hasHeartbeat = now, true
}

// answered records an answer to a request. It ends the silence, but is not a gap: answers
// come as often as clients send requests.
func (h *signs) answered(now time.Duration) {
	h.lastSeen, h.failures = now, 0
}

func (d *detector) failed(now time.Duration, h *signs, failures uint32) {
	if now-h.failedAt > d.intervals(failureWindow) {
		h.failures = 0
	}
	h.failures = min(h.failures+failures, failuresToSuspect)
	h.failedAt = now
}

// status returns the status of a peer. It changes at next if there is no sign of life
// until then.
func (d *detector) status(now time.Duration, h *signs) (s core.Status, next time.Duration) {
	next = core.Never
	failures := h.failures
	if expires := h.failedAt + d.intervals(failureWindow); now > expires {
		failures = 0
	} else if failures > 0 {
		next = expires + 1
	}

	// A peer that loses power cannot say so, and only its silence shows it. Without these limits it would count as alive
	// for ever, and operators could not remove it.
	mean, deviation := h.gaps.Rhythm(d.prior)
	suspectAt := h.thresholdAt(mean, deviation, d.suspectAfter[failures])
	deadAt := h.thresholdAt(mean, deviation, d.deadAfter[failures])
	switch {
	case now >= deadAt:
		return core.Dead, next
	case now >= suspectAt:
		return core.Suspected, min(next, deadAt)
	}
	return core.Alive, min(next, suspectAt)
}

// Phi returns the phi of a peer's silence, plus the share of its recent failures. It is for display: the status comes from
// the times at which this value reaches the thresholds, which are cheaper to compute.
func (h *Monitor) Phi(now time.Duration, p *Peer) float64 {
	mean, deviation := p.signs.gaps.Rhythm(h.detector.prior)
	value := phi.Phi(now-p.signs.lastSeen, mean, deviation)
	if now-p.signs.failedAt <= h.detector.intervals(failureWindow) {
		value += h.cfg.SuspectPhi * float64(p.signs.failures) / failuresToSuspect
	}
	return value
}

// thresholdAt returns when the silence exceeds the mean gap by this number of standard
// deviations.
func (h *signs) thresholdAt(mean, deviation time.Duration, deviations float64) time.Duration {
	if math.IsInf(deviations, -1) {
		return h.lastSeen
	}
	return h.lastSeen + max(0, mean+time.Duration(deviations*float64(deviation)))
}
