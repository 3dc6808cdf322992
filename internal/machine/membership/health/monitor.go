package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// silenceIntervals is the number of gossip intervals after which a silent instance no
	// longer holds its node ID, so that another instance may use it.
	silenceIntervals = 5

	// stallThreshold is how late a round must be for this node to conclude that it has
	// stalled. stallGrace is how long failed requests do not count after that, because
	// they may have waited in this node.
	stallThreshold = 1
	stallGrace     = 1
)

// Config has the settings of a Monitor, as in membership.Config but without defaults.
type Config struct {
	GossipInterval      time.Duration
	SuspectPhi, DeadPhi float64
	Breaker             breaker.Config
	Latency             latency.Config
	Format              core.Format // see Monitor.OwnFormat; 0: core.FormatNewest
}

// Monitor has the health of all peers. Only its methods change the fields.
type Monitor struct {
	Clock       core.Clock    // this node's wall clock, for the shards
	ClockOffset time.Duration // as telemetry.ClusterStatus.ClockOffset
	// FormatsSince is when this node has last learned which format a new process of a member
	// reads, or the time of its own start.
	FormatsSince time.Duration
	StatusDue    time.Duration // when the status of a peer may change
	BreakersDue  time.Duration // when a breaker may change its state
	// Revision counts the changes of all that the shards see: statuses, breakers, response times,
	// formats and the clock. Contacts counts the changes of Reached and Unresponsive in telemetry.MemberStatus.
	Revision, Contacts uint64

	cfg      Config
	detector detector
	agreed   func() core.Format // the oldest format that a member may read
	peers    []*Peer            // sorted by ID

	lastAnswer          time.Duration // when a member last answered; initially the time of the start
	ignoreFailuresUntil time.Duration // failed requests do not count before this time, because this node has stalled
	compared            bool          // the wall clock was compared with that of a peer

	// What has happened since the latest Advance.
	statusChanges []core.StatusChange
	reached       []string  // addresses of peers that have returned
	older         []id.Node // peers that were found to run too old a program
}

// Peer is the health of one peer. Only the Monitor changes the fields.
type Peer struct {
	Status     core.Status   // core.NoStatus after its removal
	Format     core.Format   // newest message format that the peer reads; 0: unknown
	Older      bool          // the peer's program is too old for the cluster
	LastAnswer time.Duration // when the peer last answered a request; 0: not since both have started

	// LastHeard is when the peer last had a new heartbeat or answered. It begins with this
	// node's start, and EverHeard is false until the first sign of life. Unlike signs.lastSeen,
	// it is not corrected when this node has stalled.
	LastHeard time.Duration
	EverHeard bool

	record    *core.Member // the caller of Add keeps it up to date
	announced bool         // it is dead because it has said that it stops
	latencies latencies
	link      link
	contact   contact

	// clockOrigin is the time of the peer's wall clock at which this node's Mono was 0.
	clockOrigin time.Duration
	clockKnown  bool // clockOrigin is set

	breaker       breaker.Breaker
	probeDeadline time.Duration // when the probes of a half-open breaker count as failed; 0: there are none

	signs signs // last, because it is large, and each view reads the other fields
}

// New returns a Monitor without peers. agreed returns the oldest format that a member may read.
func New(cfg Config, agreed func() core.Format) *Monitor {
	return &Monitor{cfg: cfg, detector: newDetector(&cfg), agreed: agreed, StatusDue: core.Never, BreakersDue: core.Never}
}

// Begin starts to count the silence of the peers that are known from earlier starts.
func (h *Monitor) Begin(now core.Now) {
	for _, p := range h.peers {
		p.LastHeard, p.signs = now.Mono, newSigns(now.Mono)
	}
	h.StatusDue, h.lastAnswer, h.FormatsSince = now.Mono, now.Mono, now.Mono
	h.JudgeClock(now)
}

