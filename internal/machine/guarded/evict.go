package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// A shard runs up to usualEvictions at a time for each cache, and urgentEvictions while writers are slowed down.
	usualEvictions  = 16
	urgentEvictions = 128
	// It starts with minEvictions, and returns to that number while rounds are slow.
	minEvictions = 1

	// maxEvictingBytes limits their values, because each owner sends the value with its promise.
	maxEvictingBytes = 2 << 20

	// evictPause is the pause after a sample that has found nothing to evict, or after a round that has failed. It doubles up to
	// maxEvictPause while all rounds fail.
	evictPause    = 50 * time.Millisecond
	maxEvictPause = 3 * time.Second

	// sampleInterval is how often a shard samples a cache that exceeds its limit, even if it need not evict.
	sampleInterval = time.Second
)

// evictor shrinks one cache of a shard to the size that Control has asked for. Each owner evicts from all its partitions, so no node
// must take over when another one fails, and the lowest limit among the owners applies.
type evictor struct {
	sampler
	slot admission.Slot
	next time.Duration // Mono, before which there is no step

	sampleGate, victimGate core.PrefetchGate
	resampleAt             time.Duration // Mono
	hasBegun               bool          // the latest sample has led to an eviction

	target core.CacheTarget // zero while Control asks for nothing

	running      map[string]*eviction // by store key
	runningBytes uint64
	window       int           // how many may run, judging by the duration of recent rounds
	failurePause time.Duration // after the latest round; 0 if that has succeeded
}

// eviction is the delete of one version of a key. A repeat finds another version or none, so it needs no serial, and leaves no outcome
// that would keep the record from being erased.
type eviction struct {
	version uint64
	removed bool // a round has removed the value from its next state
}

// excess returns by how many bytes the shard should shrink the cache.
func (e *evictor) excess() uint64 {
	if e.target.Bytes == nil {
		return 0
	}
	size := e.m.cacheIndex.usage[e.database].Bytes
	return size - min(size, e.target.Bytes[e.m.config.Shard])
}

// evictsUnindexed reports whether the shard evicts keys that are not in the cache index.
func (e *evictor) evictsUnindexed() bool {
	// The index needs space, and an operator may have set the limit to get space back. A full node allows its caches no bytes,
	// so it needs neither their sizes nor the order of their keys.
	return e.m.cacheIndexer.lacksSpace() && e.excess() == 0
}

// needsMore reports whether a further eviction should begin now.
func (e *evictor) needsMore() bool {
	if len(e.running) >= e.window || e.runningBytes >= maxEvictingBytes || e.m.view.Guard == nil || e.m.disk().Instance == 0 {
		return false
	}
	// The other owners see the same excess. If each of them evicted all of it, the cache would shrink too far.
	owners := uint64(len(e.m.view.Guard.Live[0].Owners(0)))
	return e.runningBytes*owners < e.excess() || e.evictsUnindexed()
}

// sampleAt returns when the next sample is due.
func (e *evictor) sampleAt() time.Duration {
	switch {
	case len(e.victims) == 0 && e.needsMore():
		return 0
	case e.target.Bytes == nil || e.m.view.Guard == nil:
		return core.Never
	}
	return e.resampleAt // Control finds the oldest keys by the samples of all shards
}

// dueAt returns when there is work, if nothing delays it.
func (e *evictor) dueAt() time.Duration {
	if e.needsMore() {
		return e.next
	}
	return max(e.next, e.sampleAt())
}

// nextStep returns when tick is due.
func (e *evictor) nextStep() time.Duration {
	at := max(e.dueAt(), e.sampleGate.RetryAt(), e.victimGate.RetryAt())
	if e.isBackground() {
		at = max(at, e.m.pool.RetryAt(&e.slot))
	}
	return at
}

// isBackground reports whether the limits of background work apply. While writers are slowed down, clients wait for the evictions.
func (e *evictor) isBackground() bool { return e.target.Delay == 0 }

