package forget

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Local is this node's replicas, hints and markers. Package replica implements it, and reports each
// change to Tokens. A returned batch is the one after which the result is durable, or 0 if it is
// durable already.
type Local interface {
	Read(key core.Key, out *core.Out) (set version.Siblings, batch uint64)
	// DueItems returns the keys of a partition that the due index has for some times, after an earlier
	// entry. next is nil at the end.
	DueItems(p ring.Partition, kind core.DueKind, first, last int64, after []byte, limit core.Limit, out *core.Out) (items []core.Item, next []byte)
	// IsFilled reports whether this disk has copied a partition.
	IsFilled(p ring.Partition) bool
	// Holds reports whether there is a replica of any key in a range.
	Holds(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// HoldsHint reports whether there is a hint or marker for a key, and HoldsHints whether there is
	// one for any key in a range.
	HoldsHint(key core.Key, out *core.Out) (held bool, batch uint64)
	ReadHint(key core.Key, out *core.Out) (set version.Siblings, batch uint64)
	HoldsHints(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// Remove removes a key, and Prune removes the clock entries without a version, if the set is
	// unchanged.
	Remove(key core.Key, set version.Siblings, out *core.Out) bool
	Prune(key core.Key, set version.Siblings, out *core.Out) (actors int)
	// Drop removes some clock entries, even if the set has changed.
	Drop(key core.Key, gone version.Clock, out *core.Out) (actors int)
}

// Config configures a Forget. All fields are required.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	TTL           time.Duration // minimum time between a delete and the removal of its tombstone
	Interval      time.Duration // between two searches of a partition
	Seed          uint64
}

// Forget removes tombstones and clock entries from the partitions of a shard. It directs the removal
// for partitions whose first owner this node is, and answers the first owners of the others.
type Forget struct {
	config Config
	local  Local
	tokens *Tokens
	pool   *admission.SlotPool
	slot   admission.Slot // of the active removal or the current scan
	rng    *rand.Rand
	caller *peercall.Caller

	view    *core.View
	layout  *ring.Layout // the live one; nil during a layout change, when nothing is removed
	members uint64       // digest of the members and their starts

	scans   []scan       // of partitions whose first owner this node is; the next one first
	batches [kinds]batch // found by the current scan
	ready   []*removal   // not begun yet; at most one of each kind

	active       *removal            // its current step waits for answers; nil: none
	waiting      []*removal          // for their next step, sorted by dueAt
	removals     map[uint64]*removal // active and waiting ones, by number
	waitingBytes int                 // memory that they take
	number       uint64              // of the latest removal
	generation   uint32              // of the active removal's step; answers to earlier steps are ignored
	durable      uint64              // the latest durable batch

	ended      int64           // see endedBy
	blockers   []blocker       // oldest first
	scanPaused time.Duration   // Mono, until which no scan runs because a member blocks removals
	progress   core.Forgetting // without the blocker
	next       time.Duration   // Mono, when Tick is due
}

// blocker is a member that stops removals, because it does not answer or refuses.
type blocker struct {
	node  id.Node
	start uint64        // a restarted member counts as a blocker only when it was asked again
	since time.Duration // Wall
}

// New returns a Forget without a view, which removes nothing. local must report its changes to tokens.
// Background slots come from pool.
func New(c Config, local Local, tokens *Tokens, pool *admission.SlotPool) *Forget {
	return &Forget{
		config: c, local: local, tokens: tokens, pool: pool,
		rng:      core.Stream(c.Seed, "forget/"+strconv.Itoa(c.Shard)),
		caller:   peercall.New(backoff.Policy{}, nil), // no retries, because retry does them
		view:     &core.View{Self: c.Self},
		removals: make(map[uint64]*removal),
		next:     core.Never,
	}
}

// Progress returns the counters since the start, and the member that blocks removals.
func (f *Forget) Progress() core.Forgetting {
	p := f.progress
	if len(f.blockers) > 0 {
		p.Blocker, p.BlockedSince = f.blockers[0].node, f.blockers[0].since
	}
	return p
}

// SetView installs a new view. If the members or the layout have changed, it cancels all removals and
// removes all tokens, because earlier answers are no longer valid.
func (f *Forget) SetView(now core.Now, v *core.View, out *core.Out) {
	layout, starts := onlyLayout(v), startsOf(v, f.config.Start)
	members := digestOfStarts(starts)
	sameLayout := f.layout != nil && layout != nil && f.layout.Name() == layout.Name() && v.HasSameSites(f.view)
	f.view = v
	f.caller.SetView(v)
	if sameLayout && members == f.members {
		return
	}
	f.layout, f.members = layout, members
	f.cancelAll()
	f.tokens.reset(layout, starts)
	f.blockers = slices.DeleteFunc(f.blockers, func(b blocker) bool {
		p, known := v.Peer(b.node)
		return !known || p.Start != b.start
	})
	if !sameLayout {
		f.planScans(now)
	}
	f.afterStep(now)
	f.Tick(now, out)
}

// onlyLayout returns the live layout, or nil during a layout change in any site.
func onlyLayout(v *core.View) *ring.Layout {
	changing := slices.ContainsFunc(v.Sites, func(s core.Site) bool { return s.Layouts.Phase != core.PhaseDone })
	if len(v.Layouts.Live) == 1 && v.Layouts.Phase == core.PhaseDone && !changing {
		return v.Layouts.Live[0]
	}
	return nil
}

// startsOf returns the start of each member that has not left. start is that of this node.
func startsOf(v *core.View, start uint64) map[id.Node]uint64 {
	starts := map[id.Node]uint64{v.Self: start}
	for _, p := range v.Peers {
		starts[p.ID] = p.Start
	}
	return starts
}

// digestOfStarts returns a digest of the members and their starts. It changes when a member restarts,
// because the member has then lost its tokens, and perhaps data.
func digestOfStarts(starts map[id.Node]uint64) uint64 {
	var b []byte
	for _, n := range slices.Sorted(maps.Keys(starts)) {
		b = append(binary.AppendUvarint(b, uint64(len(n))), n...)
		b = binary.BigEndian.AppendUint64(b, starts[n])
	}
	return xxhash.Sum64(b)
}

// Tick does the work that is due: a step of a removal, or one step of a scan.
func (f *Forget) Tick(now core.Now, out *core.Out) {
	f.tokens.dropped.expire(now.Mono)
	if now.Mono < f.next || !f.pool.MayStep(now.Mono, &f.slot) {
		return
	}
	switch {
	case f.active != nil:
		f.retry(now, out)
	case len(f.waiting) > 0 && f.waiting[0].dueAt <= now.Mono:
		r := f.dequeue()
		f.begin(now, r, r.step, out)
	case len(f.ready) > 0:
		f.beginReady(now, out)
	case f.scanDue() <= now.Mono:
		f.scan(now, out)
	}
	f.afterStep(now)
}

// Next returns when Tick is due, and false if it is not needed.
func (f *Forget) Next() (time.Duration, bool) {
	at := min(max(f.next, f.pool.RetryAt(&f.slot)), f.tokens.dropped.next())
	return at, at != core.Never
}

// Durable notes that batch n and all earlier ones are durable.
func (f *Forget) Durable(now core.Now, n uint64, out *core.Out) {
	f.durable = n
	if f.active != nil && f.active.batch != 0 && f.active.batch <= n {
		f.active.batch = 0
		f.advance(now, out)
		f.afterStep(now)
	}
}

// afterStep ends each step. It computes when the next one is due, and releases the slot, unless the next
// step can start at once or the removal waits for an answer.
func (f *Forget) afterStep(now core.Now) {
	f.next = f.nextStep()
	if f.next > now.Mono && (f.active == nil || !f.active.awaitsAnswer()) {
		f.pool.Release(now.Mono, &f.slot)
	}
}

// nextStep returns when the next step is due.
func (f *Forget) nextStep() time.Duration {
	switch {
	case f.active != nil:
		return f.active.nextDue()
	case len(f.ready) > 0:
		return 0
	case len(f.waiting) > 0:
		return min(f.waiting[0].dueAt, f.scanDue())
	}
	return f.scanDue()
}

// scanDue returns when the next step of a scan is due.
func (f *Forget) scanDue() time.Duration {
	if len(f.scans) == 0 {
		return core.Never
	}
	return max(f.scans[0].due, f.scanPaused)
}

// digestOf returns the digest by which members compare their sibling sets of a key.
func digestOf(set version.Siblings) uint64 { return xxhash.Sum64(set.Shape().AppendBinary(nil)) }

// forgettable reports whether a key is gone at a time, or has a long clock with entries without a version.
func forgettable(set version.Siblings, at int64) bool {
	return set.IsGone(at) || set.Clock.Len() > id.PruneClockEntries && set.Unused() > 0
}

// endedBy returns the time until which values have ended for certain. While the clock of this node may be wrong, it
// stays as it was. So a key is forgotten only if the clocks of all its owners agree (scenario
// ended-by-one-clock).
func (f *Forget) endedBy(now core.Now) int64 {
	if bug.On(bug.ForgetByOneClock) {
		return math.MaxInt64
	}
	if f.view.Clock.At(now) == core.ClockRight {
		f.ended = max(f.ended, int64(now.Wall-core.MaxClockError))
	}
	return f.ended
}

// block notes that a member stops removals.
func (f *Forget) block(now core.Now, n id.Node) {
	if !f.isBlocker(n) {
		p, _ := f.view.Peer(n)
		f.blockers = append(f.blockers, blocker{node: n, start: p.Start, since: now.Wall})
	}
}

// unblock notes that a member has answered.
func (f *Forget) unblock(n id.Node) {
	f.scanPaused = 0
	f.blockers = slices.DeleteFunc(f.blockers, func(b blocker) bool { return b.node == n })
}

func (f *Forget) isBlocker(n id.Node) bool {
	return slices.ContainsFunc(f.blockers, func(b blocker) bool { return b.node == n })
}
