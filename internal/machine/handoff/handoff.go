package handoff

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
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

	// pushReqSlot is the first slot of pushes in a core.ReqID. The slots below it are for
	// pulls, one for each partition. They have nothing to do with background slots.
	pushReqSlot = id.MaxPartitions
)

// Local is this node's own data, which the replica machine keeps. A batch that is not 0 is the
// one after which the data is durable.
type Local interface {
	// Apply merges a set into this node's replica, or returns why it refuses it.
	Apply(key core.Key, set version.Siblings, out *core.Out) (batch uint64, why core.Refusal)
	// StoreCopies is Apply for the first of some sorted items that Prepare has converted. It returns how many it has stored: at
	// least one, unless it has refused that one. It may set out.Ingest, but not with less than ingestBytes.
	StoreCopies(copies []core.Copy, ingestBytes int, out *core.Out) (stored int, batch uint64, refused bool)
	Prepare(item core.Item) core.Copy
	// HasSpace reports whether this node accepts data that needs disk space.
	HasSpace() bool
	Read(key core.Key, out *core.Out) (set version.Siblings, batch uint64)
	// Hash returns the hash of a key and its set. Equal sets have the same hash on all nodes.
	Hash(key core.Key, set version.Siblings) core.TreeHash
	// Chunk returns the next replicas of a range of positions. done means that there are no
	// others. Otherwise there is at least one item.
	Chunk(first, last ring.Position, after core.Key, limit core.Limit, out *core.Out) (items []core.Item, done bool, batch uint64)
	// CachedChunk is Chunk for keys that will be read again soon.
	CachedChunk(first, last ring.Position, after core.Key, limit core.Limit, out *core.Out) (items []core.Item, done bool, batch uint64)
	// Holds reports whether there are keys in a range of positions.
	Holds(first, last ring.Position, out *core.Out) (held bool, batch uint64)
	// Remove removes a key if its set is still the same, and reports whether it did.
	Remove(key core.Key, set version.Siblings, out *core.Out) bool
	// List reads the next hints of a range of positions, if m asks for them.
	List(first, last ring.Position, m *core.List, out *core.Out) (page core.Page, batch uint64)
	// Content returns the root of a partition's hash tree, or zero if there is none. NextBatch makes all that it covers
	// durable.
	Content(p ring.Partition) (root core.TreeHash, built uint64)
	NextBatch() uint64
	// IsFilled reports what SetFilled has set: whether this disk has copied a partition.
	IsFilled(p ring.Partition) bool
	SetFilled(p ring.Partition, filled bool)
	// PullRecord returns what an earlier start has stored at core.PullKey, or nil.
	PullRecord(p ring.Partition, out *core.Out) []byte
	Alarms() core.Alarms
	Hints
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
}

// Handoff moves the data of one shard's partitions.
type Handoff struct {
	config         Config
	local          Local
	pool           *admission.SlotPool
	rng            *rand.Rand
	caller         *peercall.Caller
	view           *core.View
	pullGeneration uint32 // of the latest source
	pulls          []*pull
	toStore        []sliceHolder               // their slices wait for Ingest, the first one first
	ingesting      bool                        // the first of them is being ingested
	durable        uint64                      // the latest batch that is durable
	blocked        []*pull                     // wait for nodes that cannot be reached, or are held
	askedKeptAt    time.Duration               // when the held pulls last asked their sources again
	progress       map[ring.Partition]progress // as stored; never iterated
	oldVotesEnd    time.Duration               // Mono until which a member may count a vote of this node's earlier disk; 0: that is over
	fill           refills
	pullSlots      [maxPulls]admission.Slot // background slots of pulls
	pullLimit      int                      // maximum number of pulls at once, from 1 to mostPulls
	plannedPulls   int                      // number of partitions that this layout change must copy
	synced         ring.Name                // the layout for which all pulls are complete
	pushes         pushes
	pushSlot       admission.Slot // background slot of pushes
	hints          deliveries
	hintSlot       admission.Slot // background slot of hints
	large          largeKeys
	moved          uint64 // see core.ShardReport
	changed        bool   // Control must get a new report
	reportedAt     time.Duration
	reportedAlarms core.Alarms     // in the last report
	reportedHints  core.HintReport // in the last report
}

// New returns a Handoff without a view. It takes its background slots from the pool.
func New(c Config, local Local, pool *admission.SlotPool) *Handoff {
	return &Handoff{
		config: c,
		local:  local,
		pool:   pool,
		rng:    core.Stream(c.Seed, "handoff/"+strconv.Itoa(c.Shard)),
		// No retries of single calls: the next sweep or window repeats them, and others do not
		// wait.
		caller: peercall.New(backoff.Policy{}, nil),
		view:   &core.View{Self: c.Self},
		hints:  deliveries{pauses: make(map[id.Node]pause)},
	}
}

// SetView plans the pulls and pushes that a new layout state needs.
func (h *Handoff) SetView(now core.Now, v *core.View, out *core.Out) {
	old := h.view
	before := old.Stamp()
	h.view = v
	h.caller.SetView(v)
	h.resumeHints(now, old, out)
	h.updateLarge(now, old)
	if v.Cluster != old.Cluster {
		h.loadProgress(now, out)
	} else if v.Stamp() == before {
		h.reviewPulls(now, old, out)
		return
	}
	h.changed = true
	h.planPulls(now, out)
	h.reviewPulls(now, old, out)
	h.planPushes(now, out)
	h.Tick(now, out)
}