// tick takes a sample if that is due, and begins evictions.
func (e *evictor) tick(now core.Now, out *core.Out) {
	m := e.m
	if now.Mono < max(e.dueAt(), e.sampleGate.RetryAt(), e.victimGate.RetryAt()) {
		return
	}
	needsSample := now.Mono >= e.sampleAt()
	prefetch, sample := e.prefetchSample, e.sample
	if e.evictsUnindexed() {
		prefetch, sample = e.prefetchUnindexed, e.sampleUnindexed
	}
	if needsSample && !e.sampleGate.Ready(out, prefetch) || e.isBackground() && !m.pool.MayStep(now.Mono, &e.slot) {
		return
	}
	cost := admission.ItemCost
	if needsSample {
		e.sampleGate.Reset()
		e.victimGate.Reset()
		cost += sample(now, out)
		e.resampleAt = now.Mono + sampleInterval
		e.hasBegun = false
	}
	for len(e.victims) > 0 && e.needsMore() && e.victimGate.Ready(out, e.prefetchVictims) {
		v := e.victims[0]
		e.victims = e.victims[1:]
		cost += e.begin(now, v, out)
	}
	if len(e.victims) == 0 && !e.hasBegun {
		e.next = now.Mono + evictPause
	}
	if e.isBackground() {
		m.pool.Charge(now.Mono, &e.slot, cost)
		m.pool.Release(now.Mono, &e.slot)
	}
}

// begin starts the round that evicts a victim, unless the key was used since the sample. It returns the cost of the round, or 0.
func (e *evictor) begin(now core.Now, v victim, out *core.Out) (cost int) {
	m, name := e.m, string(v.key.Data())
	invariant.Require(v.key.Database() == e.database && e.database >= core.FirstCacheDatabase, "only keys of a limited database are evicted")
	own, votes := m.load(v.key, out)
	if !votes {
		return 0
	}
	size := sizeOf(v.key, own.State)
	if size.Keys == 0 { // usually another owner was faster; but an entry without a value must not be sampled for ever
		putCacheIndex(kvstore.CacheEntryKey(m.partitionOf(v.key), v.key), nil, out)
		return 0
	}
	if e.isUsedSinceSample(v) {
		return 0
	}
	if v.idle(m.clockAt(now).Run) < e.target.MinIdle {
		// This shard has run out of cold keys, for example because one large value is hot. Its next sample tells Control.
		return 0
	}
	if keystate.HoldIn(own.State) != nil {
		// The round would change nothing, and would compete with those that end the hold.
		e.noteUse(now, v.key)
		return 0
	}
	ev := &eviction{version: keystate.HeadOf(own.State).Value.Version}
	p := &proposal{Propose: &core.Propose{Key: v.key}, deadline: now.Mono + peercall.AnswerTime, evicts: ev}
	p.done = func(now core.Now, _ *clientop.GuardedValue) {
		delete(e.running, name)
		e.runningBytes -= size.Bytes
		e.ended(now, p)
	}
	e.hasBegun = true
	e.running[name] = ev
	e.runningBytes += size.Bytes
	m.propose(now, p, out)
	return admission.MessageCost + int(size.Bytes)
}

// ended handles the result of an eviction.
func (e *evictor) ended(now core.Now, p *proposal) {
	e.adjustWindow(now, p)
	if p.evicts.removed && isResult(p.code) {
		e.m.cacheIndex.usage[e.database].Evictions++
		e.m.cacheIndex.changed = true
		e.failurePause = 0
		return
	}
	// The key may be held, or this disk may be too full for its newer value. It must not be the victim of each further sample.
	e.noteUse(now, p.Key)
	if p.code != contract.CodeNotFound {
		e.pauseAfterFailure(now)
	}
}

// pauseAfterFailure delays the next eviction.
func (e *evictor) pauseAfterFailure(now core.Now) {
	pause := evictPause
	if len(e.running) == 0 {
		// If no other key can be evicted, each sample has the same victim. Its rounds would never end, and delay its clients.
		// Rounds that fail together count once, because a moment of overload must not stop eviction for seconds.
		e.failurePause = min(max(evictPause, 2*e.failurePause), maxEvictPause)
		pause = e.failurePause
	}
	e.next = now.Mono + pause
}

// adjustWindow allows one more eviction after a fast round, and half as many after a slow or failed one.
func (e *evictor) adjustWindow(now core.Now, p *proposal) {
	m := e.m
	slowAbove := m.config.PeerTimeout + tripsPerRequest*m.longestTrip(m.partitionOf(p.Key))
	switch {
	case !isResult(p.code) || now.Mono-p.arrived > slowAbove:
		// The owners are overloaded. With as many rounds as before, all would time out and be repeated, and so would those of clients.
		e.window = max(e.window/2, minEvictions)
	case e.isBackground():
		e.window = min(e.window+1, usualEvictions)
	default:
		e.window = min(e.window+1, urgentEvictions)
	}
}

// Evicting returns the version of a key that this shard is trying to evict, or 0. The simulator judges it as a conditional delete.
func (m *Machine) Evicting(key kvstore.GuardedKey) uint64 {
	if e := m.evictorOf(key.Database()); e != nil && e.running[string(key.Data())] != nil {
		return e.running[string(key.Data())].version
	}
	return 0
}
