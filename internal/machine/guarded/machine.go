package guarded

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/remoteclock"
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// needFor is for how long a shard asks for a guard after the latest request that needed it.
const needFor = 10 * time.Second

// Config configures a Machine.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	Seed          uint64
	PeerTimeout   time.Duration // for the first try of a question
	// CompareInterval is the shortest pause between two searches for missed writes; 0: there are none.
	CompareInterval time.Duration
	// JournalBytes and SmallTreeKeys are as in forest.Config.
	JournalBytes, SmallTreeKeys int
	// MaxRunning limits the requests of clients that run at a time, so that tests can make them wait. 0 means the default.
	MaxRunning int
	// Running counts the requests of all shards. It is optional.
	Running share.Requests
	// Served gets the traffic of the requests that end. It may be nil.
	Served *core.Served
	// CacheLimits says which databases are caches. Control decides when they are too large; see SetCacheTargets.
	CacheLimits core.CacheLimits
	// Reads is told when a request with an allowance ends.
	Reads clientop.ReadLimiter
	// RoundBytes limits the states above SmallBytes that the running rounds have. 0 means no limit, and clientop.SmallReadBytes.
	RoundBytes, SmallBytes int
}

// Space limits what a node stores. Package replica implements it.
type Space interface {
	// Fits reports whether a record of about so many bytes leaves the disk below the full threshold.
	Fits(key kvstore.GuardedKey, bytes int) bool
	// Reserve counts the space of such a record if it is allowed, and otherwise a refusal.
	Reserve(key kvstore.GuardedKey, bytes int, allowed bool)
	// HasSpace reports whether the disk is not full.
	HasSpace() bool
	// IsFull reports whether the node's state is core.SpaceFull. HasSpace can also be false until the next measurement.
	IsFull() bool
	// FitsReserve reports whether a full disk can still store so many bytes, and leave enough to its engine. They may be negative.
	FitsReserve(bytes int) bool
	// CanSpare is like FitsReserve, but also leaves enough for deletes.
	CanSpare(bytes int) bool
	// FitsErasure is like FitsReserve, for a new record that is erased next. It allows a little more.
	FitsErasure(bytes int) bool
	// CanRefill is like FitsReserve, for data that the node's earlier disk has had.
	CanRefill(bytes int) bool
	// MayRewrite reports whether a full disk can write a record of so many bytes again, for a promise or after one.
	MayRewrite(bytes int, promised bool) bool
	// KeepsHeadroom returns core.Space.KeepsHeadroom.
	KeepsHeadroom() bool
}

// Machine has the guarded keys of one shard.
type Machine struct {
	config Config
	view   *core.View
	space  Space
	pool   *admission.SlotPool
	rng    *rand.Rand

	tasks     map[core.ReqID]task
	timers    timers
	sender    peercall.Sender
	contacts  map[id.Node]*contact
	busyUntil time.Duration // Mono; see noteBusy

	sharedReads sharedReads

	clientRole
	proposerRole
	ownerRole
	caches

	requests [clientop.Ops][contract.Codes]uint64
	counters telemetry.GuardedCounters
	refused  uint64 // requests that the limiter has not let wait
	expired  uint64 // requests that have waited for too long
}

// New returns a Machine for the content of store. It does nothing until it has a view with a guard, or gets a request.
func New(c Config, store kvstore.Store, space Space, cache Cache, pool *admission.SlotPool) *Machine {
	c.Served = cmp.Or(c.Served, new(core.Served))
	c.SmallBytes = cmp.Or(c.SmallBytes, clientop.SmallReadBytes)
	m := &Machine{
		config: c, view: &core.View{Self: c.Self}, space: space, pool: pool, rng: core.Stream(c.Seed, "guarded/"+strconv.Itoa(c.Shard)),
		sender: peercall.Sender{Caller: peercall.WithoutRetries(), Machine: core.MachineGuarded, Shard: c.Shard, Start: c.Start},
		tasks:  map[core.ReqID]task{}, contacts: map[id.Node]*contact{},
		clientRole: newClientRole(c), proposerRole: newProposerRole(c), ownerRole: newOwnerRole(c, store, cache),
	}
	m.caches = newCaches(m)
	m.copier.m, m.sweeper.m, m.catchUp.m = m, m, m
	m.indexer.m, m.due.m, m.listeners.m = m, m, m
	m.trees = m.newForest(store)
	m.copier.onAnswer, m.catchUp.onAnswer = m.copier.settle, m.catchUp.settle
	m.catchUp.restart(core.Now{}, true)
	m.sweeper.restart(sweepPause)
	m.due.restart(duePause)
	return m
}

