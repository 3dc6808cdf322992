package core

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Damage tells a shard which damaged records the store has found. They may belong to other
// shards, or be overwritten already.
type Damage struct {
	Keys [][]byte // store keys
	More bool     // there are more damaged records than Keys names
}

// ErrOldDisk stops a node whose disk is an old copy: other members remember newer data. The
// node must set the data aside and start with an empty disk.
var ErrOldDisk = errors.New("the data directory holds an old copy of this node's data")

// ErrReverted stops a node whose process has gone back in time, for example because a virtual
// machine was restored together with its memory. It could mint the same dot twice. The node can
// be started again. If the error is also an ErrOldDisk, the data is too old, and none of it can
// be kept.
var ErrReverted = errors.New("this process was set back with its machine")

// ErrRemoved stops a node whose disk was removed from the cluster. The node must set the data
// aside. It can join again with an empty disk.
var ErrRemoved = errors.New("this node's data directory was removed from the cluster")

// Out collects the effects of one batch of inputs. The event loop that owns it reuses its
// slices, but not the memory that they point to.
//
// The shell carries out the effects in this order: it commits Writes as one atomic batch.
// It sends Sends and Replies at once, and SendsHeld and RepliesHeld when this batch and
// all earlier ones are durable.
type Out struct {
	Writes []kvstore.Write
	// Ingest has records of keys that the store lacks, in its order. The engine writes them as a whole, after this batch is
	// durable and beside later ones. Until they are durable, each read or write between their first and last key waits. Then
	// the shard is told. It has one ingest at a time, as the last effect of a drain.
	Ingest []kvstore.Write
	// Fence, from Control, makes all earlier releases refuse the data directory. That must be durable before any other effect.
	Fence bool
	// Sync says that the batch must be committed with Sync, whatever the settings say.
	Sync        bool
	Sends       []Envelope
	SendsHeld   []Envelope
	Replies     []clientop.Reply
	RepliesHeld []clientop.Reply
	Changed     []ring.Position // from a shard to those who wait for these topics
	Reports     []PeerReport    // from a shard to Control
	Shards      []ShardReport   // from a shard to Control
	Loads       []LoadReport    // from a shard to Control
	Statuses    []StatusChange  // from Control to those who watch the peers
	Older       []id.Node       // from Control to the log: peers whose programs are too old for the cluster
	// Reached has addresses, from Control, at which a peer is said to listen again. The
	// transport must try them at once, before it sends anything.
	Reached []string
	// Redial has addresses, from Control, that have led to the wrong node. After all sends, the
	// transport closes its connections to them, so that the next message resolves their names
	// again.
	Redial []string
	// Spans belong to traced requests. Those of SpansHeld end when this batch and all earlier
	// ones are durable.
	Spans, SpansHeld []Span
	// Prefetches run outside the loop. A machine adds only those that PrefetchMode asks for.
	Prefetches []PrefetchJob
	// PrefetchMode is an input: the shell sets it, and Reset keeps it.
	PrefetchMode PrefetchMode
	// Failed is set if the store has failed or has an unreadable record. The node must stop,
	// because its state is unknown.
	Failed error
}

// Reset removes all effects, so that out can be used for the next batch of inputs.
func (o *Out) Reset() {
	clear(o.Writes)
	clear(o.Sends)
	clear(o.SendsHeld)
	clear(o.Older)
	o.Writes = o.Writes[:0]
	o.Sends = o.Sends[:0]
	o.SendsHeld = o.SendsHeld[:0]
	clear(o.Replies)
	clear(o.RepliesHeld)
	o.Replies = o.Replies[:0]
	o.RepliesHeld = o.RepliesHeld[:0]
	clear(o.Changed)
	o.Changed = o.Changed[:0]
	clear(o.Reports)
	o.Reports = o.Reports[:0]
	clear(o.Shards)
	o.Shards = o.Shards[:0]
	clear(o.Loads)
	o.Loads = o.Loads[:0]
	clear(o.Statuses)
	o.Statuses = o.Statuses[:0]
	o.Older = o.Older[:0]
	clear(o.Reached)
	o.Reached = o.Reached[:0]
	clear(o.Redial)
	o.Redial = o.Redial[:0]
	clear(o.Spans)
	clear(o.SpansHeld)
	o.Spans, o.SpansHeld = o.Spans[:0], o.SpansHeld[:0]
	clear(o.Prefetches)
	o.Prefetches = o.Prefetches[:0]
	clear(o.Ingest)
	o.Ingest, o.Failed, o.Sync, o.Fence = o.Ingest[:0], nil, false, false
}

// SendAfter sends a message when a batch is durable, or at once if batch is 0.
func (o *Out) SendAfter(batch uint64, e *Envelope) {
	if batch != 0 {
		o.SendsHeld = append(o.SendsHeld, *e)
	} else {
		o.Sends = append(o.Sends, *e)
	}
}

