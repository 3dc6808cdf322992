package membership

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/breaker"
	"github.com/dynamo-kv/dynamo/internal/bug"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/decision"
	"github.com/dynamo-kv/dynamo/internal/histogram"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/latency"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// Machine is the membership state machine of one node. One event loop owns it. The
// package documentation describes the protocols.
type Machine struct {
	cfg           Config
	store         core.Store
	rng           *rand.Rand
	counters      Counters
	exchangeTimes histogram.Histogram // time from a gossip request to its answer

	started   bool
	lastFlush uint64 // number of the latest flush

	// The state after the latest step. It may be newer than the state on the disk: dirty
	// and the flush numbers below tell which parts are not yet durable.
	cluster uint64 // 0: this node is in no cluster
	self    core.Member
	layouts core.LayoutState
	sites   []site   // the other sites, sorted by name
	unheard []string // sites that existed when this node joined, and whose layouts it does not know yet
	peers   []*peer  // sorted by ID, without this node
	reports []core.ShardReport

	dirty         records // records to write at the end of this step
	indexed       indexed
	identityFlush uint64 // flush that contains the newest cluster and incarnation; 0: they are durable
	layoutsFlush  uint64 // flush that contains the newest layouts; 0: they are durable

	// The durable cluster and layouts. Only these go to the shards and to peers.
	publishedCluster uint64
	publishedSite    string // the site of the published layouts
	published        core.LayoutState
	viewDirty        bool // the latest View is out of date

	// Planning of layouts.
	maxNumber      uint64        // highest layout number that is known in this cluster
	wanted         []ring.Member // members of the next layout, sorted by ID
	wantedStale    bool          // the members have changed since wanted was computed
	wantedSince    time.Duration // time of the latest change of wanted or of the layouts
	planAt         time.Duration // when to plan a layout; core.Never: not needed
	comparedLayout *ring.Layout  // the layout that comparedEqual is about; nil: none
	comparedEqual  bool          // comparedLayout has the wanted members
	phaseCheckDue  bool          // a record has changed that may end the current phase

	// Decisions about the cluster.
	decisions decisions
	upkeepDue bool // something has changed that may need a decision
	// trialSince is when this node has last learned which format a new process of a member reads, or the time of its
	// own start.
	trialSince time.Duration
	// hasLeft says that this node has left the cluster: it is leaving, and has delivered all its
	// data. The disk knows it too, so that the node joins again as an empty one when it is started
	// again.
	hasLeft bool
	// expelledBy is a member that has removed this node by force, with others. It counts as dead.
	expelledBy id.Node
	stoppedAt  time.Duration // when this process has announced its end; 0: not yet

	// Gossip.
	nextRound  time.Duration
	rounds     uint64
	byHash     []hashedMember // all members, sorted by the hashes of their IDs
	nextBucket uint32         // first bucket of the next digest
	updates    []*peer        // peers whose records are sent with each message, a few times each
	changed    bool           // something changed that peers must learn soon
	lastRound  time.Duration  // time of the latest round

	// Failure detection.
	detector            detector
	statusDue           time.Duration // when the status of a peer may change
	now                 time.Duration // time of the latest step
	lastAnswer          time.Duration // when a member last answered; initially the time of the start
	latency             latency.Config
	breakersDue         time.Duration       // when a breaker may change its state
	ignoreFailuresUntil time.Duration       // failed requests do not count before this time, because this node has stalled
	statusChanges       []core.StatusChange // status changes of peers in this step
	reached             []string            // addresses of peers that have returned in this step
	older               []id.Node           // peers that were found in this step to run too old a program
	redial              []string            // addresses that led to the wrong node in this step

	// The members as Status returns them, valid while statusesStale is false.
	statuses      []core.MemberStatus
	statusesStale bool

	// disk is what this node knows about the age of its disk.
	disk disk

	clocks clocks // what this node knows about its own wall clock

	// Joining.
	seeds           []seed
	joins           []join
	nextSeedRequest time.Duration // when to ask the seeds again
	leaving         bool          // this node tries to leave its cluster, whose only member it is
	notJoined       string        // see core.ClusterStatus.NotJoined
	lastJoiner      id.Node       // the node that last got this cluster's layouts to join it
	lastJoinerUntil time.Duration // until when lastJoiner may still appear as a member
	founding        founding

	// duplicate is the record of another live process with this node's ID, or nil.
	// duplicateSeen is when it last showed a sign of life. refuted names the process
	// whose record this node has refuted last.
	duplicate     *core.Member
	duplicateSeen time.Duration
	refuted       refutedProcess
}

// records tells which records in the store are out of date.
type records struct{ identity, members, layouts, stamps, decisions, votes, left, sites bool }

