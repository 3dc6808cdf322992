package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// BarrierStep is a step of a barrier, which package barrier describes. The numbers are part of the protocol.
type BarrierStep uint8

// The steps, in order.
const (
	NoBarrier  BarrierStep = iota
	StepBegin              // all nodes note the time; in a drain, the source's nodes finish the requests of their clients
	StepHints              // the source's nodes deliver their hints and unowned keys
	StepCross              // each owner in the source compares its partitions with an owner in the target
	StepSpread             // the target's owners compare their partitions with each other
	StepSync               // all nodes make durable what they have stored
	StepPassed             // all nodes learn that the barrier is complete
)

// The messages of barriers.
type (
	// Barrier asks a shard to do a step, and how far it is. The source is the sender's datacentre, and the envelope's partition is
	// the index of the shard. It may be repeated. Reply: BarrierReply, or Refused if the receiver knows other Members.
	Barrier struct {
		Target   string          // ID of the datacentre
		Serial   uint64          // grows with each barrier of the sender's process
		Members  uint64          // digest of the layouts, drains and processes of both datacentres
		Skipped  []id.Node       // dead members that take no part, sorted
		Progress BarrierProgress // has the step to do; the rest is for the status
	}
	// BarrierReply says how much of a step is left.
	BarrierReply struct {
		Shards    uint32  // of the sender's node
		Left      uint32  // partitions or comparisons; 0: the step is complete
		WaitsFor  id.Node // a node that the rest needs
		Cancelled bool    // the barrier must begin again
	}
)

func (*Barrier) message()      {}
func (*BarrierReply) message() {}

// BarrierProgress says how far a barrier is.
type BarrierProgress struct {
	Step     BarrierStep
	Left     uint32  // sum of the latest replies
	WaitsFor id.Node // one of the nodes that the step needs; empty: none is known
}

// Link is what a node knows of the replication from one datacentre to another one. It belongs to one of the two.
type Link struct {
	Source, Target string // IDs of the datacentres
	// Measured says that a barrier has passed since the start of this process. The target's owners then have all writes that
	// the source has acknowledged before the Mono Through, except those stored by or for the Skipped nodes.
	Measured bool
	Through  time.Duration
	Skipped  []id.Node
	// Drained is the source's decision.State.Drain if the target has all of its writes, otherwise 0.
	Drained  uint64
	Progress BarrierProgress // of the next barrier
}
