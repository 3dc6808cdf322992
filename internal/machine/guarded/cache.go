package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// maxDelayed limits the delayed replies of a shard. Further ones are sent at once.
	maxDelayed = maxRequests

	// keepMargin is far more than the clocks of two nodes drift apart during a request.
	keepMargin = 2 * time.Second
)

// caches is the part of a Machine that enforces the size limits of databases.
type caches struct {
	cacheIndex   cacheIndex
	cacheIndexer cacheIndexer
	evictors     []*evictor      // one for each limited database
	cacheState   core.CacheState // in the latest report
	delayed      int             // replies
}

func newCaches(m *Machine) caches {
	c := caches{cacheIndex: cacheIndex{m: m, limited: m.config.CacheLimits.Databases()}, cacheIndexer: cacheIndexer{m: m}}
	c.cacheState = core.CacheCounting // as Control assumes until the first report
	limited := slices.Collect(c.cacheIndex.limited.All())
	for _, database := range limited {
		c.evictors = append(c.evictors, &evictor{
			sampler: newSampler(m, database, len(limited)), running: map[string]*eviction{}, window: minEvictions,
		})
	}
	return c
}

// evictorOf returns the evictor of a database, or nil if it has no limit.
func (m *Machine) evictorOf(database kvstore.Database) *evictor {
	for _, e := range m.evictors {
		if e.database == database {
			return e
		}
	}
	return nil
}

// SetCacheTargets applies core.View.Caches.
func (m *Machine) SetCacheTargets(targets []core.CacheTarget) {
	sweptOften := m.sweepsOften()
	for _, e := range m.evictors {
		e.target = core.CacheTarget{}
	}
	for _, t := range targets {
		if e := m.evictorOf(t.Database); e != nil {
			e.target = t
		}
	}
	if m.sweepsOften() && !sweptOften {
		m.due.next = 0 // ends the long pause
	}
}

// HasCacheReport reports whether the caches have changed since the latest call of TakeCacheReport.
func (m *Machine) HasCacheReport() bool {
	return len(m.evictors) > 0 && (m.cacheIndex.changed || m.cacheState != m.currentCacheState())
}

// TakeCacheReport returns what Control must know about the caches, or nil if they have not changed.
func (m *Machine) TakeCacheReport() *core.CacheReport {
	if !m.HasCacheReport() {
		return nil
	}
	m.cacheIndex.changed = false
	m.cacheState = m.currentCacheState()
	r := &core.CacheReport{State: m.cacheState}
	for _, e := range m.evictors {
		r.Caches[e.database] = core.ShardCache{CacheUsage: m.cacheIndex.usage[e.database], Idle: e.idle}
	}
	for _, p := range m.cacheIndex.indexed {
		m.reportPartition(p, r)
	}
	return r
}

// reportPartition adds to a report what the shard can evict and erase in a partition.
func (m *Machine) reportPartition(p ring.Partition, r *core.CacheReport) {
	for _, e := range m.evictors {
		size, c := &m.cacheIndex.tallies[p].sizes[e.database], &r.Caches[e.database]
		if size.Tombstones > 0 && !r.KeepsTombstones {
			r.KeepsTombstones = !m.hasStableVote() || !m.reachesAllOwners(p)
		}
		if size.Bytes == 0 {
			continue
		}
		if m.isBehind(p) {
			c.Behind += size.Bytes
		}
		obstacle := m.obstacleIn(p)
		if obstacle == core.NoObstacle {
			c.Evictable += size.Bytes
		}
		c.Obstacle = max(c.Obstacle, obstacle)
	}
}

// obstacleIn returns why this node evicts nothing in a partition, or core.NoObstacle.
func (m *Machine) obstacleIn(p ring.Partition) core.CacheObstacle {
	switch {
	case !m.reachesMajority(p):
		return core.ObstacleNoMajority
	case m.isBehind(p):
		return core.ObstacleCatchingUp
	}
	return core.NoObstacle
}

func (m *Machine) currentCacheState() core.CacheState {
	switch {
	case m.view.ReadLayout() == nil:
		return core.CacheCounting
	case m.view.Guard == nil: // there are no guarded keys yet
		return core.CacheActive
	case m.isCatchingUp():
		return core.CacheCatchingUp
	case len(m.cacheIndexer.left) > 0:
		return core.CacheCounting
	}
	return core.CacheActive
}

// isCatchingUp reports whether this node has no vote, or has not repaired its keys since it was away.
func (m *Machine) isCatchingUp() bool {
	return m.disk().Instance == 0 || m.config.CompareInterval != 0 && m.catchUp.wasAway
}

