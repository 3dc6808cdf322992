package node

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/membership"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Control has the state that a node has only once: the members, the layouts, the background slots and
// the free disk space. It sends them to the shards as views. Inputs that concern only membership go
// straight to its Machine.
type Control struct {
	*membership.Machine

	background background
	space      gauge
	caches     cacheLimiter
	shutdown   shutdown
	view       *core.View // the latest one of membership; nil: none yet
	revision   uint64     // of view
}

// maxJoins limits the queue of requests to join a cluster.
const maxJoins = 64

// NewControl returns a Control with the members and layouts in store. The error names a record that
// cannot be read.
func NewControl(o Options, store kvstore.Store) (*Control, error) {
	m, err := membership.New(membership.Config{
		Self:           o.Self,
		Start:          o.Start,
		Instance:       o.Instance,
		Addr:           o.Addr,
		IP:             o.IP,
		Zone:           o.Zone,
		Datacentre:     o.Datacentre,
		MoveFrom:       o.MoveFrom,
		Weight:         o.Weight,
		Seed:           o.Seed,
		Shards:         o.Shards,
		Partitions:     o.Partitions,
		N:              o.N,
		R:              o.Coordinator.R,
		W:              o.Coordinator.W,
		Spare:          o.Spare,
		Expect:         o.Expect,
		FixedAddr:      o.FixedAddr,
		GossipInterval: o.GossipInterval,
		Breaker:        o.Breaker,
		Latency:        o.Latency,
		SuspectPhi:     o.SuspectPhi,
		DeadPhi:        o.DeadPhi,
		LayoutDelay:    o.LayoutDelay,
		LayoutAuto:     o.LayoutAuto,
		Format:         o.Format,
		ForceServe:     o.ForceServe,
		HasSetAside:    o.HasSetAside,
		Fenced:         o.Fenced,
		InMemory:       o.InMemory,
		CacheLimits:    o.CacheLimits.String(),
		RedisDatabase0: o.RedisDatabase0,
		Buckets:        o.Buckets,
		AntiEntropy:    o.AntiEntropyInterval > 0,
		Kept:           o.Kept,
		Seeds:          o.Seeds,
	}, store)
	if err != nil {
		return nil, err
	}
	return &Control{
		Machine: m, background: newBackground(&o), space: newGauge(&o), shutdown: shutdown{shards: make([]core.ForwardReport, o.Shards)},
		caches: newCacheLimiter(&o),
	}, nil
}

// Submit starts a request to join a cluster or to change it.
func (c *Control) Submit(now core.Now, q *clientop.Request, out *core.Out) {
	if q.Op == clientop.OpChange {
		c.Change(now, q, out)
		return
	}
	c.Join(now, q, out)
}

// Shard handles the report of a shard.
func (c *Control) Shard(now core.Now, r core.ShardReport, out *core.Out) {
	c.shutdown.shards[r.Shard] = r.Forwards
	c.Machine.Shard(now, r, out)
}

// Load handles a load report of a shard or of the storage engine.
func (c *Control) Load(now core.Now, r core.LoadReport) {
	c.background.report(now, r)
	c.caches.report(r.Shard, r.Caches)
}

// MeasuredSpace handles a measurement of the free space.
func (c *Control) MeasuredSpace(_ core.Now, m kvstore.SpaceReport) {
	c.space.measure(m)
	c.caches.isStale = true
}

// Damaged handles records that the disk has lost. It writes those of Control again, and announces lost hints.
func (c *Control) Damaged(now core.Now, d core.Damage, out *core.Out) {
	if d.More || slices.ContainsFunc(d.Keys, kvstore.IsControlKey) {
		c.Restore(now, out)
	}
	if d.More || slices.ContainsFunc(d.Keys, kvstore.IsHintKey) {
		c.NoteLostHints(now, out)
	}
}

// Tick does the work that is due.
func (c *Control) Tick(now core.Now, out *core.Out) {
	c.AnnounceSpace(now, c.space.status().State == core.SpaceFull, out)
	c.Machine.Tick(now, out)
	c.background.tick(now)
	c.caches.tick(now, c.space.status())
	c.advanceShutdown(now, out)
}

// Next returns when Tick is due, and false if it is not needed.
func (c *Control) Next() (mono time.Duration, ok bool) {
	at := min(c.background.next(), c.caches.next(), c.shutdownDue())
	if due, ok := c.Machine.Next(); ok {
		at = min(at, due)
	}
	return at, at != core.Never
}

// View returns a new view for the shards if something has changed since the last call, otherwise nil. A
// view contains only durable state.
func (c *Control) View() *core.View {
	// Full nodes forward their writes to this one. No write would get its quorum, but each would stay here, and take the space
	// that the refill needs.
	c.space.setOnlyRefill(c.RefillsAmongFullNodes())
	if v := c.Machine.View(); v != nil {
		c.view = v
		c.revision++
	} else if c.view != nil && c.shutdown.changed {
		c.revision++
	} else if c.view == nil || !c.background.changed && !c.space.changed && !c.caches.changed {
		return nil
	}
	v := *c.view
	v.Revision = c.revision
	v.Budget, c.background.changed = c.background.budget, false
	v.Space, c.space.changed = c.space.current, false
	v.Caches, c.caches.changed = c.caches.targets, false
	v.Shutdown, c.shutdown.changed = c.shutdown.phase, false
	return &v
}

// Status returns the state for people, health checks and metrics. Do not modify the result: it shares
// unchanged parts with later ones.
func (c *Control) Status() telemetry.ClusterStatus {
	s := c.Machine.Status()
	s.Background = c.background.status()
	s.Space = c.space.status()
	s.Caches = c.caches.caches
	s.Shutdown = c.shutdown.phase
	return s
}

// Backlog says how many requests may wait for a step.
func (*Control) Backlog(core.Now) admission.Backlog { return admission.Backlog{Free: maxJoins} }

// Stop does nothing, because all state of Control is already written.
func (*Control) Stop(*core.Out) (more bool) { return false }

// Abandon does nothing. The runtime answers clients that wait to join a cluster.
func (*Control) Abandon(*core.Out) {}