// StatusChange is a change of a peer's status. From is NoStatus for a new peer, and To for one
// that has left.
type StatusChange struct {
	Peer     id.Node
	From, To Status
	// Announced is set if the peer has said that it stops, and when it returns after that.
	Announced bool
}

// PeerReport tells Control how a peer has answered a shard.
type PeerReport struct {
	Peer   id.Node
	OK     uint32 // answers, refusals included
	Failed uint32 // failed sends and timeouts; each try of a call counts
	// Latency is the response time of one request; 0: none is reported.
	Latency time.Duration
	// Calls are the results for the peer's breaker.
	Calls Calls
	// Ahead is the peer's stamp if it is newer than the shard's view, otherwise zero. Control
	// then gossips with the peer at once.
	Ahead Stamp
	// GuardAhead says the same of the peer's decision.Guard.
	GuardAhead bool
	// Voted is the highest Envelope.Voted of the peer, or 0.
	Voted uint64
}

// ShardReport tells Control the state of a shard.
type ShardReport struct {
	Shard  int
	Stamp  Stamp     // of the view that the shard uses
	Synced ring.Name // the layout whose gained partitions the shard has all copied
	// Pulls counts the partitions that this shard gains in the current layout change, and
	// PullsLeft those that it has not copied yet.
	Pulls, PullsLeft int
	Fill             Fill
	// Copying counts the partitions, gained or not filled, whose sources the shard has not all read yet.
	Copying int
	// Compared is the View.Disks for which the shard has compared its partitions, or 0.
	Compared uint64
	// Moved counts the bytes of keys and values that this shard has fetched as a new owner, or
	// sent because it owns them no longer.
	Moved uint64
	// UnownedPartitions is the number of partitions that have unowned keys on this node.
	UnownedPartitions int
	Alarms            Alarms
	Trees             TreeReport
	Hints             HintReport
	Undelivered       Undelivered // only its owners and partitions
	Repairs           RepairReport

	Removal  Removal
	Guarded  GuardedReport
	Forwards ForwardReport
	Links    []Link // only of the first shard; immutable
}

// RepairReport counts the read repairs of a shard or a node since the start of the process.
type RepairReport struct {
	Sent    uint64 // sibling sets that were sent to owners
	Own     uint64 // repairs of this node's own replica
	Dropped uint64 // repairs that were left to anti-entropy because of the memory limit
	Waited  uint64 // blocking reads that had to wait for repairs
	Failed  uint64 // repairs that an owner refused or did not acknowledge in time
}

// Plus returns the sum of r and o.
func (r RepairReport) Plus(o RepairReport) RepairReport {
	return RepairReport{
		Sent: r.Sent + o.Sent, Own: r.Own + o.Own, Dropped: r.Dropped + o.Dropped, Waited: r.Waited + o.Waited, Failed: r.Failed + o.Failed,
	}
}

// HintReport describes the hints and markers of a shard or a node. Stored, Delivered, Refused,
// Expired and Lost count since the start of the process.
type HintReport struct {
	Bytes, Limit uint64 // current size, and its limit
	Records      uint64
	Pending      []HintsPending // by target, sorted; immutable
	Stored       uint64         // keys that a target was added for
	Delivered    uint64         // keys that a target has durably stored
	Refused      uint64         // hints that exceeded the limit
	Expired      uint64         // markers that have expired
	Lost         uint64         // records that were damaged on the disk
}

// HintsPending is the number of keys with a hint or marker for one owner.
type HintsPending struct {
	Target id.Node
	Keys   uint64
}

// Plus returns the sum of h and o.
func (h HintReport) Plus(o HintReport) HintReport {
	return HintReport{
		Bytes: h.Bytes + o.Bytes, Limit: h.Limit + o.Limit, Records: h.Records + o.Records,
		Pending: plusPending(h.Pending, o.Pending),
		Stored:  h.Stored + o.Stored, Delivered: h.Delivered + o.Delivered,
		Refused: h.Refused + o.Refused, Expired: h.Expired + o.Expired, Lost: h.Lost + o.Lost,
	}
}

func plusPending(a, b []HintsPending) []HintsPending {
	sum := slices.Clone(a)
	for _, p := range b {
		i, found := slices.BinarySearchFunc(sum, p.Target, func(h HintsPending, n id.Node) int { return cmp.Compare(h.Target, n) })
		if found {
			sum[i].Keys += p.Keys
		} else {
			sum = slices.Insert(sum, i, p)
		}
	}
	return sum
}

// Alarms counts events that should never happen, since the start of the process.
type Alarms struct {
	// LostData counts received sets that have a dot of this node's current epoch which it has
	// not minted: its disk has lost data.
	LostData uint64
	// Conflicts counts sets that were refused because a known dot had other data.
	Conflicts uint64
}

// Plus returns the sum of a and o.
func (a Alarms) Plus(o Alarms) Alarms {
	return Alarms{LostData: a.LostData + o.LostData, Conflicts: a.Conflicts + o.Conflicts}
}