// SetView installs a new view.
func (m *Machine) SetView(now core.Now, v *core.View, out *core.Out) {
	before := m.view
	m.view = v
	m.sender.SetView(v)
	m.sharedReads.reset()
	if m.lostAcceptedUntil == 0 { // the previous process has ended before this first view
		m.lostAcceptedUntil = now.Mono + maxAcceptTime + maxAcceptTime/remoteclock.Drift
	}
	if v.Cluster != before.Cluster {
		m.needs = 0
	}
	if v.Votes != before.Votes {
		m.clock.saveAt = now.Mono
	}
	if isCutOff(v) && !isCutOff(before) {
		m.catchUp.restart(now, true)
	}
	m.updateContacts(before)
	m.cacheIndex.changed = true // the report says which partitions have a majority
	sameOwners := v.Guard.NameOrZero() == before.Guard.NameOrZero() && v.Acceptor == before.Acceptor
	if sameOwners {
		return
	}
	m.records.changedBy = now.Mono // other owners may have decided the keys so far
	m.planTrees()
	if m.damaged != 0 && v.MayVoteOnGuardedKeys() && v.Acceptor != m.damaged { // the lost records are void now
		for _, key := range m.records.damaged {
			m.records.put(key, nil, out)
		}
		m.repairIndexes(core.Damage{Keys: m.records.damaged}, out)
		m.records.damaged, m.damaged = nil, 0
	}
	clear(m.promises)
	m.endListening(now)
	m.pool.Release(now.Mono, &m.sweeper.slot)
	m.pool.Release(now.Mono, &m.due.slot)
	m.copier.restart(now, out)
	m.cacheIndexer.plan(now, out)
	m.catchUp.restart(now, false)
	m.endStep(now, out)
}

// Serve handles a peer's request.
func (m *Machine) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	m.clock.hear(e)
	switch q := e.Msg.(type) {
	case *core.Propose:
		m.proposeFor(now, e, q, out)
	case *core.Prepare:
		m.prepare(now, e, q, out)
	case *core.ReadMany:
		m.answerMany(now, e, q, out)
	case *core.Listen:
		m.addListener(now, e, q, out)
	case *core.Accept:
		m.accept(now, e, q, out)
	case *core.Erase:
		m.erase(now, e, q, out)
	case *core.Scan:
		m.queueScan(now, e, q, out)
	}
	m.endStep(now, out)
}

// Deliver handles a peer's answer.
func (m *Machine) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	m.clock.hear(e)
	if e.From != m.config.Self {
		m.contact(e.From).hear(now, e)
	}
	if a, ok := e.Msg.(*core.Prepared); ok && !a.Granted {
		m.notePromise(e.Partition, a.Promised)
	}
	if a, ok := e.Msg.(*core.Accepted); ok && !a.Granted {
		m.notePromise(e.Partition, a.Promised)
	}
	if a, ok := e.Msg.(*core.Postponed); ok {
		if t, ok := m.tasks[e.Req].(postponable); ok {
			t.postpone(now, e.From, a.Bytes, out)
		}
		return
	}
	if t := m.tasks[e.Req]; t != nil {
		t.deliver(now, e, out)
		m.endStep(now, out)
	}
}

// SendFailed handles a message that was not sent.
func (m *Machine) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if t := m.tasks[e.Req]; t != nil && !e.Reply {
		t.sendFailed(now, e, out)
		m.endStep(now, out)
	}
}

