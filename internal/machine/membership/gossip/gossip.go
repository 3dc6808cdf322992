package gossip

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// Fanout is the number of random members to which a node gossips in each round. A
	// change reaches all members after about log3(members) rounds.
	Fanout = 3

	// minRoundGap is the minimum time between two rounds that a change causes, and
	// between two extra messages to one peer. A layout change consists of a few changes
	// in sequence, and one message can carry them all.
	minRoundGap = 50 * time.Millisecond

	// jitter is the random variation of an interval, as a share of it. It prevents nodes
	// that started together from sending at the same moments.
	jitter = 0.2
)

// maxFarewells limits the peers that a stopping process tells itself. The others hear of it
// through these.
const maxFarewells = 64

// Gossip has the schedule of the rounds, and what was sent to each peer.
type Gossip struct {
	NextRound time.Duration // of the next regular round; core.Never: this node is in no cluster, or has not begun

	interval time.Duration
	topology *topology.Topology
	health   *health.Monitor
	roster   *roster.Roster
	disk     *diskage.Disk
	rng      *rand.Rand
	counters *telemetry.GossipCounters

	lastRound time.Duration // time of the latest round
	sentNews  uint64        // the value of news at the latest round
	stoppedAt time.Duration // when this process has announced its end; 0: not yet
	exchanges map[*roster.Peer]*exchange
}

// exchange has the latest messages to one peer.
type exchange struct {
	lastExtra     time.Duration // when the peer last got a request outside of the rounds
	requestedAt   time.Duration // when the peer got a request that it has not answered yet; 0: none
	knowsStop     bool          // the peer has answered a request since this process has announced its end
	sentLayouts   core.Stamp    // newest layouts that were sent to the peer
	sentDecisions uint64        // number of the newest decisions that were sent to the peer
}

// New returns a Gossip. Its rounds begin when Schedule is called.
func New(interval time.Duration, t *topology.Topology, h *health.Monitor, r *roster.Roster, d *diskage.Disk, rng *rand.Rand, counters *telemetry.GossipCounters) *Gossip {
	g := &Gossip{
		NextRound: core.Never, lastRound: -minRoundGap, exchanges: map[*roster.Peer]*exchange{},
		interval: interval, topology: t, health: h, roster: r, disk: d, rng: rng, counters: counters,
	}
	for _, p := range r.Peers {
		g.exchanges[p] = new(exchange) // as if the latest extra request were at the start
	}
	return g
}

func (g *Gossip) exchangeWith(p *roster.Peer) *exchange {
	x := g.exchanges[p]
	if x == nil {
		x = &exchange{lastExtra: -g.minExtraGap()}
		g.exchanges[p] = x
	}
	return x
}

// ForgetSent forgets which layouts and decisions were sent, because this node has entered another datacentre.
func (g *Gossip) ForgetSent() {
	for _, x := range g.exchanges {
		x.sentLayouts, x.sentDecisions = core.Stamp{}, 0
	}
}

// Interval returns the gossip interval with a random variation.
func (g *Gossip) Interval() time.Duration {
	return time.Duration(float64(g.interval) * (1 - jitter + 2*jitter*g.rng.Float64()))
}

// Schedule makes the next regular round due after one interval.
func (g *Gossip) Schedule(now core.Now) { g.NextRound = now.Mono + g.Interval() }

// Hasten makes the next regular round due at once.
func (g *Gossip) Hasten(now core.Now) { g.NextRound = now.Mono }

// news returns the sum of the revisions of all that peers must learn soon.
func (g *Gossip) news() uint64 {
	t := &g.topology.Revision
	return g.roster.Revision.News + t.Published + t.Decisions + t.OtherLayouts
}

// Next returns when Advance is due.
func (g *Gossip) Next() time.Duration {
	if g.news() != g.sentNews && len(g.roster.Peers) > 0 {
		return min(g.NextRound, g.lastRound+minRoundGap)
	}
	return g.NextRound
}

