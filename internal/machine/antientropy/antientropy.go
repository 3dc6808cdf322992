package antientropy

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Limits of one shard's anti-entropy.
const (
	// buildKeys and buildBytes limit one step of building trees. Client requests of the same
	// shard wait until the step ends.
	buildKeys  = 256
	buildBytes = 64 << 10

	// retryPause is the time until the next exchange with the same peer, if the last one ended
	// early or a hash tree was missing.
	retryPause = 2 * time.Second

	// yieldAfter is the time after which an exchange may end if another one is due.
	yieldAfter = 5 * time.Second

	// minIntervalShare is the smallest part of the interval between two rounds with a peer. The
	// part is random, so that the nodes of a cluster do not all start at once.
	minIntervalShare = 0.8

	// reportInterval is the minimum time between two reports to Control.
	reportInterval = time.Second

	// treeSlot is the slot in the IDs of requests about hash trees. The slots of keys follow.
	treeSlot     = 0
	firstKeySlot = 1
)

// Local is this node's replicas. Package replica implements it.
type Local interface {
	Read(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64)
	Apply(key kvstore.Key, set version.Siblings, out *core.Out) (batch uint64, why core.Refusal)
	// HasSpace reports whether this node stores new data.
	HasSpace() bool
	// Conflict counts two versions with the same dot and different data.
	Conflict()
	// Tree returns the hash tree of a partition, or nil if it is not ready.
	Tree(p ring.Partition) *merkle.Tree
	// IsFilled reports whether this disk has copied a partition.
	IsFilled(p ring.Partition) bool
	// Bucket lists the keys of a span that follow after, and subtracts what it reads from the
	// limit.
	Bucket(p ring.Partition, span merkle.Span, after kvstore.Key, limit *kvstore.Limit, out *core.Out) (keys []core.KeyHash, more bool)
	// BuildTrees does the next step of building trees. It returns how many trees are not ready.
	BuildTrees(limit kvstore.Limit, out *core.Out) (left int)
	// PrefetchBuckets and PrefetchTrees return what Bucket and BuildTrees would read.
	PrefetchBuckets(p ring.Partition, spans []merkle.Span, after kvstore.Key, limit kvstore.Limit) core.Prefetch
	PrefetchTrees(limit kvstore.Limit) core.Prefetch
	// Scrub lets BuildTrees compare the tree of a partition with its records.
	Scrub(p ring.Partition)
	Trees() core.TreeReport
}

// Config configures an AntiEntropy. All fields are required, unless they say otherwise.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	// Interval is the maximum time between two rounds with a peer that is alive. If it is 0,
	// this node starts only required exchanges, and answers those of its peers.
	Interval time.Duration
	// ScrubInterval is the time in which each partition is scrubbed once; 0: never.
	ScrubInterval time.Duration
	// OnScrub is called with each partition whose turn has come, for its guarded keys. It may be nil.
	OnScrub func(ring.Partition)
	Retry   backoff.Policy
	Seed    uint64
	Buckets []time.Duration // bounds of the histogram of durations; empty: no histogram
}

// AntiEntropy compares and repairs the partitions of one shard.
type AntiEntropy struct {
	config    Config
	local     Local
	pool      *admission.SlotPool
	rng       *rand.Rand
	sender    peercall.Sender
	view      *core.View
	peers     []*peer                  // other owners of this shard's partitions, sorted by ID
	dirty     []*dirty                 // oldest first
	required  []*required              // oldest first
	next      purpose                  // the exchange that starts next
	due       time.Duration            // Mono, when next starts; core.Never if there is none
	exchange  *exchange                // the current exchange, or nil
	requests  peercall.Table[*request] // of the exchange, pending or not, by the slots of their IDs
	slot      admission.Slot           // of the exchange
	paused    bool                     // the exchange waits only for its slot
	buildSlot admission.Slot           // of building trees
	buildGate core.PrefetchGate
	scrub     scrubPlan
	disks     uint64 // the View.Disks for which the partitions are being compared, or were

	counters telemetry.AntiEntropyCounters
	totals   core.TreeReport // only Exchanges, Differing and Repaired

	changed    bool            // the progress has changed since lastReport
	lastReport core.TreeReport // the latest report to Control
	reportedAt time.Duration   // Mono, of lastReport
}

