package membership

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/diskage"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/filling"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/guarding"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/health"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/joining"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/layouts"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/revision"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/upkeep"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/voting"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Machine is the membership state machine of one node. One event loop owns it.
type Machine struct {
	cfg      Config
	store    kvstore.Store
	rng      *rand.Rand               // shared by all parts
	counters telemetry.GossipCounters // likewise

	topology *topology.Topology
	health   *health.Monitor
	roster   *roster.Roster
	disk     *diskage.Disk
	gossip   *gossip.Gossip
	planner  *layouts.Planner
	voting   *voting.Voting
	guarding *guarding.Guarding
	filling  *filling.Filling
	upkeep   *upkeep.Upkeep
	joiner   *joining.Joiner

	firstStamp core.Stamp // of the layouts that the disk had at the start
	drain      drain
	admission  admission
	releases   releaseCheck
	rollCalls  []*rollCall

	started bool
	now     time.Duration // time of the latest step
	written written
	batches batches

	viewInputs   revision.Seen            // of the latest View
	statuses     []telemetry.MemberStatus // the members as Status returns them
	statusInputs revision.Seen            // of statuses
}

// New returns a Machine with the state that the store has from earlier starts. It returns
// an error if a record is damaged or the Config is invalid.
func New(cfg Config, store kvstore.Store) (*Machine, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s, err := stored.Load(store)
	if err != nil {
		return nil, err
	}
	if err := checkMove(&cfg, s); err != nil {
		return nil, err
	}
	self := initialRecord(&cfg)
	self.Incarnation, self.HomeID, self.Renewed = s.Incarnation, s.HomeID, s.Guard.Renewed
	m := &Machine{cfg: cfg, store: store, rng: core.Stream(cfg.Seed, fmt.Sprintf("membership %s %x", cfg.Self, cfg.Start))}
	m.firstStamp = s.Layouts.Stamp()
	m.drain.durable = s.Decisions.Drain
	count := &m.counters
	count.Durations = histogram.New(cfg.Buckets)
	m.topology = topology.New(topology.Datacentre{ID: s.HomeID, Layouts: s.Layouts, Decisions: s.Decisions}, s.Datacentres, count)
	m.health = health.New(cfg.health(), m.topology.Agreed)
	m.roster = roster.New(s.Cluster, self, s.Members, m.topology, m.health, m.rng, count)
	m.disk = diskage.New(diskage.Config{GossipInterval: cfg.GossipInterval, ForceServe: cfg.ForceServe, HasSetAside: cfg.HasSetAside},
		s, m.roster, m.health, count)
	m.gossip = gossip.New(cfg.GossipInterval, m.topology, m.health, m.roster, m.disk, m.rng, count)
	m.planner = layouts.New(layouts.Config{Shards: cfg.Shards, R: cfg.R, W: cfg.W, LayoutDelay: cfg.LayoutDelay, LayoutAuto: cfg.LayoutAuto, Spare: cfg.Spare},
		s.Left, m.topology, m.health, m.roster, count)
	m.voting = voting.New(s.Votes, m.topology, m.roster, m.gossip, m.rng, count)
	m.guarding = guarding.New(s.Guard, m.topology, m.roster, m.disk)
	m.filling = filling.New(s.Fill, cfg.Kept, cfg.AntiEntropy, m.topology, m.roster)
	m.upkeep = upkeep.New(m.topology, m.health, m.roster, m.disk, m.planner, m.voting, m.guarding)
	m.joiner = joining.New(joining.Config{GossipInterval: cfg.GossipInterval, Seeds: cfg.Seeds, Expect: cfg.Expect, Spare: cfg.Spare, FixedAddr: cfg.FixedAddr},
		store, m.topology, m.health, m.roster, m.gossip, m.rng, count)
	m.written = written{indexed: s.Indexed.Begin(s.Incarnation), left: s.Left, fenced: cfg.Fenced}
	m.written.layouts.Update(m.topology.Revision.Layouts)
	m.written.decisions.Update(m.topology.Revision.Decisions)
	if storedDatacentre(s, cfg.Self) != cfg.Datacentre {
		m.written.members.Forget() // the next start must find the new name
	}
	return m, nil
}