// Tick does the work that is due. It reads at most one chunk of hints, one chunk of unowned
// keys and one large set.
func (h *Handoff) Tick(now core.Now, out *core.Out) {
	h.tickPulls(now, out)
	h.tickPushes(now, out)
	h.tickHints(now, out)
	h.tickLarge(now, out)
	h.sendReport(now, out)
}

// Next returns when Tick is due, or false if there is nothing to do.
func (h *Handoff) Next() (time.Duration, bool) {
	at := min(h.nextPull(), h.nextIngest(), h.nextPush(), h.nextHint(), h.nextLarge())
	switch {
	case h.reportDue():
		at = min(at, h.reportedAt+reportInterval)
	case h.hintsChanged():
		at = min(at, h.reportedAt+hintReportInterval)
	}
	return at, at != core.Never
}

// Deliver processes a peer's reply.
func (h *Handoff) Deliver(now core.Now, e *core.Envelope, out *core.Out) {
	switch slot := e.Req.Slot(); {
	case slot == largeReqSlot:
		h.large.slot.SetRemoteRate(core.RateOf(e.Msg))
		h.largeAnswered(now, e, out)
	case slot < pushReqSlot:
		h.pullAnswered(now, e, out)
	case !h.isCurrent(e.Req):
		if slot >= hintReqSlot {
			h.hintAnsweredLate(now, e, out)
		}
	case slot >= hintReqSlot:
		h.hintSlot.SetRemoteRate(core.RateOf(e.Msg))
		h.hintAnswered(now, slot-hintReqSlot, e, out)
	case slot == listReqSlot:
		h.listAnswered(now, e, out)
	default:
		h.pushSlot.SetRemoteRate(core.RateOf(e.Msg))
		h.pushAnswered(now, slot, e, out)
	}
	h.sendReport(now, out)
}

// SendFailed processes the report that a message was never sent.
func (h *Handoff) SendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if e.Reply {
		return
	}
	switch slot := e.Req.Slot(); {
	case slot == largeReqSlot:
		h.largeFailed(now, e, out)
	case slot < pushReqSlot:
		h.pullFailed(now, e, out)
	case !h.isCurrent(e.Req):
		out.Reports = append(out.Reports, core.PeerReport{Peer: e.To, Failed: 1})
	case slot >= hintReqSlot:
		h.hintFailed(now, slot-hintReqSlot, e.To, out)
	default:
		h.pushFailed(now, slot, e.To, out)
	}
}

// isCurrent reports whether a request belongs to the current window of pushes or hints. It
// compares whole IDs, because they have fewer bits for the generation than the counters.
func (h *Handoff) isCurrent(req core.ReqID) bool {
	slot, generation := req.Slot(), h.pushes.generation
	if slot >= hintReqSlot {
		generation = h.hints.generation
	}
	return req == h.reqID(slot, generation)
}

func (h *Handoff) reqID(slot, generation uint32) core.ReqID {
	return core.NewReqID(h.config.Shard, core.MachineHandoff, slot, generation)
}

func (h *Handoff) envelope(to id.Node, p ring.Partition, slot, generation uint32, deadline time.Duration, m core.Message) core.Envelope {
	return core.Envelope{
		From: h.config.Self, To: to, Cluster: h.view.Cluster, Start: h.config.Start,
		Req:       h.reqID(slot, generation),
		Partition: p, Stamp: h.view.Stamp(), Deadline: deadline, Msg: m,
	}
}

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
	return h.changed || h.reportedAlarms != h.local.Alarms() && !h.view.Stamp().IsZero()
}

// hintsChanged reports whether the numbers of hints differ from those in the last report.
func (h *Handoff) hintsChanged() bool {
	current, last := h.local.Hints(), &h.reportedHints
	return !h.view.Stamp().IsZero() && (current.Stored != last.Stored || current.Delivered != last.Delivered ||
		current.Refused != last.Refused || current.Expired != last.Expired || current.Lost != last.Lost || current.Bytes != last.Bytes || current.Limit != last.Limit)
}

// sendReport reports the progress of this shard to Control: at once if the layouts have
// changed or all pulls are complete.
func (h *Handoff) sendReport(now core.Now, out *core.Out) {
	if !h.reportDue() && (!h.hintsChanged() || now.Mono < h.reportedAt+hintReportInterval) {
		return
	}
	if len(h.pulls) > 0 && now.Mono < h.reportedAt+reportInterval && h.reportedAt != 0 {
		return
	}
	h.changed, h.reportedAt, h.reportedAlarms = false, now.Mono, h.local.Alarms()
	h.reportedHints = h.local.Hints()
	left := h.countGains()
	invariant.Check(left <= h.plannedPulls, "a layout change waits only for pulls that were planned")
	out.Shards = append(out.Shards, core.ShardReport{
		Shard: h.config.Shard, Stamp: h.view.Stamp(), Synced: h.synced,
		Pulls: h.plannedPulls, PullsLeft: left, Fill: h.fillReport(), Copying: h.countCopying(), Moved: h.moved,
		UnownedPartitions: len(h.pushes.partitions), Alarms: h.reportedAlarms, Hints: h.reportedHints,
	})
}
