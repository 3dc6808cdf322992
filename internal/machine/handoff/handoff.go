package handoff

import (
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Limits of one shard's handoff.
const (
	// The size of a chunk. Larger ones would delay the requests that share the event loop,
	// smaller ones would not be worth their round trips.
	chunkKeys  = 256
	chunkBytes = 64 << 10
	// While the rate is high, a chunk of replicas has what a slot moves in chunkRateTime, up to maxChunkBytes.
	chunkRateTime = 20 * time.Millisecond
	maxChunkBytes = 512 << 10

	// maxPulls is the maximum number of partitions that are pulled at once, and pushWindow the
	// maximum number of keys that are pushed at once, with up to pushBytes. Usually the owners only
	// list them. Each window needs an fsync at all of these nodes, so that it must not be small.
	maxPulls   = 8
	pushWindow = 192
	pushBytes  = 256 << 10

	// nodePulls is about how many partitions all shards pull at once. Each pull needs memory for a slice.
	nodePulls = 10

	// chunkTimeout is how long a peer has for a chunk or a window if no large set is being
	// sent to it.
	chunkTimeout = peercall.AnswerTime

	// retryPause is the time after a refusal or a failure before the same peer is asked again.
	retryPause = 200 * time.Millisecond

	// spacePause is the time before a full node checks again whether it has disk space for
	// what it would pull.
	spacePause = time.Second
)

// Local is this node's own data, which the replica machine keeps. A batch that is not 0 is the
// one after which the data is durable.
type Local interface {
	// Apply merges a set into this node's replica, or returns why it refuses it.
	Apply(key kvstore.Key, set version.Siblings, out *core.Out) (batch uint64, why core.Refusal)
	// StoreCopies is Apply for the first of some sorted items that Prepare has converted. It returns how many it has stored: at
	// least one, unless it has refused that one. It may set out.Ingest, but not with less than ingestBytes. A full node
	// stores only the copies of a refill.
	StoreCopies(copies []core.Copy, ingestBytes int, refill bool, out *core.Out) (stored int, batch uint64, refused bool)
	Prepare(item clientop.Item) core.Copy
	// HasSpace reports whether this node accepts data that needs disk space.
	HasSpace() bool
	Read(key kvstore.Key, out *core.Out) (set version.Siblings, batch uint64)
	// Hash returns the hash of a key and its set. Equal sets have the same hash on all nodes.
	Hash(key kvstore.Key, set version.Siblings) core.TreeHash
	// Chunk returns the next replicas of a range of positions. done means that there are no
	// others. Otherwise there is at least one item.
	Chunk(first, last ring.Position, after kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.Item, done bool, batch uint64)
	// CachedChunk is Chunk for keys that will be read again soon.
	CachedChunk(first, last ring.Position, after kvstore.Key, limit kvstore.Limit, out *core.Out) (items []clientop.Item, done bool, batch uint64)
	// Holds reports whether there are keys in a range of positions.
	Holds(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// Remove removes a key if its set is still the same, and reports whether it did.
	Remove(key kvstore.Key, set version.Siblings, out *core.Out) bool
	// List reads the next hints of a range of positions, if m asks for them.
	List(first, last ring.Position, m *core.List, out *core.Out) (page clientop.Page, batch uint64)
	// Content returns the root of a partition's hash tree, or zero if there is none. NextBatch makes all that it covers
	// durable.
	Content(p ring.Partition) (root core.TreeHash, built uint64)
	NextBatch() uint64
	// IsFilled reports what SetFilled has set: whether this disk has copied a partition.
	IsFilled(p ring.Partition) bool
	SetFilled(p ring.Partition, filled bool)
	// PullRecord returns what an earlier start has stored at kvstore.PullKey, or nil.
	PullRecord(p ring.Partition, out *core.Out) []byte
	Alarms() core.Alarms
	Hints
	Prefetches
}

// Config of a Handoff. SliceBytes and ChunkKeys are optional.
type Config struct {
	Self          id.Node
	Start         uint64 // the random number of this start of the process
	Shard, Shards int
	R, W          int // as configured; at most the number of owners is used
	Seed          uint64
	// SliceBytes is the memory in which a pull collects chunks for an ingest. With 0 each chunk goes to a batch.
	SliceBytes int
	// ChunkKeys, if not 0, replaces chunkKeys in the chunks that this node sends. The simulator lowers it, because it has few keys.
	ChunkKeys int
	// InMemory says that the store does not survive a restart.
	InMemory bool
}

// job is a part of a Handoff that sends requests, and has its own timers.
type job interface {
	// next returns when tick is due, or core.Never.
	next() time.Duration
	tick(now core.Now, out *core.Out)
	// answered processes a peer's answer. It ignores answers that the job does not wait for.
	answered(now core.Now, e *core.Envelope, out *core.Out)
	// sendFailed processes the report that a request was never sent.
	sendFailed(now core.Now, e *core.Envelope, out *core.Out)
}

// Handoff moves the data of one shard's partitions. It passes each input to the job that it concerns.
type Handoff struct {
	*shard
	puller  *puller
	pusher  *pusher
	sweeper *sweeper
	large   *largeQueue
	jobs    [jobCount]job // the same four, by jobID
	toStore sliceQueue

	reportedAt time.Duration
	reported   core.ShardReport // the last report
	// reportedTargets is Hints.HintTargets at that time.
	reportedTargets uint64
}

// New returns a Handoff without a view. It takes its background slots from the pool.
func New(c Config, local Local, pool *admission.SlotPool) *Handoff {
	s := &shard{config: c, local: local, pool: pool, caller: peercall.WithoutRetries(), view: &core.View{Self: c.Self}}
	calls := peercall.Sender{Caller: s.caller, Machine: core.MachineHandoff, Shard: c.Shard, Start: c.Start}
	route := &router{shard: s, pauses: make(map[id.Node]pause)}
	h := &Handoff{shard: s}
	h.puller = &puller{sender: sender{s, calls, pullJob}, toStore: &h.toStore, rng: core.Stream(c.Seed, "handoff/"+strconv.Itoa(c.Shard))}
	h.large = &largeQueue{sender: sender{s, calls, largeJob}, route: route}
	h.pusher = &pusher{sender: sender{s, calls, pushJob}, large: h.large}
	h.sweeper = &sweeper{
		sender: sender{s, calls, hintJob}, route: route, large: h.large, pusher: h.pusher,
		hints: inflight[*delivery]{failsOnce: true},
	}
	h.jobs = [...]job{pullJob: h.puller, pushJob: h.pusher, hintJob: h.sweeper, largeJob: h.large}
	return h
}

// SetView plans the pulls and pushes that a new layout state needs.
func (h *Handoff) SetView(now core.Now, v *core.View, out *core.Out) {
	before := h.view
	h.view = v
	h.caller.SetView(v)
	h.sweeper.review(now, before, out)
	h.large.review(now, before)
	if v.Cluster != before.Cluster {
		h.puller.loadProgress(now, out)
	} else if v.Stamp() == before.Stamp() {
		h.puller.review(now, before, out)
		return
	}
	h.changed = true
	h.puller.plan(now, out)
	h.puller.review(now, before, out)
	h.pusher.plan(now, out)
	h.Tick(now, out)
}

// Tick does the work that is due. It reads at most one chunk of hints, one chunk of unowned
// keys and one large set.
func (h *Handoff) Tick(now core.Now, out *core.Out) {
	for _, j := range h.jobs {
		j.tick(now, out)
	}
	h.sendReport(now, out)
}

// Next returns when Tick is due, or false if there is nothing to do.
func (h *Handoff) Next() (time.Duration, bool) {
	if h.toStore.isReady() {
		return 0, true
	}
	at := core.Never
	for _, j := range h.jobs {
		at = min(at, j.next())
	}
	switch {
	case h.reportDue() && h.hasFirstHint():
		at = min(at, h.reportedAt)
	case h.reportDue():
		at = min(at, h.reportedAt+reportInterval)
	case h.hintsChanged():
		at = min(at, h.hintReportDue())
	}
	return at, at != core.Never
}

// Deliver processes a peer's reply.
func (h *Handoff) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	if j := jobID(e.Req.Slot()); j < jobCount {
		h.jobs[j].answered(now, e, out)
	}
	h.sendReport(now, out)
}

// SendFailed processes the report that a message was never sent.
func (h *Handoff) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if j := jobID(e.Req.Slot()); j < jobCount && !e.Reply {
		h.jobs[j].sendFailed(now, e, out)
	}
}

