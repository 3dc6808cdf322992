package membership

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/phi"
)

// Failure detection. The package documentation has its rules. Values without a unit are
// multiples of the gossip interval, because each round has a new heartbeat.
const (
	// DefaultSuspectPhi and DefaultDeadPhi are the default thresholds. They are wrong one
	// time in a hundred thousand and in a hundred million.
	DefaultSuspectPhi = 5
	DefaultDeadPhi    = 8

	// MaxPhi is the highest threshold. At 100 a peer must be silent for about twenty
	// standard deviations.
	MaxPhi = 100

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

	// stallThreshold is how late a round must be for this node to conclude that it has
	// stalled. stallGrace is how long failed requests do not count after that, because
	// they may have waited in this node.
	stallThreshold = 1
	stallGrace     = 1
)

// health is what this node has observed of a peer, and the resulting status.
type health struct {
	status    core.Status
	announced bool // it is dead because it has said that it stops

	gaps         phi.Window    // times between heartbeats
	gapStart     time.Duration // when the current gap began
	lastSeen     time.Duration // latest sign of life: a heartbeat or an answer
	hasHeartbeat bool          // gapStart is the time of a heartbeat; false: the time when the peer became known

	failures uint32 // failed requests since the latest answer, at most failuresToSuspect
	failedAt time.Duration

	latencies latencies
	link      link
}

// newHealth returns the state of a new or restarted peer, which counts as alive.
func newHealth(now time.Duration) health {
	return health{status: core.Alive, gapStart: now, lastSeen: now}
}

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
		share := c.suspectPhi() * float64(failures) / failuresToSuspect
		d.suspectAfter[failures] = phi.Deviations(c.suspectPhi() - share)
		d.deadAfter[failures] = phi.Deviations(c.deadPhi() - share)
	}
	return d
}

// intervals converts a number of gossip intervals to a duration.
func (d *detector) intervals(n float64) time.Duration { return time.Duration(n * float64(d.interval)) }

func (d *detector) heartbeat(now time.Duration, h *health) {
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
func (h *health) answered(now time.Duration) {
	h.lastSeen, h.failures = now, 0
}

func (d *detector) failed(now time.Duration, h *health, failures uint32) {
	if now-h.failedAt > d.intervals(failureWindow) {
		h.failures = 0
	}
	h.failures = min(h.failures+failures, failuresToSuspect)
	h.failedAt = now
}

// status returns the status of a peer. It changes at next if there is no sign of life
// until then.
func (d *detector) status(now time.Duration, h *health) (s core.Status, next time.Duration) {
	if bug.On(bug.NeverSuspect) {
		return core.Alive, core.Never
	}
	next = core.Never
	failures := h.failures
	if expires := h.failedAt + d.intervals(failureWindow); now > expires {
		failures = 0
	} else if failures > 0 {
		next = expires + 1
	}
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

// thresholdAt returns when the silence exceeds the mean gap by this number of standard
// deviations.
func (h *health) thresholdAt(mean, deviation time.Duration, deviations float64) time.Duration {
	if math.IsInf(deviations, -1) {
		return h.lastSeen
	}
	return h.lastSeen + max(0, mean+time.Duration(deviations*float64(deviation)))
}

func (m *Machine) updateStatus(now core.Now, p *peer) {
	m.updateOlder(p)
	if p.rec.Stopped || p.older {
		m.setStatus(p, core.Dead) // it has said so, or is refused, and need not be waited for
		return
	}
	status, next := m.detector.status(now.Mono, &p.health)
	if status == core.Alive && p.health.status != core.Alive {
		m.peerReturned(now, p)
	}
	m.setStatus(p, status)
	m.statusDue = min(m.statusDue, next)
}

// updateStatuses computes the status of all peers when one of them may change. Signs of
// life only delay such a change, so this may be earlier than necessary.
func (m *Machine) updateStatuses(now core.Now) {
	if now.Mono < m.statusDue {
		return
	}
	m.statusDue = core.Never
	for _, p := range m.peers {
		m.updateStatus(now, p)
	}
}

func (m *Machine) setStatus(p *peer, s core.Status) {
	if p.health.status == s {
		return
	}
	m.noteStatusChange(p.rec.ID, p.health.status, s)
	m.statusChanges[len(m.statusChanges)-1].Announced = p.rec.Stopped || p.health.announced
	p.health.status, p.health.announced = s, p.rec.Stopped
}

// noteStatusChange publishes a change of a peer's status.
func (m *Machine) noteStatusChange(n id.Node, from, to core.Status) {
	m.statusChanges = append(m.statusChanges, core.StatusChange{Peer: n, From: from, To: to})
	m.viewDirty, m.statusesStale, m.upkeepDue = true, true, true
}

// detectStall detects that this node itself has stalled, because its round is overdue. It
// does not count this time as silence of the peers, and drops their failed requests.
func (m *Machine) detectStall(now core.Now) {
	late := now.Mono - m.nextRound
	if !m.started || m.cluster == 0 || m.nextRound == core.Never || late <= m.detector.intervals(stallThreshold) {
		return
	}
	m.nextRound = now.Mono
	m.ignoreFailuresUntil = now.Mono + m.detector.intervals(stallGrace)
	m.duplicateSeen += late
	m.lastAnswer += late
	for _, p := range m.peers {
		h := &p.health
		h.lastSeen += late
		h.gapStart += late
		h.failures = 0
	}
	m.forgetClocks()
	m.counters.Stalls++
	m.statusDue = now.Mono
}

func (m *Machine) recordReport(now core.Now, p *peer, r core.PeerReport) {
	if r.Latency > 0 {
		p.health.latencies.add(now.Mono, r.Latency, m.latency)
	}
	if r.OK > 0 {
		p.lastHeard, p.everHeard = now.Mono, true
		m.statusesStale = m.statusesStale || p.lastAnswer == 0
		p.lastAnswer, m.lastAnswer = now.Mono, now.Mono
		p.health.answered(now.Mono)
	}
	if r.Failed > 0 && now.Mono >= m.ignoreFailuresUntil {
		m.detector.failed(now.Mono, &p.health, r.Failed)
	}
	m.recordCalls(now, p, r.Calls)
	if r.OK > 0 || r.Failed > 0 {
		m.updateStatus(now, p)
	}
}

// countReachable returns how many members have answered this node recently. The time is
// long enough for a request to each of them. isolated is true if no member has answered
// within silenceTimeout. Heartbeats do not count, because they may arrive through other
// members.
func (m *Machine) countReachable() (n int, isolated bool) {
	if len(m.peers) == 0 {
		return 0, false
	}
	if m.now-m.lastAnswer > m.silenceTimeout() {
		return 0, true
	}
	since := m.now - m.silenceTimeout() - m.detector.intervals(float64(2*len(m.peers)/fanout))
	for _, p := range m.peers {
		if p.lastAnswer > max(since, 0) && p.health.status != core.Dead {
			n++
		}
	}
	return n, false
}

func (m *Machine) recordHeartbeat(now core.Now, p *peer) {
	p.lastHeard, p.everHeard = now.Mono, true
	m.detector.heartbeat(now.Mono, &p.health)
	m.updateStatus(now, p)
}

// randomUnhealthy returns a random suspected or dead peer, or nil. Each regular round
// includes one, so that this node notices when the peer returns.
func randomUnhealthy(peers []*peer, rng *rand.Rand) *peer {
	var found *peer
	n := 0
	for _, p := range peers {
		if s := p.health.status; s == core.Suspected || s == core.Dead {
			if n++; rng.IntN(n) == 0 {
				found = p
			}
		}
	}
	return found
}