// Advance sends a round if one is due, and asks peers to confirm the disk. It reports whether
// the round was a regular one.
func (g *Gossip) Advance(now core.Now, out *core.Out) (regular bool) {
	if g.roster.Cluster == 0 {
		g.NextRound = core.Never
		return false
	}
	regular = now.Mono >= g.NextRound
	if now.Mono >= g.Next() {
		g.round(now, regular, out)
	}
	for _, p := range g.disk.ToAsk(now, g.rng, func(p *roster.Peer) bool { return g.exchangeWith(p).requestedAt == now.Mono }) {
		g.gossipWith(now, p, true, out)
	}
	if regular {
		g.Schedule(now)
		g.counters.Rounds++
	}
	if regular && len(g.exchanges) > len(g.roster.Peers) {
		maps.DeleteFunc(g.exchanges, func(p *roster.Peer, _ *exchange) bool { return p.Health.Status == core.NoStatus })
	}
	return regular
}

// DetectStall detects that this node itself has stalled, because its round is overdue.
func (g *Gossip) DetectStall(now core.Now) {
	if late := now.Mono - g.NextRound; g.roster.Cluster != 0 && g.NextRound != core.Never && g.health.Stalled(now, late) {
		g.NextRound = now.Mono
		g.roster.Stalled(late)
		g.counters.Stalls++
	}
}

// round gossips with a few random members. A regular round also includes a member
// that is suspected or dead, and the one that may stop until it has answered after its return.
func (g *Gossip) round(now core.Now, regular bool, out *core.Out) {
	g.roster.Self.Heartbeat++
	g.sentNews, g.lastRound = g.news(), now.Mono
	picked := g.pickPeers()
	if p := randomUnhealthy(g.roster.Peers, g.rng); p != nil && regular && !slices.Contains(picked, p) {
		picked = append(picked, p)
	}
	if p, ok := g.roster.Peer(g.topology.Decisions.Stop.Node); ok && regular {
		if p.Health.LastAnswer == 0 && p.Health.Status == core.Alive && !slices.Contains(picked, p) {
			picked = append(picked, p)
		}
	}
	if p := g.sentinelMaster(); p != nil && regular && !slices.Contains(picked, p) {
		picked = append(picked, p)
	}
	for _, p := range picked {
		g.gossipWith(now, p, !regular, out)
	}
}

// pickPeers returns a few random members that have not announced their end.
func (g *Gossip) pickPeers() []*roster.Peer {
	picked := make([]*roster.Peer, 0, len(g.roster.Peers))
	for _, p := range g.roster.Peers {
		if !p.Record.Stopped {
			picked = append(picked, p)
		}
	}
	for i := range min(Fanout, len(picked)) {
		j := i + g.rng.IntN(len(picked)-i)
		picked[i], picked[j] = picked[j], picked[i]
	}
	return picked[:min(Fanout, len(picked))]
}

// randomUnhealthy returns a random suspected or dead peer, or nil. Each regular round
// includes one, so that this node notices when the peer returns.
func randomUnhealthy(peers []*roster.Peer, rng *rand.Rand) *roster.Peer {
	var found *roster.Peer
	n := 0
	for _, p := range peers {
		if s := p.Health.Status; s == core.Suspected || s == core.Dead {
			if n++; rng.IntN(n) == 0 {
				found = p
			}
		}
	}
	return found
}

// minExtraGap is the minimum time between two extra messages to a peer with newer
// layouts. It is longer than an answer takes. Otherwise a node that cannot adopt these
// layouts would ask for them without end.
func (g *Gossip) minExtraGap() time.Duration { return max(minRoundGap, g.interval/4) }

// SendExtra sends a request outside of the rounds, for example to a peer that has newer layouts.
func (g *Gossip) SendExtra(now core.Now, p *roster.Peer, out *core.Out) {
	if !g.roster.CanSend() || now.Mono-g.exchangeWith(p).lastExtra < g.minExtraGap() {
		return
	}
	g.exchangeWith(p).lastExtra = now.Mono
	g.gossipWith(now, p, true, out)
}

// gossipWith sends a gossip request to one member. An extra request, outside of the
// regular rounds, has a digest only if all buckets fit into it. A member whose program is too old
// gets none, so that it considers the others dead, and its clients get errors at once.
func (g *Gossip) gossipWith(now core.Now, p *roster.Peer, extra bool, out *core.Out) {
	if p.Health.Older {
		return
	}
	x, state := g.exchangeWith(p), g.State(g.roster.Digest(extra))
	if stamp := g.topology.Published.Stamp(); p.Stamp.Older(stamp) && x.sentLayouts != stamp {
		x.sentLayouts = stamp // if the message is lost, the peer asks for the layouts
		state.Layouts = g.topology.Published
	}
	if decided := g.topology.Decisions.Number; p.Decided < decided && x.sentDecisions != decided {
		x.sentDecisions = decided // likewise
		state.Decisions = g.topology.Decisions
	}
	x.requestedAt = now.Mono
	g.health.Asked(now, p.Health)
	g.Request(now, &p.Record, state, out)
}

