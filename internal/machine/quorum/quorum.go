package quorum

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// State says how far a node is with its part in a request.
type State uint8

// The states of a node.
const (
	Idle    State = iota // It was not asked.
	Asked                // It was asked, and has not answered yet.
	Waiting              // The call has failed, and is repeated after a pause.
	Stale                // It has a newer layout, and is asked again with the next view or after a pause.
	Done                 // It has answered.
	Failed               // The call has failed, and is not repeated.
	Skipped              // It is an owner that looks dead or full, and is asked only if no other node is left.
)

// Voter is the part of one node in a request. During a layout change a node may have two parts, as an owner and as a
// fallback.
type Voter struct {
	Node id.Node
	// For is the owner for which the node votes as a fallback. It is empty if the node is asked as an owner.
	For   id.Node
	State State
	// Missed is set once a call to the node has failed. Fallbacks vote for it until it answers.
	Missed bool
	// Unfilled is set if the node had not copied the partition when it answered.
	Unfilled bool
}

// Kind says what the votes are.
type Kind uint8

// The kinds of votes.
const (
	Write  Kind = iota // A vote says that the node has stored a write. W are needed.
	Read               // A vote is the answer to a read. R are needed, and enough of them from filled owners.
	Repair             // A vote says that the node has stored what a read has found. R are needed.
)

// Rule says how many votes a request needs, and whose.
type Rule struct {
	Kind Kind
	// Sloppy is set if fallbacks may vote for owners.
	Sloppy bool
	// R and W are the settings of the node. A layout may override them.
	R, W int
	// Chosen is the number of votes that the client has asked for, or 0 if it has left that to the cluster.
	Chosen int
	// Least is the number of votes that is enough if no more nodes can be reached, or 0 if the whole quorum is needed.
	Least int
}

// Need returns the size of the quorum in a layout.
func (r *Rule) Need(l *ring.Layout) int {
	switch {
	case r.Chosen != 0:
		return min(r.Chosen, l.OwnerCount())
	case r.Kind == Write:
		return l.WriteQuorum(r.W)
	}
	return l.ReadQuorum(r.R)
}

// Cluster has the facts that only requests with a failed node need. They are looked up when they matter, because most
// requests never ask.
type Cluster interface {
	// Status returns whether a node looks alive.
	Status(n id.Node) core.Status
	// Fallbacks returns the nodes that may be asked to vote for an owner, and are not needed for another owner.
	Fallbacks() []id.Node
	// AnswersReads reports whether the owners in a layout have copied its data, so that they answer reads.
	AnswersReads(l *ring.Layout) bool
}

// Quorum is where the votes on a request stand at one moment. Its methods do not change it.
type Quorum struct {
	Rule
	Partition ring.Partition
	// Self is the coordinator. If it has a part without being an owner, it votes for an owner that has no other fallback.
	Self Voter
	// Peers are the other nodes that have a part. An owner without a part counts as Idle.
	Peers   []Voter
	Cluster Cluster
}

// owner returns the part of a node as an owner.
func (q *Quorum) owner(n id.Node) Voter {
	if n == q.Self.Node {
		return q.Self
	}
	for i := range q.Peers {
		if p := &q.Peers[i]; p.Node == n && p.For == "" {
			return *p
		}
	}
	return Voter{Node: n}
}