// Durable notes that batch n and all earlier ones are durable.
func (m *Machine) Durable(now core.Now, n uint64, out *core.Out) {
	m.clock.noteDurable(n)
	if m.records.pending() == 0 {
		return
	}
	m.records.durable(now, n)
	if m.copier.durable <= n {
		m.copier.durable = 0
	}
	m.answerScans(now, n, out)
}

// Damaged handles records that the disk has lost.
func (m *Machine) Damaged(now core.Now, d core.Damage, out *core.Out) {
	m.records.evict(0) // memory must not hide the damage, because scans read the disk
	for _, key := range d.Keys {
		if kvstore.IsGuardedKey(key) || kvstore.IsTenureKey(key) {
			m.records.cache.CacheRecord(string(key), nil)
			m.records.get(key, out) // it may have been written again
		}
	}
	m.repairIndexes(d, out)
	m.cacheIndexer.damaged(now, d, out)
	if d.More && m.view.Guard != nil && m.damaged == 0 {
		m.damaged = m.view.Acceptor
	}
	m.endStep(now, out)
}

// Tick does the work that is due.
func (m *Machine) Tick(now core.Now, out *core.Out) {
	m.limiter.RefuseLate(now.Mono, func(r *request, code contract.Code) { r.expire(code, out) })
	for t := m.nextTask(); t != nil && t.current().due <= now.Mono; t = m.nextTask() {
		t.current().due = core.Never
		t.wake(now, out)
	}
	m.admitRounds(now, out)
	m.indexer.tick(now, out)
	m.copier.tick(now, out)
	m.due.tick(now, out)
	m.sweeper.tick(now, out)
	m.catchUp.tick(now, out)
	m.tickClock(now, out)
	m.tickCaches(now, out)
	m.endStep(now, out)
}

// Next returns when Tick is due, or core.Never.
func (m *Machine) Next() time.Duration {
	at := min(m.copier.nextStep(), m.sweeper.nextStep(), m.catchUp.nextStep(), m.nextClockStep(), m.limiter.Due())
	at = min(at, m.indexer.nextStep(), m.due.nextStep(), m.nextCacheStep(), m.memory.Due())
	if t := m.nextTask(); t != nil {
		at = min(at, t.current().due)
	}
	return at
}

// endStep ends each step. Requests get the answers of rounds here, because they may add to these rounds. Waiting
// requests take the places of those that have ended.
func (m *Machine) endStep(now core.Now, out *core.Out) {
	for more := true; more; more = m.admitNext(now, out) {
		for i := 0; i < len(m.answers); i++ {
			if a := m.answers[i]; a.request.id != 0 {
				a.request.answered(now, m.config.Self, &a.Proposed, out)
			}
		}
		clear(m.answers)
		m.answers = m.answers[:0]
	}
	if len(m.records.damaged) > 0 && m.damaged == 0 {
		m.damaged = m.view.Acceptor
	}
}

// Serial returns the serial of the latest write of this shard's clients.
func (m *Machine) Serial() uint64 { return m.serial }

// ProposesForPeers reports whether a peer waits for the answer to a proposal.
func (m *Machine) ProposesForPeers() bool { return m.forPeers > 0 }

// EndBatch ends a drain.
func (m *Machine) EndBatch() {
	m.sharedReads.reset()
	m.records.batch++
	m.trees.EndBatch()
}

// Report returns what Control must know.
func (m *Machine) Report(now core.Now) core.GuardedReport {
	r := m.copier.report()
	r.Damaged, r.Lag = m.damaged, m.catchUp.report(now)
	if now.Mono < m.needsTill && m.needs > m.view.Guard.NameOrZero().Number {
		r.Needs = m.needs
	}
	return r
}

// Count adds the counters since the start.
func (m *Machine) Count(to *telemetry.Counters) {
	to.Add(&telemetry.Counters{Requests: m.requests, Guarded: m.counters, ExpiredRequests: m.expired})
	to.Limits[telemetry.LimitUnderWay] += m.refused
}