// isBehind is isCatchingUp for one partition.
func (m *Machine) isBehind(p ring.Partition) bool {
	// An owner that has missed evictions overestimates the size, and would evict keys for which there is space.
	return m.disk().Instance == 0 || m.isCatchingUp() && !m.catchUp.caughtUp[p]
}

// keepFor returns for how long the owners must keep the outcome of a write.
func (m *Machine) keepFor(now core.Now, p *proposal) time.Duration {
	if m.evictorOf(p.Key.Database()) == nil {
		return keystate.KeepOutcomes
	}
	// A cache replaces its keys within seconds, and would consist of tombstones. No copy of the write begins after the deadline of its
	// request. The proposal's own deadline is not enough, because the request may ask other nodes after it.
	deadline := p.deadline
	if p.from != nil {
		deadline = p.from.Deadline
	} else if p.request != nil {
		deadline = p.request.keptUntil()
	}
	return min(max(deadline-now.Mono, core.MinCacheTombstoneAge)+keepMargin, keystate.KeepOutcomes)
}

// refusesCacheKey reports whether this node refuses a round that would add a record to a cache with too many tombstones.
func (m *Machine) refusesCacheKey(key kvstore.GuardedKey, own *keystate.Record) bool {
	e := m.evictorOf(key.Database())
	return e != nil && e.target.RefusesKeys && own.Promised == 0
}

// sweepsOften reports whether a cache has so many tombstones that they should be erased as soon as they are due.
func (m *Machine) sweepsOften() bool {
	return slices.ContainsFunc(m.evictors, func(e *evictor) bool { return e.target.SweepsOften })
}

// noteCacheRead records the read of a value.
func (m *Machine) noteCacheRead(now core.Now, key kvstore.GuardedKey, encodedState []byte) {
	if keystate.HeadOf(encodedState).Value.Version != 0 {
		m.noteCacheUse(now, key)
	}
}

func (m *Machine) noteCacheUse(now core.Now, key kvstore.GuardedKey) {
	if e := m.evictorOf(key.Database()); e != nil {
		e.noteUse(now, key)
	}
}

// noteCacheWrite follows the change of a record whose state was old.
func (m *Machine) noteCacheWrite(now core.Now, key kvstore.GuardedKey, old []byte, r *keystate.Record, out *core.Out) {
	m.cacheIndex.update(now, key, old, r, out)
	if e := m.evictorOf(key.Database()); e != nil {
		e.noteWrite(key)
	}
}

func (m *Machine) tickCaches(now core.Now, out *core.Out) {
	m.cacheIndexer.tick(now, out)
	for _, e := range m.evictors {
		e.tick(now, out)
	}
}

// nextCacheStep returns when tickCaches is due.
func (m *Machine) nextCacheStep() time.Duration {
	at := m.cacheIndexer.nextStep()
	for _, e := range m.evictors {
		at = min(at, e.nextStep())
	}
	return at
}

// delayFor returns by how much the client of a successful proposal should be slowed down.
func (m *Machine) delayFor(p *proposal) time.Duration {
	e := m.evictorOf(p.Key.Database())
	switch {
	case e == nil || p.Write == nil || p.code != contract.CodeOK:
		return 0
	case p.Step == nil && p.Write.Value.Exists():
		return e.target.Delay
	case p.Step.Is(clientop.CommitStep) && (p.Write.Value.Exists() || !p.Step.Writes):
		// A transaction is slowed down once, when nobody can abort it any more. Readers of its held keys wait meanwhile.
		return min(e.target.Delay, transactionPatience/2)
	}
	return 0
}

// delayedReply slows a writer down by holding back the reply to a write that has succeeded. If the write itself waited, it could time out,
// and it would take a place in the limiter that a request for another database needs.
type delayedReply struct {
	ticket
	m       *Machine
	request *clientop.Request
	result  clientop.Result
}

// finishAt answers a client at a Mono, or at once if that is 0.
func (m *Machine) finishAt(at time.Duration, q *clientop.Request, result clientop.Result, out *core.Out) {
	if at == 0 || m.delayed >= maxDelayed {
		m.finish(q, result, out)
		return
	}
	m.delayed++
	m.cacheIndex.usage[q.Guarded.Database].Delayed++
	m.cacheIndex.changed = true
	d := &delayedReply{m: m, request: q, result: result}
	m.start(d)
	m.wakeAt(&d.ticket, at)
}

func (d *delayedReply) wake(now core.Now, out *core.Out) {
	d.request.Timing.Charge(now.Mono, clientop.CauseQueue)
	d.abandon(out)
}

// abandon sends the reply at once.
func (d *delayedReply) abandon(out *core.Out) {
	d.m.delayed--
	d.m.end(&d.ticket)
	d.m.finish(d.request, d.result, out)
}

func (*delayedReply) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*delayedReply) sendFailed(core.Now, *core.Envelope, *core.Out) {}