// Counters count dropped input and other events, for metrics and tests. They never fall.
type Counters struct {
	Foreign uint64 // messages from other clusters
	Invalid uint64 // messages or records that no valid node sends
	Expired uint64 // messages that arrived after their deadline
	Taken   uint64 // records of an instance whose ID a live instance already uses
	Full    uint64 // records dropped because the cluster has id.MaxMembers members
	Plans   uint64 // layouts that this node has planned
	Failed  uint64 // failed attempts to plan a layout
	Stalls  uint64 // times that this node itself has stalled
}

// New returns a Machine with the state that the store has from earlier starts. It returns
// an error if a record is damaged or the Config is invalid.
func New(cfg Config, store core.Store) (*Machine, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	m := &Machine{
		cfg:           cfg,
		store:         store,
		rng:           core.Stream(cfg.Seed, fmt.Sprintf("membership %s %x", cfg.Self, cfg.Start)),
		self:          initialRecord(&cfg),
		reports:       make([]core.ShardReport, cfg.Shards),
		planAt:        core.Never,
		lastRound:     -minRoundGap,
		detector:      newDetector(&cfg),
		exchangeTimes: histogram.New(cfg.Buckets),
		statusDue:     core.Never,
		breakersDue:   core.Never,
		latency:       cfg.latency(),
		founding:      founding{turnSince: core.Never},
	}
	for _, addr := range cfg.Seeds {
		m.addSeed(addr)
	}
	m.sortByHash()
	if err := m.load(); err != nil {
		return nil, err
	}
	return m, nil
}

// load reads the state of earlier starts from the store.
func (m *Machine) load() error {
	own, found, err := readRecord(m.store, identityRecord, decodeIdentity)
	if err != nil {
		return err
	}
	if m.indexed, _, err = readRecord(m.store, indexedRecord, decodeIndexed); err != nil {
		return err
	}
	if !found || own.cluster == 0 {
		m.self.Incarnation = own.incarnation
		return m.checkNoData()
	}
	members, found, err := readRecord(m.store, membersRecord, decodeMembers)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("%w: the store has the record %q but not %q", ErrDamaged, identityRecord, membersRecord)
	}
	layouts, found, err := readRecord(m.store, layoutsRecord, decodeLayouts)
	if err != nil {
		return err
	}
	if !found {
		return fmt.Errorf("%w: the store has the record %q but not %q", ErrDamaged, identityRecord, layoutsRecord)
	}
	m.cluster, m.publishedCluster = own.cluster, own.cluster
	m.self.Incarnation = own.incarnation
	for _, rec := range members {
		if rec.ID != m.cfg.Self {
			p := &peer{rec: rec, health: newHealth(0), breaker: breaker.New(m.cfg.Breaker)}
			m.peers = append(m.peers, p)
		}
	}
	if err := m.loadStamps(); err != nil {
		return err
	}
	if err := m.loadDecisions(); err != nil {
		return err
	}
	if err := m.loadSites(); err != nil {
		return err
	}
	m.layouts, m.published, m.publishedSite = layouts, layouts, m.self.Site
	m.sortByHash()
	m.viewDirty, m.wantedStale, m.upkeepDue = true, true, true
	m.noteLayoutNumber(layouts.Stamp())
	return nil
}

// checkNoData returns an error if the store has keys. A node without a cluster cannot
// have any, because it stores keys only after its layout is durable.
func (m *Machine) checkNoData() error {
	found, err := m.hasData()
	if err != nil {
		return err
	}
	if found {
		return fmt.Errorf("%w: the store has keys but no record of their cluster", ErrDamaged)
	}
	return nil
}

func (m *Machine) hasData() (found bool, err error) {
	from, to := core.AllData()
	_, err = m.store.Scan(from, to, core.Limit{Keys: 1, Bytes: 1}, func(_, _ []byte) bool {
		found = true
		return false
	})
	if err != nil {
		return false, fmt.Errorf("look for keys in the store: %w", err)
	}
	return found, nil
}

// Begin starts the machine. Call it once. The node continues in the cluster that it
// knows, or forms one, or starts to ask its seeds.
func (m *Machine) Begin(now core.Now, out *core.Out) {
	if m.hasLeft {
		out.Failed = core.ErrRemoved
		return
	}
	m.started = true
	m.indexed = m.indexed.begin(m.self.Incarnation)
	m.self.Incarnation++
	m.self.Heartbeat, m.self.Changed = 1, 1
	m.dirty.identity, m.statusesStale = true, true
	for _, p := range m.peers {
		p.lastHeard = now.Mono
		p.health.lastSeen, p.health.gapStart = now.Mono, now.Mono
	}
	m.checkDiskAge(now)
	m.statusDue, m.lastAnswer = now.Mono, now.Mono
	m.wantedSince, m.trialSince = now.Mono, now.Mono
	m.nextRound = now.Mono + m.withJitter(m.cfg.GossipInterval)
	m.nextSeedRequest = now.Mono
	m.changed = true
	m.judgeClock(now)
	if m.cluster == 0 && !m.hasOtherSeeds() && m.cfg.Expect == 0 {
		m.formCluster([]core.Member{m.self}, out)
	}
	m.finishStep(now, out)
}