// Load adds a peer that is known from an earlier start. It counts as alive.
func (h *Monitor) Load(rec *core.Member) *Peer {
	p := &Peer{Status: core.Alive, record: rec, breaker: breaker.New(h.cfg.Breaker)}
	i, _ := slices.BinarySearchFunc(h.peers, rec.ID, func(p *Peer, n id.Node) int { return cmp.Compare(p.record.ID, n) })
	h.peers = slices.Insert(h.peers, i, p)
	return p
}

// Add adds a new peer. returned means that an earlier disk of its node was removed, so that
// the transport may still wait after failures.
func (h *Monitor) Add(now core.Now, rec *core.Member, returned bool) *Peer {
	p := h.Load(rec)
	p.LastHeard, p.signs = now.Mono, newSigns(now.Mono)
	if returned {
		h.reached = append(h.reached, rec.Addr)
	}
	h.noteStatusChange(rec.ID, core.NoStatus, core.Alive)
	h.updateStatus(now, p)
	return p
}

// Remove forgets a peer.
func (h *Monitor) Remove(p *Peer) {
	h.noteStatusChange(p.record.ID, p.Status, core.NoStatus)
	p.Status = core.NoStatus
	h.peers = slices.DeleteFunc(h.peers, func(o *Peer) bool { return o == p })
}

// Replaced notes that a newer record of a peer has replaced the old one. That is a sign of
// life. If the peer has restarted, all that was observed of its earlier process is void.
func (h *Monitor) Replaced(now core.Now, p *Peer, old *core.Member) {
	restarted := p.record.Start != old.Start
	if restarted {
		p.signs, p.latencies, p.link = newSigns(now.Mono), latencies{}, link{}
		p.Format, p.LastAnswer, p.clockKnown = 0, 0, false
		h.resetBreaker(p)
	}
	if restarted || p.record.Addr != old.Addr {
		h.setRefuses(p, false)
		h.reached = append(h.reached, p.record.Addr)
	}
	h.Heartbeat(now, p)
}

// Heartbeat notes a new heartbeat of a peer.
func (h *Monitor) Heartbeat(now core.Now, p *Peer) {
	p.LastHeard, p.EverHeard = now.Mono, true
	h.endSilence(p)
	h.detector.heartbeat(now.Mono, &p.signs)
	h.updateStatus(now, p)
}

// Report notes the results and the latency of requests to a peer.
func (h *Monitor) Report(now core.Now, p *Peer, r core.PeerReport) {
	if r.Latency > 0 {
		p.latencies.add(now.Mono, r.Latency, h.cfg.Latency)
	}
	if r.OK > 0 {
		p.LastHeard, p.EverHeard = now.Mono, true
		if p.LastAnswer == 0 {
			h.Contacts++
		}
		p.LastAnswer, h.lastAnswer = now.Mono, now.Mono
		h.endSilence(p)
		p.signs.answered(now.Mono)
	}
	if r.Failed > 0 && now.Mono >= h.ignoreFailuresUntil {
		h.detector.failed(now.Mono, &p.signs, r.Failed)
	}
	h.recordCalls(now, p, r.Calls)
	if r.OK > 0 || r.Failed > 0 {
		h.updateStatus(now, p)
	}
}

// Recheck makes the next Advance compute all statuses, because the agreed format may have changed.
func (h *Monitor) Recheck(now core.Now) { h.StatusDue = now.Mono }

// Advance computes the status of all peers when one of them may change. Signs of life only
// delay such a change, so this may be earlier than necessary. It adds to out what has
// happened since the latest call.
func (h *Monitor) Advance(now core.Now, out *core.Out) {
	if now.Mono >= h.StatusDue {
		h.StatusDue = core.Never
		for _, p := range h.peers {
			h.updateStatus(now, p)
		}
	}
	out.Statuses = append(out.Statuses, h.statusChanges...)
	out.Reached = append(out.Reached, h.reached...)
	out.Older = append(out.Older, h.older...)
	h.statusChanges, h.reached, h.older = h.statusChanges[:0], h.reached[:0], h.older[:0]
}