// Begin starts the machine. Call it once. The node continues in the cluster that it
// knows, or forms one, or starts to ask its seeds.
func (m *Machine) Begin(now core.Now, out *core.Out) {
	if m.planner.HasLeft {
		out.Failed = core.ErrRemoved
		return
	}
	m.roster.Begin()
	if m.needsFence() {
		m.beginReleaseCheck(now)
	} else {
		m.start(now, out)
	}
	m.finishStep(now, out)
}

// start starts the parts that change the disk or the cluster.
func (m *Machine) start(now core.Now, out *core.Out) {
	m.started = true
	m.health.Begin(now)
	m.disk.Begin(now)
	m.gossip.Schedule(now)
	if m.joiner.Begin(now) {
		m.formCluster([]core.Member{m.roster.Self}, out)
	}
}

// finishStep ends each step. Each part sees what the parts before it have changed. The writes
// come before the messages, so that a change of the identity holds these back.
func (m *Machine) finishStep(now core.Now, out *core.Out) {
	if m.releases.isOpen() {
		m.advanceReleaseCheck(now, out)
	}
	if !m.started {
		return
	}
	m.now = now.Mono
	m.health.Advance(now, out)
	m.guarding.Advance(m.planner.Reports)
	m.filling.Advance(now, m.planner.Reports)
	m.planner.UpdateSelf(m.guarding.Newest.Guard.Has(m.cfg.Self))
	m.announceHints()
	m.changeHome(now)
	m.planner.AdvancePhase()
	m.advanceFounding(now, out)
	m.announceDatabase0()
	m.planner.Plan(now, m.disk.Confirmed)
	m.advanceRollCalls(now, out)
	if m.roster.CanSend() {
		m.recoverInMemory(now, out)
		m.upkeep.Advance(now)
		m.voting.Advance(now, &m.upkeep.Wanted, out)
	}
	m.advanceAdmission()
	m.advanceSources(now)
	m.joiner.FinishJoins(now, out)
	m.joiner.GiveUpOnOlderSeeds(now, out)
	m.disk.Advance(now, m.guarding.Newest.Guard != nil)
	m.persist(now, out)
	if m.roster.CanSend() {
		m.joiner.AskSeeds(now, out)
		if m.gossip.Advance(now, out) {
			m.afterRound(now, out)
		}
	}
	if m.roster.CanSend() { // false if afterRound has raised the incarnation
		m.gossip.SendProbes(now, out)
	}
}

// afterRound does the periodic work that follows each regular round of gossip.
func (m *Machine) afterRound(now core.Now, out *core.Out) {
	m.joiner.AfterRound(now, out)
	if m.roster.CheckDuplicate(now) {
		m.disk.DuplicateEnded(now)
	}
	m.health.JudgeClock(now)
	if m.health.Clock.State == core.ClockWrong {
		m.gossip.AskClocks(now, out)
	}
	m.health.RefreshLatencies(now)
	if m.topology.Agreed() < m.health.OwnFormat() {
		m.gossip.AskFormats(now, out)
	}
	m.upkeep.WatchTrial(now)
	m.persistIdentity(out)
}

// Next returns when to call Tick. ok is false if nothing is due at any time.
func (m *Machine) Next() (mono time.Duration, ok bool) {
	if m.releases.isOpen() {
		return m.releases.askAt, m.roster.CanSend()
	}
	if !m.started {
		return 0, false
	}
	next := min(m.health.StatusDue, m.disk.Next(), m.joiner.Next(), m.nextRollCall())
	if m.roster.CanSend() {
		next = min(next, m.health.BreakersDue, m.gossip.Next(), m.planner.PlanAt, m.voting.Next(&m.upkeep.Wanted), m.upkeep.Next())
	}
	return next, next != core.Never
}

// Tick does everything that is due at this time.
func (m *Machine) Tick(now core.Now, out *core.Out) {
	m.gossip.DetectStall(now)
	m.finishStep(now, out)
}