// New returns an AntiEntropy without a view, which has nothing to compare. It takes its
// background slots from pool.
func New(c Config, local Local, pool *admission.SlotPool) *AntiEntropy {
	rng := core.Stream(c.Seed, "antientropy/"+strconv.Itoa(c.Shard))
	return &AntiEntropy{
		config: c,
		local:  local,
		pool:   pool,
		rng:    rng,
		sender: peercall.Sender{Caller: peercall.New(c.Retry, rng), Machine: core.MachineAntiEntropy, Shard: c.Shard, Start: c.Start},
		view:   &core.View{Self: c.Self},
		due:    core.Never,
		scrub:  scrubPlan{due: core.Never},

		counters: telemetry.AntiEntropyCounters{Durations: histogram.New(c.Buckets)},
	}
}

// Count adds the counters since the start. Progress returns the other ones.
func (a *AntiEntropy) Count(to *telemetry.Counters) {
	to.Add(&telemetry.Counters{AntiEntropy: a.counters})
	a.sender.Count(to)
}

// SetView installs a new view. The current exchange ends if the stamp has changed or its peer
// is no longer available.
func (a *AntiEntropy) SetView(now core.Now, v *core.View, out *core.Out) {
	same := v.Stamp() == a.view.Stamp() && v.HasSameDatacentres(a.view)
	a.view = v
	a.sender.SetView(v)
	if !same {
		a.end(now, retryPause)
		a.planPeers(now)
		a.changed = true
	}
	if x := a.exchange; x != nil && !a.sender.IsReachable(x.peer.node) {
		a.counters.Failed++
		a.end(now, 0)
	}
	a.compareAfterLoss()
	a.planScrubbing(now)
	a.schedule()
	a.Tick(now, out)
}

// compareAfterLoss marks all partitions as dirty when the members have other disks. A lost disk may have had hints,
// and then nothing else says which owners lack these writes.
func (a *AntiEntropy) compareAfterLoss() {
	v, l := a.view, a.view.ReadLayout()
	if v.Disks == a.disks || v.Layouts.Phase != core.PhaseDone || a.config.Interval == 0 {
		return
	}
	first := a.disks == 0
	a.disks = v.Disks
	if comparedBeforeStart := first && v.Compared == v.Disks; comparedBeforeStart || !l.HasFallbacks() {
		return
	}
	for p := a.config.Shard; p < l.Partitions(); p += a.config.Shards {
		a.addDirty(ring.Partition(p)) // SetView schedules once; doing so for each partition would block the shard for tens of ms
	}
	for _, d := range a.dirty {
		d.afterLoss = true
	}
}

// Compared returns the View.Disks since which this shard has compared all its partitions with the other owners in its
// datacentre, or 0.
func (a *AntiEntropy) Compared() uint64 {
	for _, d := range a.dirty {
		if d.afterLoss && slices.ContainsFunc(d.owners, func(n id.Node) bool { return !a.view.IsForeign(n) }) {
			return 0
		}
	}
	return a.disks
}

// MarkDirty notes that the replicas of a partition may differ, so that it is compared before
// others, with all of its owners.
func (a *AntiEntropy) MarkDirty(p ring.Partition) {
	a.addDirty(p)
	a.schedule()
}

// addDirty is MarkDirty for a caller that calls schedule later.
func (a *AntiEntropy) addDirty(p ring.Partition) {
	l := a.view.ReadLayout()
	if l == nil || int(p)%a.config.Shards != a.config.Shard || !l.Owns(a.config.Self, p) {
		return
	}
	for _, d := range a.dirty {
		if d.partition == p {
			d.owners = a.otherOwners(p) // owners that were compared before this change count no more
			if a.exchange != nil && !slices.Contains(a.exchange.dirtyAgain, p) {
				a.exchange.dirtyAgain = append(a.exchange.dirtyAgain, p)
			}
			return
		}
	}
	a.dirty = append(a.dirty, &dirty{partition: p, owners: a.otherOwners(p)})
}