// formCluster creates a cluster with these members. If this node is not the only one, the
// cluster is complete when the others have joined.
func (m *Machine) formCluster(first []core.Member, out *core.Out) {
	members := make([]ring.Member, len(first))
	for i, rec := range first {
		members[i] = ringMember(rec)
	}
	layout, err := ring.Form(m.cfg.Partitions, m.cfg.N, members)
	if err != nil {
		out.Failed = fmt.Errorf("form a cluster: %w", err)
		return
	}
	for m.cluster == 0 {
		m.cluster = m.rng.Uint64()
	}
	m.dirty.identity, m.dirty.members, m.dirty.decisions = true, true, true
	m.setLayouts(core.LayoutState{Live: []*ring.Layout{layout}, Phase: core.PhaseDone})
	m.decisions.state = decision.State{Number: 1, Format: uint32(core.FormatNewest)}.WithVoters([]decision.Disk{m.ownDisk()})
	if len(members) == 1 || bug.On(bug.ServeForming) {
		m.decisions.state.Moved = layout.Name()
	}
}

// Durable tells the machine that this flush and all earlier ones are durable.
func (m *Machine) Durable(now core.Now, flush uint64, out *core.Out) {
	m.detectStall(now)
	if m.identityFlush != 0 && m.identityFlush <= flush {
		m.identityFlush = 0
		m.publishedCluster = m.cluster
	}
	if m.disk.flush != 0 && m.disk.flush <= flush {
		m.stampDurable()
	}
	if m.layoutsFlush != 0 && m.layoutsFlush <= flush {
		m.layoutsFlush = 0
		m.published, m.publishedSite = m.layouts, m.self.Site
		m.viewDirty, m.phaseCheckDue, m.upkeepDue, m.changed = true, true, true, true
		m.wantedSince = now.Mono
	}
	m.ownVoteDurable(now, flush, out)
	m.finishStep(now, out)
}

// Tick does everything that is due at this time.
func (m *Machine) Tick(now core.Now, out *core.Out) {
	m.detectStall(now)
	m.finishStep(now, out)
}

// Next returns when to call Tick. ok is false if nothing is due at any time.
func (m *Machine) Next() (mono time.Duration, ok bool) {
	if !m.started {
		return 0, false
	}
	next := m.statusDue
	for _, j := range m.joins {
		next = min(next, j.deadline)
	}
	if m.canStamp() {
		next = min(next, m.nextStamp())
	}
	if !m.disk.serving && m.duplicate == nil {
		next = min(next, m.disk.serveAt)
	}
	if m.canSend() {
		next = min(next, m.nextDecision())
		if !m.disk.confirmed {
			next = min(next, m.disk.askAt)
		}
		next = min(next, m.nextRound, m.planAt, m.breakersDue)
		if m.changed && len(m.peers) > 0 {
			next = min(next, m.lastRound+minRoundGap)
		}
		if m.needsSeeds() {
			next = min(next, m.nextSeedRequest)
		}
	}
	return next, next != core.Never
}

// Flush ends a step of the event loop and returns its number. Each call returns the next
// number.
func (m *Machine) Flush() uint64 {
	m.lastFlush++
	return m.lastFlush
}

// Report takes the shards' reports about peers: latencies, results of requests, and
// stamps that are newer than this node's.
func (m *Machine) Report(now core.Now, reports []core.PeerReport, out *core.Out) {
	m.detectStall(now)
	for _, r := range reports {
		i, found := m.findPeer(r.Peer)
		if !found {
			continue
		}
		p := m.peers[i]
		m.recordReport(now, p, r)
		if m.stampOf(p).Older(r.Ahead) {
			m.gossipNow(now, p, out)
		}
	}
	m.finishStep(now, out)
}

// Shard takes a shard's report about the layout that it uses and the partitions that it
// has copied.
func (m *Machine) Shard(now core.Now, r core.ShardReport, out *core.Out) {
	m.detectStall(now)
	if r.Shard >= 0 && r.Shard < len(m.reports) {
		m.reports[r.Shard] = r
		if r.NeedsFormat > m.agreed() {
			m.upkeepDue = true
			m.askFormats(now, out)
		}
	}
	m.finishStep(now, out)
}

