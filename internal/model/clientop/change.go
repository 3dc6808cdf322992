package clientop

import (
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Change is what an operator wants to change in the cluster. Each one may be repeated.
type Change struct {
	Kind  ChangeKind
	Nodes []id.Node // that it is about: one, or several for RemoveNodes; none for the kinds from SetReplicas on
	// Replacement takes over the partitions of a ReplaceNode.
	Replacement id.Node
	// Replicas and Quorums are the new N, R and W of a SetReplicas. Zero quorums mean majorities.
	Replicas int
	Quorums  ring.Quorums
	// Copies has the N of each datacentre of a SetReplicas, instead of Replicas. It divides the cluster.
	Copies []Copies
	// Fallbacks is the limit of a SetFallbacks, or ring.AllFallbacks.
	Fallbacks int
	// Database0 is the new meaning of a SetDatabase0.
	Database0 decision.Meaning
	// Datacentre is removed as a whole by RemoveNodes, or drained by DrainDatacentre, if it has its own copies.
	Datacentre string
	// Force removes nodes although writes may be lost, or although fewer than half of the
	// members agree. It also changes Redis database 0, or divides the cluster, although that database has keys.
	Force bool
}

// Copies is the number of copies of each key in a datacentre.
type Copies struct {
	Datacentre string
	Replicas   int
}

// ChangeKind is the kind of a Change.
type ChangeKind uint8

// The kinds.
const (
	_ ChangeKind = iota
	// LeaveNode makes a node give its data to others, so that it can be stopped for good.
	LeaveNode
	// RemoveNodes removes nodes that are lost. The others have copies of their data.
	RemoveNodes
	// ReplaceNode gives the partitions of a node to one that has none. The old node leaves, or is
	// removed if it does not answer.
	ReplaceNode
	// StopNode reserves a short time in which a node may stop, if the cluster can be without it.
	StopNode
	// SetReplicas changes the number of copies of each key.
	SetReplicas
	// CancelChange cancels the current layout change, and keeps nodes that are leaving. During a drain it cancels only that.
	CancelChange
	// AcceptLoss goes on with what is left, after all voters or too many owners of guarded keys have lost their disks. It needs Force.
	AcceptLoss
	// SetFallbacks limits the fallbacks of each partition in this node's datacentre.
	SetFallbacks
	// DrainDatacentre makes the Datacentre refuse clients, and give all its writes to the other datacentres.
	DrainDatacentre
	// SetDatabase0 changes which keys Redis clients find in database 0.
	SetDatabase0
)

// String returns the name of the kind, as in logs.
func (k ChangeKind) String() string {
	switch k {
	case LeaveNode, DrainDatacentre:
		return "leave"
	case RemoveNodes:
		return "remove"
	case ReplaceNode:
		return "replace"
	case StopNode:
		return "stop"
	case SetReplicas:
		return "replicas"
	case SetFallbacks:
		return "fallbacks"
	case SetDatabase0:
		return "redis-database-0"
	case CancelChange:
		return "cancel"
	case AcceptLoss:
		return "accept-loss"
	}
	return "unknown change"
}
