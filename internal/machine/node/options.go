package node

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/calc/latency"
	"github.com/dynamo-kv/dynamo/internal/calc/share"
	"github.com/dynamo-kv/dynamo/internal/machine/coordinator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
)

// MaxDrain is the maximum number of inputs in a drain. Many requests then share an fsync and a message
// to each peer, and the first request still does not wait long.
const MaxDrain = 256

// Options configures a Control and its Shards. The caller must have validated them.
type Options struct {
	Self       id.Node
	Start      uint64 // a new random number for each start of the process
	Instance   uint64 // of the data directory
	Addr       string // at which peers reach this node
	IP         string // see core.Member
	Zone       string
	Datacentre string
	MoveFrom   string // the datacentre that this node may leave for Datacentre
	Weight     uint32
	Seed       uint64 // of all random numbers
	Shards     int    // at least 1 and at most core.MaxShards−1; Control has the last number

	// Totals must be the same for all shards, and new for each start. They are optional.
	Totals share.Totals

	// Coordinator has the settings of requests. The other machines use its R, W and Retry too.
	Coordinator coordinator.Config

	Partitions, N    int    // used when this node forms a cluster
	MaxHintBytes     uint64 // limit of stored hints, for all shards together
	RecordCacheBytes int    // size of the record cache, for all shards together; 0: no cache
	PackedCacheBytes int    // the same for the records that it has evicted, which are kept encoded
	JournalBytes     int    // see replica.Config
	SliceBytes       int    // see handoff.Config; 0 unless the engine has kvstore.Bulk
	ChunkKeys        int    // see handoff.Config
	IndexBytes       int    // memory for the indexes of large sets and maps, for all shards together
	LargeVersions    int    // see replica.Config
	SmallTreeKeys    int    // see replica.Config
	PageKeys         int    // see replica.Config

	// ReadBytes limits the large values that the reads of clients have in flight, for all shards together. The rounds for guarded keys
	// have the same limit. 0 means the highest one.
	ReadBytes int64
	// SmallReadBytes replaces clientop.SmallReadBytes in tests.
	SmallReadBytes int

	GossipInterval time.Duration
	SuspectPhi     float64       // 0: the default
	DeadPhi        float64       // 0: the default
	LayoutDelay    time.Duration // how long the members must be unchanged before a new layout is planned
	LayoutAuto     bool
	Format         core.Format // see membership.Config
	Expect         int         // number of new nodes that form a cluster together; 0: the first one forms it
	Spare          bool        // join without partitions, to replace another node
	ForceServe     bool        // serve a disk that may be an old copy, without asking the peers
	HasSetAside    bool        // see membership.Config
	FixedAddr      bool        // see membership.Config
	Fenced         bool        // see membership.Config
	InMemory       bool        // see membership.Config
	Seeds          []string    // addresses; a new node with seeds joins their cluster and never forms one
	// AntiEntropyInterval is the maximum time between two comparisons with a peer. If it is 0, this node
	// starts none.
	AntiEntropyInterval time.Duration
	// ScrubInterval is the time in which all hash trees and indexes of rows are compared with the records; 0: never.
	ScrubInterval time.Duration
	// Kept has the ranges of the store whose discarded records the node keeps, until Control.SetKept says otherwise.
	Kept kvstore.Lost

	Buckets []time.Duration // bounds of the histograms of durations; empty: no histograms

	Breaker breaker.Config // of each peer; the zero value never opens
	Latency latency.Config // of the latencies that are kept for each peer; the zero value is the default

	TombstoneTTL      time.Duration // minimum time between a delete and the removal of its tombstone
	TombstoneInterval time.Duration // between two searches of a partition for tombstones

	// Admit limits background work by Admission. The zero value of Admission is the default.
	Admit     bool
	Admission admission.SlotLimits

	Space space.Thresholds // at which the disk counts as low or full; the zero value is the default

	CacheLimits core.CacheLimits // above which the node evicts keys
	// RedisDatabase0 is as in membership.Config.
	RedisDatabase0 decision.Database0
}

// Route returns the index of the shard that must handle an envelope from a peer, or −1 for Control.
func Route(e *core.Envelope, shards int) int {
	switch e.Msg.(type) {
	case *core.Gossip, *core.GossipReply, *core.Vote, *core.Voted:
		return -1
	}
	if e.Reply {
		if s := e.Req.Shard(); s < shards {
			return s
		}
		return -1
	}
	return int(e.Partition) % shards
}