// Tick does the work that is due, with at most one step of building trees.
func (a *AntiEntropy) Tick(now core.Now, out *core.Out) {
	a.scrubIfDue(now)
	a.build(now, out)
	a.expireRequests(now, out)
	a.advance(now, out)
}

// build does the next step of building trees. BuildTrees does not report how much it has read,
// so the slot is charged for the maximum.
func (a *AntiEntropy) build(now core.Now, out *core.Out) {
	if a.local.Trees().Building == 0 { // all are built, or this node no longer owns the others
		a.pool.Release(now.Mono, &a.buildSlot)
		return
	}
	limit := kvstore.Limit{Keys: buildKeys, Bytes: buildBytes}
	if !a.buildGate.Ready(out, func() core.Prefetch { return a.local.PrefetchTrees(limit) }) || !a.pool.MayStep(now.Mono, &a.buildSlot) {
		return
	}
	a.buildGate.Reset()
	left := a.local.BuildTrees(limit, out)
	a.pool.Charge(now.Mono, &a.buildSlot, buildBytes)
	if left == 0 {
		a.pool.Release(now.Mono, &a.buildSlot)
	}
	a.changed = true
}

// Next returns when Tick is due, and false if it is not needed.
func (a *AntiEntropy) Next() (time.Duration, bool) {
	at := a.scrub.due
	if a.local.Trees().Building > 0 {
		at = max(a.pool.RetryAt(&a.buildSlot), a.buildGate.RetryAt())
	}
	at = min(at, a.requests.NextDue())
	if a.exchange == nil {
		at = min(at, max(a.due, a.pool.RetryAt(&a.slot)))
	} else if a.paused {
		at = min(at, a.pool.PausedUntil(&a.slot))
	}
	if a.changed && !a.view.Stamp().IsZero() {
		at = min(at, a.reportedAt+reportInterval)
	}
	return at, at != core.Never
}

// Deliver handles a peer's answer.
func (a *AntiEntropy) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	if r, t := a.requests.Awaited(e.Req, e.From); t != nil {
		a.answered(now, r, t, e, out)
		a.advance(now, out)
	}
}

// Prefetched must be called when a prefetch has ended, because the exchange may have waited for it.
func (a *AntiEntropy) Prefetched(now core.Now, out *core.Out) {
	if x := a.exchange; x != nil && x.walk != nil {
		a.advance(now, out)
	}
}

// SendFailed handles a request that was not sent. The exchange ends, because the peer cannot be
// reached.
func (a *AntiEntropy) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if _, t := a.requests.Awaited(e.Req, e.To); t != nil && !e.Reply {
		a.failed(now, t, peercall.NotSent, out)
	}
}

// Report returns the progress of this shard. changed is true if Control should get it now.
func (a *AntiEntropy) Report(now core.Now) (r core.TreeReport, changed bool) {
	if recent := a.reportedAt != 0 && now.Mono < a.reportedAt+reportInterval; recent || !a.changed {
		return a.lastReport, false
	}
	a.lastReport, a.reportedAt, a.changed = a.Progress(), now.Mono, false
	return a.lastReport, true
}

// Progress returns the state of the hash trees and the number of partitions compared so far.
func (a *AntiEntropy) Progress() core.TreeReport {
	r := a.local.Trees()
	r.Exchanges, r.Differing, r.Repaired = a.totals.Exchanges, a.totals.Differing, a.totals.Repaired
	for _, p := range a.peers {
		if len(p.partitions) == 0 {
			continue
		}
		if r.Pairs == 0 || p.comparedSince < r.Since {
			r.Since = p.comparedSince
		}
		r.Pairs += len(p.partitions)
		r.Compared += p.compared()
	}
	return r
}