// Serve answers a request for a chunk. The caller has checked its cluster, deadline and stamp.
func (h *Handoff) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	server{h.shard}.serve(now, e, out)
}

// Durable is called when batch n of this shard and all earlier ones are durable.
func (h *Handoff) Durable(now core.Now, n uint64, out *core.Out) {
	h.puller.batchDurable(now, n, out)
	h.sendReport(now, out)
}

// Ingest stores a part of the next slice that waits. It may set out.Ingest, so it must be the last step of a drain.
func (h *Handoff) Ingest(now core.Now, out *core.Out) { h.toStore.storeNext(now, out) }

// Ingested is called when the latest ingest is durable.
func (h *Handoff) Ingested(now core.Now, out *core.Out) {
	h.toStore.stored(now, out)
	h.sendReport(now, out)
}

// Stored is called when a key of p was stored here. If this node does not own p, it will push the key.
func (h *Handoff) Stored(p ring.Partition) { h.pusher.stored(p) }

// Hinted is called when the hint in a peer's message was stored here.
func (h *Handoff) Hinted(now core.Now, e *core.Envelope) { h.sweeper.route.noteSender(now, e) }

// HasUnowned reports whether a partition has keys that this node must still give to their owners.
func (h *Handoff) HasUnowned(p ring.Partition) bool { return slices.Contains(h.pusher.partitions, p) }