// Report takes the shards' reports about peers: latencies, results of requests, and
// stamps that are newer than this node's.
func (m *Machine) Report(now core.Now, reports []core.PeerReport, out *core.Out) {
	m.gossip.DetectStall(now)
	for _, r := range reports {
		p, found := m.roster.Peer(r.Peer)
		if !found {
			continue
		}
		m.health.Report(now, p.Health, r)
		m.disk.NoteVoted(r.Peer, r.Voted)
		if m.topology.StampOf(p.Record.HomeID).Older(r.Ahead) || r.GuardAhead {
			m.gossip.SendExtra(now, p, out)
		}
	}
	m.finishStep(now, out)
}

// Shard takes a shard's report about the layout that it uses and the partitions that it
// has copied.
func (m *Machine) Shard(now core.Now, r core.ShardReport, out *core.Out) {
	m.gossip.DetectStall(now)
	if r.Shard >= 0 && r.Shard < len(m.planner.Reports) {
		m.planner.SetReport(r)
		if r.Guarded.Needs != 0 {
			m.upkeep.RequestWaits()
		}
	}
	m.finishStep(now, out)
}

// SetKept takes the result of a comparison of the kept records with the store.
func (m *Machine) SetKept(now core.Now, k core.Kept, out *core.Out) {
	m.gossip.DetectStall(now)
	m.filling.SetKept(k)
	m.finishStep(now, out)
}

// NoteLostHints tells the other members that this node's disk has lost hints, so that they compare their partitions.
func (m *Machine) NoteLostHints(now core.Now, out *core.Out) {
	m.gossip.DetectStall(now)
	m.filling.NoteLostHints(max(1, m.rng.Uint64()))
	m.finishStep(now, out)
}

// SendFailed tells the machine that a message was certainly not sent. The next round
// sends a new one.
func (m *Machine) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	m.gossip.DetectStall(now)
	if p, ok := m.roster.Peer(e.To); ok {
		m.gossip.HandleResult(now, p, e, core.PeerReport{Failed: 1})
	}
	m.finishStep(now, out)
}

// ConnectFailed tells the machine that addr accepts no connection. That changes only its Status.
func (m *Machine) ConnectFailed(addr string) { m.health.ConnectFailed(addr) }

// Join makes this node a member of its seeds' cluster. The reply comes when the node has
// stored the cluster, members and layouts durably, or has failed to join.
func (m *Machine) Join(now core.Now, q *clientop.Request, out *core.Out) {
	m.gossip.DetectStall(now)
	m.joiner.Join(now, q, out)
	m.finishStep(now, out)
}

// AnnounceStop tells the peers that this process stops.
func (m *Machine) AnnounceStop(now core.Now, out *core.Out) {
	m.gossip.DetectStall(now)
	m.gossip.AnnounceStop(now, out)
	m.disk.WriteVotedSoon()
	m.finishStep(now, out)
}

// AnnounceDisk tells the peers whether this node's disk hangs. While it does, they count the node as dead.
func (m *Machine) AnnounceDisk(now core.Now, hangs bool, out *core.Out) {
	m.gossip.DetectStall(now)
	self := m.roster.Self
	self.DiskHangs = hangs
	m.roster.SetSelf(self)
	m.finishStep(now, out)
}

// AnnounceSpace tells the peers whether this node's disk is full, if that has changed.
func (m *Machine) AnnounceSpace(now core.Now, full bool, out *core.Out) {
	if m.roster.Self.DiskFull == full {
		return
	}
	m.gossip.DetectStall(now)
	self := m.roster.Self
	self.DiskFull = full
	m.roster.SetSelf(self)
	m.finishStep(now, out)
}

// OfferRedis tells the peers whether and where this node serves clients of Redis.
func (m *Machine) OfferRedis(now core.Now, offer core.RedisOffer, out *core.Out) {
	m.gossip.DetectStall(now)
	self := m.roster.Self
	self.Redis = offer
	m.roster.SetSelf(self)
	m.finishStep(now, out)
}

// Count adds this machine's counters to the given ones.
func (m *Machine) Count(to *telemetry.Counters) {
	own := telemetry.Counters{Gossip: m.counters}
	own.Limits[telemetry.LimitMembers] = m.roster.Full
	to.Add(&own)
}
