package telemetry

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/histogram"
)

// Counters are the counts of one machine since the start of the process, for metrics. The
// machine that owns them increments plain fields, so counting needs no lock, lookup or
// allocation. The shell copies the struct to take a snapshot.
type Counters struct {
	// Requests counts answered client requests by Op and Code, except those that a full queue
	// refused.
	Requests [clientop.Ops][contract.Codes]uint64
	// Quorums counts the quorums that this node has run as a coordinator. Fallbacks counts the
	// votes of fallbacks in the quorums that were met.
	Quorums   [QuorumKinds][QuorumResults]uint64
	Fallbacks [QuorumKinds]uint64
	// Reduced counts requests that succeeded with fewer votes than their quorum, because no more nodes
	// could be reached.
	Reduced [QuorumKinds]uint64
	// Divergent counts reads that found siblings.
	Divergent uint64
	// Hedges counts the additional owners that were asked because others were slow.
	Hedges uint64
	// Forwarded counts writes that were sent to an owner, and Executed those that were received
	// and run.
	Forwarded, Executed uint64
	// Limits counts how often each limit was reached.
	Limits [Limits]uint64
	// ExpiredRequests and ExpiredMessages count client requests and peers' messages that were
	// dropped before they began, because too little time was left.
	ExpiredRequests, ExpiredMessages uint64

	Gossip      GossipCounters
	AntiEntropy AntiEntropyCounters
	Calls       CallCounters
	Records     CacheCounters
	Guarded     GuardedCounters

	// Dropped counts copies of values that have expired, whose data this node has dropped.
	Dropped uint64

	// SkippedRows counts the deleted and expired rows that ranges have read.
	SkippedRows uint64
	// LargestPartition is the number of keys in the partition with the most, with rows and tombstones.
	LargestPartition uint64

	// Keys is an estimate of the keys that this node stores. The shell fills it.
	Keys uint64

	// The shell fills Durations and Drains. Durations has the time from the arrival of a
	// request until its answer leaves the event loop, by Op. Drains has the time that the loop
	// took for each batch of inputs. Both include reads of the disk.
	Durations [clientop.Ops]histogram.Histogram
	Drains    histogram.Histogram
}

// GossipCounters are the counts of package membership.
type GossipCounters struct {
	Rounds    uint64              // regular rounds
	Durations histogram.Histogram // time from a gossip request to its answer
	Foreign   uint64              // messages from other clusters
	Invalid   uint64              // messages or records that no valid node sends
	Expired   uint64              // messages that arrived after their deadline
	Taken     uint64              // records of an instance whose ID a live instance already uses
	Plans     uint64              // layouts that this node has planned
	Failed    uint64              // failed attempts to plan a layout
	Stalls    uint64              // times that this node itself has stalled
}

// AntiEntropyCounters are the counts of package antientropy that core.TreeReport does not have.
type AntiEntropyCounters struct {
	Durations histogram.Histogram // of exchanges with a peer that have ended
	Failed    uint64              // exchanges that ended because the peer gave no valid answer
}

// CacheCounters are the counts of the replicas' record caches.
type CacheCounters struct {
	Hits, Misses uint64 // reads of records, without those that belong to a write
	Bytes        uint64 // current size
}

// Add adds the counts of o to c.
func (c *Counters) Add(o *Counters) {
	for op := range c.Requests {
		plus(c.Requests[op][:], o.Requests[op][:])
		c.Durations[op].Add(&o.Durations[op])
	}
	for kind := range c.Quorums {
		plus(c.Quorums[kind][:], o.Quorums[kind][:])
	}
	plus(c.Fallbacks[:], o.Fallbacks[:])
	plus(c.Reduced[:], o.Reduced[:])
	plus(c.Limits[:], o.Limits[:])
	c.ExpiredRequests += o.ExpiredRequests
	c.ExpiredMessages += o.ExpiredMessages
	c.Divergent += o.Divergent
	c.Hedges += o.Hedges
	c.Forwarded += o.Forwarded
	c.Executed += o.Executed
	c.Gossip.add(&o.Gossip)
	c.AntiEntropy.Durations.Add(&o.AntiEntropy.Durations)
	c.AntiEntropy.Failed += o.AntiEntropy.Failed
	c.Drains.Add(&o.Drains)
	c.Keys += o.Keys
	c.Guarded = c.Guarded.Plus(o.Guarded)
	c.Dropped += o.Dropped
	c.SkippedRows += o.SkippedRows
	c.LargestPartition = max(c.LargestPartition, o.LargestPartition)
	c.Records.Hits += o.Records.Hits
	c.Records.Misses += o.Records.Misses
	c.Records.Bytes += o.Records.Bytes
	c.Calls.Retries += o.Calls.Retries
	c.Calls.Probes += o.Calls.Probes
}

func (g *GossipCounters) add(o *GossipCounters) {
	g.Durations.Add(&o.Durations)
	g.Rounds += o.Rounds
	g.Foreign += o.Foreign
	g.Invalid += o.Invalid
	g.Expired += o.Expired
	g.Taken += o.Taken
	g.Plans += o.Plans
	g.Failed += o.Failed
	g.Stalls += o.Stalls
}

func plus(to, from []uint64) {
	for i, n := range from {
		to[i] += n
	}
}

// CallCounters count retries of calls to peers, and latency probes.
type CallCounters struct {
	Retries uint64 // repeated tries of a call
	Probes  uint64 // reads whose only purpose was to measure the latency of an owner
}

// GuardedCounters count the work for guarded keys.
type GuardedCounters struct {
	Rounds    uint64 // rounds that have ended with a result, reads included
	Conflicts uint64 // tries that have lost against a higher ballot
	Short     uint64 // rounds that have decided with one question
	FellBack  uint64 // short rounds that have failed, and were repeated with two questions
	Forwarded uint64 // requests that this node has passed to another one
	Repeated  uint64 // times that it has asked a further node, because one has not answered
	Copied    uint64 // keys that it has copied as a new owner
	Erased    uint64 // records of keys that do not exist, which it has removed
}

// Plus returns the sum of c and o.
func (c GuardedCounters) Plus(o GuardedCounters) GuardedCounters {
	return GuardedCounters{
		Rounds: c.Rounds + o.Rounds, Conflicts: c.Conflicts + o.Conflicts, Forwarded: c.Forwarded + o.Forwarded,
		Repeated: c.Repeated + o.Repeated, Copied: c.Copied + o.Copied, Erased: c.Erased + o.Erased,
		Short: c.Short + o.Short, FellBack: c.FellBack + o.FellBack,
	}
}