// reportInterval is the minimum time between two reports of mere progress to Control.
// hintReportInterval is the one for the numbers of hints, which change with every write while
// an owner is unreachable.
const (
	reportInterval     = 50 * time.Millisecond
	hintReportInterval = time.Second
)

// reportDue reports whether Control must get a new report. A shard without a view has nothing
// to report.
func (h *Handoff) reportDue() bool {
	return h.changed || (h.reported.Alarms != h.local.Alarms() || h.hasFirstHint()) && !h.view.Stamp().IsZero()
}

// hasFirstHint reports whether the shard has a hint, and its latest report says that it has none. Until the next report, the node
// could get the permission to stop with the only copy of a write.
func (h *Handoff) hasFirstHint() bool {
	return h.reported.Hints.Records == 0 && h.local.Hints().Records > 0
}

// hintsChanged reports whether the numbers of hints differ from those in the last report.
func (h *Handoff) hintsChanged() bool {
	numbers := func(r core.HintReport) [7]uint64 {
		return [...]uint64{r.Stored, r.Delivered, r.Refused, r.Expired, r.Lost, r.Bytes, r.Limit}
	}
	return numbers(h.local.Hints()) != numbers(h.reported.Hints) && !h.view.Stamp().IsZero()
}

// hintReportDue returns when Control must learn that the hints have changed.
func (h *Handoff) hintReportDue() time.Duration {
	if h.local.HintTargets() != h.reportedTargets { // reads miss these hints until the members have heard of them
		return h.reportedAt + reportInterval
	}
	return h.reportedAt + hintReportInterval
}

// sendReport reports the progress of this shard to Control: at once if the layouts have
// changed or all pulls are complete.
func (h *Handoff) sendReport(now core.Now, out *core.Out) {
	due := h.reportDue() || h.hintsChanged() && now.Mono >= h.hintReportDue()
	recent := h.reportedAt != 0 && now.Mono < h.reportedAt+reportInterval
	if !due || recent && len(h.puller.pulls) > 0 && !h.hasFirstHint() {
		return
	}
	h.changed, h.reportedAt, h.reportedTargets = false, now.Mono, h.local.HintTargets()
	h.reported = core.ShardReport{
		Shard: h.config.Shard, Stamp: h.view.Stamp(), Moved: h.moved,
		UnownedPartitions: len(h.pusher.partitions), Alarms: h.local.Alarms(), Hints: h.local.Hints(),
		Undelivered: h.sweeper.route.undelivered(),
	}
	h.puller.report(&h.reported)
	out.Shards = append(out.Shards, h.reported)
}