func (h *Monitor) updateStatus(now core.Now, p *Peer) {
	h.updateOlder(p)
	h.checkAnswer(now, p)
	if p.record.Stopped || p.record.DiskHangs || p.Older {
		h.setStatus(p, core.Dead) // it has said so, or is refused, and need not be waited for
		return
	}
	status, next := h.detector.status(now.Mono, &p.signs)
	if status == core.Alive && p.Status != core.Alive {
		h.peerReturned(now, p)
	}
	h.setStatus(p, status)
	h.StatusDue = min(h.StatusDue, next)
}

func (h *Monitor) setStatus(p *Peer, s core.Status) {
	if p.Status == s {
		return
	}
	h.noteStatusChange(p.record.ID, p.Status, s)
	h.statusChanges[len(h.statusChanges)-1].Announced = p.record.Stopped || p.announced
	p.Status, p.announced = s, p.record.Stopped
}

// noteStatusChange publishes a change of a peer's status.
func (h *Monitor) noteStatusChange(n id.Node, from, to core.Status) {
	h.statusChanges = append(h.statusChanges, core.StatusChange{Peer: n, From: from, To: to})
	h.Revision++
}

// Stalled reports whether this node itself has stalled, because its round is so late. Then
// this time does not count as silence of the peers, and their failed requests are dropped.
func (h *Monitor) Stalled(now core.Now, late time.Duration) bool {
	if late <= h.detector.intervals(stallThreshold) {
		return false
	}
	h.ignoreFailuresUntil = now.Mono + h.detector.intervals(stallGrace)
	h.lastAnswer += late
	for _, p := range h.peers {
		p.signs.lastSeen += late
		p.signs.gapStart += late
		p.contact.answerDue = 0
		p.signs.failures = 0
	}
	if late > core.NormalClockError {
		// Mono may have advanced because the wall clock was set. After a shorter stall, the error would be harmless.
		h.forgetClocks()
	}
	h.StatusDue = now.Mono
	return true
}

// SilenceTimeout is how long an instance must be silent before another one may use its
// node ID.
func (h *Monitor) SilenceTimeout() time.Duration { return silenceIntervals * h.cfg.GossipInterval }

// Reachable returns how many members have answered this node recently. The time is
// long enough for a request to each of them, with fanout requests in each round. isolated is
// true if no member has answered within SilenceTimeout. Heartbeats do not count, because
// they may arrive through other members.
func (h *Monitor) Reachable(now time.Duration, fanout int) (n int, isolated bool) {
	if len(h.peers) == 0 {
		return 0, false
	}
	if now-h.lastAnswer > h.SilenceTimeout() {
		return 0, true
	}
	since := now - h.SilenceTimeout() - h.detector.intervals(float64(2*len(h.peers)/fanout))
	for _, p := range h.peers {
		if p.LastAnswer > max(since, 0) && p.Status != core.Dead {
			n++
		}
	}
	return n, false
}

// IsSilent reports whether a peer has shown no sign of life for longer than SilenceTimeout.
func (h *Monitor) IsSilent(now core.Now, p *Peer) bool {
	return now.Mono-p.signs.lastSeen > h.SilenceTimeout()
}

// View returns what the shards know about a peer.
func (p *Peer) View() core.Peer {
	rec := p.record
	return core.Peer{
		ID: rec.ID, Addr: rec.Addr, HomeID: rec.HomeID, Instance: rec.Instance, Start: rec.Start,
		Status: p.Status, P95: p.latencies.p95, P99: p.latencies.p99, Trip: p.link.trip, Circuit: p.Circuit(),
	}
}

// MemberStatus returns what people see of a peer.
func (p *Peer) MemberStatus() telemetry.MemberStatus {
	return telemetry.MemberStatus{
		Member: *p.record, Status: p.Status, Reached: p.LastAnswer > 0, Older: p.Older, Unresponsive: p.contact.refuses || p.contact.silent,
		Circuit: p.Circuit(), Changes: telemetry.CircuitChanges(p.breaker.Changes()), P95: p.latencies.p95, P99: p.latencies.p99,
	}
}