// Abandon answers all waiting clients, because the node stops. See WritesFinalAt.
func (m *Machine) Abandon(out *core.Out) {
	for _, r := range m.limiter.AllWaiting() {
		r.answer(contract.CodeStopped, nil, out)
	}
	for _, req := range slices.Sorted(maps.Keys(m.tasks)) {
		if t, ok := m.tasks[req].(interface{ abandon(*core.Out) }); ok {
			t.abandon(out)
		}
	}
}

// need asks for a guard with at least this number.
func (pr *proposerRole) need(now core.Now, number uint64) {
	pr.needs, pr.needsTill = max(pr.needs, number), now.Mono+needFor
}

// disk returns the disk with which this node votes. Its instance is 0 if it must not.
func (m *Machine) disk() decision.Disk {
	if m.view.Acceptor == m.damaged {
		return decision.Disk{Node: m.config.Self}
	}
	return decision.Disk{Node: m.config.Self, Instance: m.view.Acceptor}
}

// hasStableVote reports whether this node votes, and the owners are not changing.
func (m *Machine) hasStableVote() bool {
	return m.view.Guard != nil && !m.view.Guard.IsChanging() && m.disk().Instance != 0
}

// reach returns a node, and whether it is worth a message.
func (m *Machine) reach(n id.Node) (core.Peer, bool) {
	peer, ok := m.view.Peer(n)
	return peer, n == m.config.Self || ok && peer.Status != core.Dead && !m.isSilent(n)
}

// partitionOf returns the partition of a key, or 0 while this node has no guard.
func (m *Machine) partitionOf(key kvstore.GuardedKey) ring.Partition {
	if m.view.Guard == nil {
		return 0
	}
	return m.view.Guard.At(key.Position())
}

func (m *Machine) isMember(n id.Node) bool {
	_, ok := m.view.Peer(n)
	return ok || n == m.config.Self
}

// hasDisk reports whether a disk may still exist.
func (m *Machine) hasDisk(d decision.Disk) bool {
	peer, _ := m.view.Peer(d.Node)
	if d.Node == m.config.Self {
		peer.Acceptor = m.view.Acceptor
	}
	return m.isMember(d.Node) && d.Instance != 0 && (peer.Acceptor == 0 || peer.Acceptor == d.Instance)
}

// clockCode returns why this node must not act on expiries, or CodeOK.
func (m *Machine) clockCode(now core.Now) contract.Code {
	switch m.view.Clock.At(now) {
	case core.ClockWrong:
		return contract.CodeWrongClock
	case core.ClockUnknown:
		return contract.CodeNotReady
	case core.ClockRight:
	}
	return contract.CodeOK
}

func (m *Machine) hasRightClock(now core.Now) bool { return m.clockCode(now) == contract.CodeOK }

func (m *Machine) send(req core.ReqID, to id.Node, p ring.Partition, deadline time.Duration, message core.Message, out *core.Out) {
	m.sendFor(core.TrafficBackground, req, to, p, deadline, message, out)
}

// sendFor is send for a client's request.
func (m *Machine) sendFor(t core.Traffic, req core.ReqID, to id.Node, p ring.Partition, deadline time.Duration, message core.Message, out *core.Out) {
	e := m.sender.Envelope(to, p, req, deadline, message)
	e.Voted = m.numberFor(to, false)
	e.Traffic = t
	out.Sends = append(out.Sends, e)
}

// reply answers e when a batch is durable, or at once if that is 0.
func (m *Machine) reply(now core.Now, e *core.Envelope, message core.Message, batch uint64, out *core.Out) {
	if out.Failed == nil {
		m.announce(now, e, bytesIn(message), out)
		answer := m.view.Answer(e, now.Mono+id.MaxMessageAge, message)
		answer.Voted = m.numberFor(e.From, batch != 0)
		out.SendAfter(batch, &answer)
	}
}