// AskFormats asks the members from which this node has not heard since its start which formats they read.
func (g *Gossip) AskFormats(now core.Now, out *core.Out) {
	for _, p := range g.roster.Peers {
		if p.Health.Format == 0 && p.Health.Status != core.Dead {
			g.SendExtra(now, p, out)
		}
	}
}

// AskAll sends a request to each member for which wanted returns true.
func (g *Gossip) AskAll(now core.Now, wanted func(*roster.Peer) bool, out *core.Out) {
	for _, p := range g.roster.Peers {
		if wanted(p) {
			g.gossipWith(now, p, true, out)
		}
	}
}

// AskClocks asks the members that had another time than this node, because their clocks may have been repaired.
func (g *Gossip) AskClocks(now core.Now, out *core.Out) {
	for _, p := range g.roster.Peers {
		if p.Health.Status == core.Alive && p.Health.HasOtherClock(now) && g.exchangeWith(p).requestedAt != now.Mono {
			g.SendExtra(now, p, out)
		}
	}
}

// HandleAnswer handles a member's answer to a request, which shows that both directions of the
// connection work. If the digests differ, it sends the records that are newer here and requests
// those that are newer there.
func (g *Gossip) HandleAnswer(now core.Now, p *roster.Peer, e *core.Envelope, theirs *core.Digest, out *core.Out) {
	if x := g.exchangeWith(p); x.requestedAt > 0 {
		g.counters.Durations.Observe(now.Mono - x.requestedAt)
		x.knowsStop = x.knowsStop || g.stoppedAt != 0 && x.requestedAt >= g.stoppedAt
		x.requestedAt = 0
	}
	g.HandleResult(now, p, e, core.PeerReport{OK: 1})
	if toSend, toRequest := g.roster.HandleDigestAnswer(now, theirs); len(toSend)+len(toRequest) > 0 {
		state := g.OwnRecord(g.roster.Cluster)
		state.Members, state.Wants = g.roster.AppendRecords(state.Members, toSend), toRequest
		g.Request(now, &p.Record, state, out)
	}
}

// HandleResult tells package health that a request, which may be a probe, was answered or not sent.
func (g *Gossip) HandleResult(now core.Now, p *roster.Peer, e *core.Envelope, result core.PeerReport) {
	g.health.Report(now, p.Health, result)
	if e.Req == g.reqID(probeSlot(p)) {
		g.health.Probed(now, p.Health, result.OK > 0)
	}
}

// SendProbes sends the probes of half-open breakers that are due.
func (g *Gossip) SendProbes(now core.Now, out *core.Out) {
	for _, n := range g.health.AdvanceBreakers(now, g.MessageTimeout()) {
		p, _ := g.roster.Peer(n)
		g.sendRequest(now, core.Envelope{To: n, Addr: p.Record.Addr}, probeSlot(p), g.OwnRecord(g.roster.Cluster), out)
	}
}

// AnnounceStop tells the peers that this process stops. They count it as dead at once, so that
// no request waits for it.
func (g *Gossip) AnnounceStop(now core.Now, out *core.Out) {
	if g.stoppedAt == 0 && g.roster.CanSend() && g.roster.Cluster != 0 {
		g.stoppedAt = max(1, now.Mono)
		self := g.roster.Self
		self.Stopped = true
		g.roster.SetSelf(self)
		told := 0
		for _, p := range g.roster.Peers {
			if p.Health.Status != core.Dead && told < maxFarewells {
				g.gossipWith(now, p, true, out)
				told++
			}
		}
	}
}

// StopKnown reports whether all peers that are alive have answered since this process has
// announced its end. In a large cluster the first ones are enough.
func (g *Gossip) StopKnown() bool {
	if g.stoppedAt == 0 {
		return false
	}
	known, alive := 0, 0
	for _, p := range g.roster.Peers {
		if p.Health.Status != core.Alive {
			continue
		}
		alive++
		if g.exchangeWith(p).knowsStop {
			known++
		}
	}
	return known >= min(alive, maxFarewells)
}
