package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The databases with limits. Locks and crowds stay in database 1, where the models allow no eviction.
const (
	registerCache = 2 // has every second key of a guardedRun
	redisCache    = 3
)

// eviction is an owner's attempt to evict one version of a key. The models take it for a conditional delete with an unknown outcome.
type eviction struct {
	version uint64
	began   time.Duration
}

// WithCaches gives two databases limits with space for a few values or none, if the plan has guarded keys. It returns the plan.
func (p *Plan) WithCaches() *Plan {
	if p.Guarded == nil {
		return p
	}
	rng := core.Stream(p.Seed, "sim/caches")
	p.Guarded.Keys = max(p.Guarded.Keys, 4)
	p.Guarded.CacheLimits[registerCache] = pick[uint64](rng, 1, 10, 20)
	p.Guarded.CacheLimits[redisCache] = pick[uint64](rng, 1, 30, 100)
	return p
}

func (p *Plan) hasCaches() bool { return p.Guarded != nil && p.Guarded.CacheLimits.Databases() != 0 }

// cacheLimitsOf returns the limits for one start of a node. Some starts have a higher limit or none, so that the limits of the owners
// differ, and nodes remove and build their indexes.
func (p *Plan) cacheLimitsOf(node *process) core.CacheLimits {
	rng := core.Stream(p.Seed, fmt.Sprintf("sim/caches/%d/%d", node.index, node.starts))
	limits := p.Guarded.CacheLimits
	for database := range limits.Databases().All() {
		limits[database] *= pick[uint64](rng, 1, 1, 1, 1, 100, 0)
	}
	return limits
}

// noteEviction notes the eviction for which a shard begins a round, and counts delayed writes.
func (g *guardedRun) noteEviction(e sent) {
	if m, ok := e.envelope.Msg.(*core.Proposed); ok && m.Delay > 0 {
		g.stats.Delayed++
	}
	m, ok := e.envelope.Msg.(*core.Prepare)
	if !ok || m.OnlyUse {
		return
	}
	name, version := string(m.Key.Data()), e.loop.shard.Evicting(m.Key)
	if version == 0 || slices.ContainsFunc(g.evictions[name], func(known eviction) bool { return known.version == version }) {
		return
	}
	if g.w.plan.Guarded.CacheLimits[m.Key.Database()] == 0 {
		g.w.fail("cache", "%v evicts %v, whose database has no limit", e.by.id, m.Key)
	}
	g.w.trace.printf(g.w.now, "%v evicts version %d of %v", e.by.id, version, m.Key)
	g.evictions[name] = append(g.evictions[name], eviction{version, g.w.now})
	g.stats.Evictions++
}

// firstEviction returns when the first matching eviction of a key began, or 0.
func (g *guardedRun) firstEviction(key kvstore.GuardedKey, matches func(eviction) bool) time.Duration {
	all := g.evictions[string(key.Data())]
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i].began
	}
	return 0
}

// checkCaches checks after the faults that each node keeps its limits, and that its sizes and its index match its records.
func (g *guardedRun) checkCaches() {
	w := g.w
	for end := w.now + guardedSettle; w.plan.hasCaches() && !w.aborted; w.runUntil(w.now + 5*time.Second) {
		var fault error
		for p := range w.members() {
			if fault == nil && p.up && p.view != nil && p.view.Guard != nil {
				fault = checkCachesOf(p)
			}
		}
		if fault == nil {
			return
		}
		if w.now > end {
			w.fail("cache", "%v, %v after all faults have ended", fault, w.now-w.healedAt)
			return
		}
	}
}

func checkCachesOf(p *process) error {
	records := p.disk.data.between(kvstore.GuardedRange(0, ^ring.Position(0)))
	values := uint64(0)
	for _, c := range p.ctl.control.Status().Caches {
		var stored core.CacheSize
		for _, r := range records {
			key := kvstore.GuardedKeyAt(r.key)
			_, accepted, v, _ := guarded.Inspect(r.value)
			switch {
			case key.Database() != c.Database || accepted == 0:
			case v.Exists():
				stored.Keys++
				stored.Bytes += uint64(len(key.Bytes()) + len(v.Data))
			default:
				stored.Tombstones++
			}
		}
		if stored != c.CacheSize || stored.Bytes > c.Limit {
			return fmt.Errorf("%v stores %+v, and reports %+v", p.id, stored, c)
		}
		values += stored.Keys
	}
	from, _ := kvstore.CacheEntryRange(0, 0, 0)
	to, _ := kvstore.CacheEntryRange(ring.Partition(p.view.Guard.Partitions()), 0, 0)
	if entries := len(p.disk.data.between(from, to)); uint64(entries) != values {
		return fmt.Errorf("%v has %d entries in its cache index for %d values", p.id, entries, values)
	}
	return nil
}