// finishStep ends each step. It updates everything that depends on the changed state,
// writes changed records, and sends the messages that are due.
func (m *Machine) finishStep(now core.Now, out *core.Out) {
	if !m.started {
		return
	}
	m.now = now.Mono
	m.updateStatuses(now)
	out.Statuses = append(out.Statuses, m.statusChanges...)
	m.statusChanges = m.statusChanges[:0]
	out.Reached = append(out.Reached, m.reached...)
	m.reached = m.reached[:0]
	out.Older = append(out.Older, m.older...)
	m.older = m.older[:0]
	out.Redial = append(out.Redial, m.redial...)
	m.redial = m.redial[:0]
	m.updateSelf()
	m.changeSite(now)
	m.advancePhase()
	m.advanceFounding(now, out)
	m.advanceDecisions(now, out)
	m.planLayout(now)
	m.finishJoins(now, out)
	m.serveUnconfirmed(now)
	m.stampDisk(now)
	m.persist(out)
	m.sendDue(now, out)
	m.advanceBreakers(now, out)
}

// persist adds the changed records to the current flush.
func (m *Machine) persist(out *core.Out) {
	write := func(record string, value []byte) {
		out.Writes = append(out.Writes, core.Write{Key: core.ControlKey(record), Value: value})
	}
	if m.dirty.identity {
		m.identityFlush = m.lastFlush + 1
		write(identityRecord, encodeIdentity(identity{m.cluster, m.self.Incarnation}))
		m.indexed.latest = m.self.Incarnation
		write(indexedRecord, encodeIndexed(m.indexed))
	}
	if m.dirty.stamps {
		m.writeStamps(out)
	}
	if m.dirty.members && m.cluster != 0 {
		write(membersRecord, encodeMembers(m.allMembers()))
	}
	if m.dirty.layouts {
		m.layoutsFlush = m.lastFlush + 1
		write(layoutsRecord, encodeLayouts(m.layouts))
	}
	if m.dirty.sites || m.dirty.members && m.isDivided() {
		write(sitesRecord, m.encodeSites())
	}
	if m.dirty.decisions && m.cluster != 0 {
		write(decisionsRecord, m.decisions.state.AppendBinary(nil))
	}
	if m.dirty.left {
		out.Writes = append(out.Writes, core.Write{Key: core.ControlKey(leftRecord), Value: []byte{formatVersion}, Delete: !m.hasLeft})
	}
	if m.dirty.votes && m.cluster != 0 {
		write(votesRecord, m.decisions.votes.AppendBinary(nil))
	}
	m.dirty = records{}
}

// Restore writes all records again. The event loop calls it when the disk has lost some
// of them.
func (m *Machine) Restore(now core.Now, out *core.Out) {
	if m.cluster != 0 {
		m.dirty.identity, m.dirty.members, m.dirty.layouts, m.dirty.decisions = true, true, true, true
		m.dirty.votes, m.dirty.sites = m.decisions.votes.Number != 0, m.isDivided()
		m.disk.due = now.Mono
	}
	m.finishStep(now, out)
}

// canSend reports whether this node may send messages: its cluster and incarnation must
// be durable, and its site. Otherwise others could take the layouts of its old site for those of the new one.
func (m *Machine) canSend() bool {
	return m.started && m.identityFlush == 0 && !m.dirty.identity && m.publishedSite == m.self.Site
}

// isPublished reports whether the published layouts are those of this node's cluster and site.
func (m *Machine) isPublished() bool {
	return m.publishedCluster == m.cluster && m.publishedSite == m.self.Site
}

// markSelfChanged marks this node's own record as changed, so that peers get it soon.
func (m *Machine) markSelfChanged() {
	m.self.Heartbeat++
	m.self.Changed = m.self.Heartbeat
	m.changed, m.statusesStale = true, true
}

// refute raises this node's incarnation above the given one, which another process has
// used.
func (m *Machine) refute(incarnation uint64) {
	if tooFarAhead(incarnation, m.self.Incarnation) {
		return
	}
	m.self.Incarnation = incarnation + 1
	m.dirty.identity = true
	m.markSelfChanged()
}

// withJitter returns the duration with a random variation.
func (m *Machine) withJitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (1 - jitter + 2*jitter*m.rng.Float64()))
}

// silenceTimeout is how long an instance must be silent before another one may use its
// node ID.
func (m *Machine) silenceTimeout() time.Duration { return silenceIntervals * m.cfg.GossipInterval }

// Counters returns the current counters.
func (m *Machine) Counters() Counters { return m.counters }

// Count adds this machine's counters to the given ones.
func (m *Machine) Count(to *core.Counters) {
	c := &m.counters
	own := core.Counters{Gossip: core.GossipCounters{
		Rounds: m.rounds, Durations: m.exchangeTimes,
		Foreign: c.Foreign, Invalid: c.Invalid, Expired: c.Expired, Taken: c.Taken,
		Plans: c.Plans, Failed: c.Failed, Stalls: c.Stalls,
	}}
	own.Limits[core.LimitMembers] = c.Full
	to.Add(&own)
}
