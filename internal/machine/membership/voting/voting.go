package voting

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/topology"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// Timeout is how long a proposal waits for answers before it asks again.
	Timeout = time.Second

	// maxChanges limits the changes of operators that wait at the same time.
	maxChanges = 16

	// proposalPause is the mean pause after a proposal that a later one has defeated. It doubles
	// with each defeat, up to maxDefeats times, so that proposers do not defeat each other for
	// ever.
	proposalPause = 100 * time.Millisecond
	maxDefeats    = 6
)

// Voting is this node's part in the next decision. Only its methods change the fields.
type Voting struct {
	Votes      decision.Votes // what this node has promised; it must be stored
	AcceptedAt time.Duration  // when this node has accepted Votes.Value, or 0 since its start
	// Revision counts the changes of Votes. OwnVotes counts this node's answers to its own
	// proposals. After each, call OwnVoteDurable when the current batch is durable.
	Revision, OwnVotes uint64

	topology *topology.Topology
	roster   *roster.Roster
	gossip   *gossip.Gossip
	rng      *rand.Rand
	counters *telemetry.GossipCounters

	changes []Change // of operators, the oldest first
	round   uint64   // the highest one of a ballot that this node knows

	proposal *decision.Proposal // nil: this node proposes nothing
	current  Change             // what the proposal is for
	found    bool               // the proposal completes an earlier value instead
	due      time.Duration      // when to ask again, or to begin the next proposal
	defeats  int                // proposals in a row that later ones have defeated
	own      *decision.Answer   // this node's answer to the proposal, until it is durable
}

// Change is a change of the decisions.
type Change struct {
	Request *clientop.Request // nil: this node wants it without an operator
	Lost    []decision.Disk   // voters that the operator removes by force
	// AcceptsLoss lets the change be decided without votes if all voters have lost their disks.
	AcceptsLoss bool
	// Apply returns the changed decisions. If it refuses, it says why.
	Apply func(decision.State) (next decision.State, notes []string, refusal string)

	notes []string // for the operator
}

// Wanted is a change that needs no operator. The zero value is none.
type Wanted struct {
	Change
	At time.Duration // when this node proposes it
}

// New returns a Voting with the votes that a store has.
func New(votes decision.Votes, t *topology.Topology, r *roster.Roster, g *gossip.Gossip, rng *rand.Rand, counters *telemetry.GossipCounters) *Voting {
	return &Voting{Votes: votes, topology: t, roster: r, gossip: g, rng: rng, counters: counters}
}

// Reset forgets the votes and the proposal, because this node has another cluster or datacentre. The
// changes of operators go on waiting.
func (v *Voting) Reset(now core.Now) {
	v.Votes, v.proposal, v.own, v.defeats, v.due = decision.Votes{}, nil, nil, 0, now.Mono
	v.Revision++
}

// HasAccepted reports whether this node has accepted the next decision. It may be decided
// already.
func (v *Voting) HasAccepted() bool {
	return v.Votes.Number == v.topology.Decisions.Number+1 && v.Votes.Value.Number != 0
}

// Learn takes newer decisions from another member. It returns an error if they have removed
// this node's disk, or if this program is too old for them.
func (v *Voting) Learn(now core.Now, from id.Node, s *decision.State) error {
	// A removal counts whatever its number is. Beside new disks, a removed node can have made as many decisions as the cluster.
	// But it keeps its data if an operator has removed the sender too.
	isRemoved := topology.Removes(s, &v.roster.Self) && !v.topology.Decisions.HasRemoved(from)
	if s.Number <= v.topology.Decisions.Number && !isRemoved {
		return nil
	}
	if err := topology.CheckFormat(s); err != nil {
		return err
	}
	if expelled, err := v.topology.ObeyRemoval(&v.roster.Self, from, s); expelled || err != nil {
		return err
	}
	v.proposal, v.own, v.defeats, v.due = nil, nil, 0, now.Mono
	newly := v.topology.NewlyRemoved(s)
	v.topology.Learn(s)
	v.roster.Obey(now, s, newly)
	return nil
}

// vote answers a question and changes the votes.
func (v *Voting) vote(now core.Now, q *decision.Question) decision.Answer {
	a := v.Votes.Answer(&v.topology.Decisions, q)
	if a.Yes {
		v.AcceptedAt = now.Mono
		v.Revision++
	}
	v.round = max(v.round, q.Ballot.Round)
	return a
}

// HandleVote answers a member's question when the vote is durable.
func (v *Voting) HandleVote(now core.Now, e *core.Envelope, q *decision.Question, out *core.Out) {
	p, ok := v.roster.Peer(e.From)
	if !ok || p.Record.Instance != e.Instance {
		v.counters.Invalid++ // it was removed, or its record has not arrived yet
		return
	}
	if !v.isOfOwnHistory(&q.Base) {
		return
	}
	addr := p.Record.Addr
	if out.Failed = v.Learn(now, e.From, &q.Base); out.Failed != nil {
		return
	}
	v.gossip.ReplyVoted(now, e, addr, &core.Voted{Answer: v.vote(now, q)}, out)
}

// HandleVoted handles a voter's answer.
func (v *Voting) HandleVoted(now core.Now, e *core.Envelope, a *decision.Answer, out *core.Out) {
	if p, ok := v.roster.Peer(e.From); !ok || p.Record.Instance != e.Instance || a.Decided.Number > 0 && !v.isOfOwnHistory(&a.Decided) {
		return
	}
	if out.Failed = v.Learn(now, e.From, &a.Decided); out.Failed == nil {
		v.takeVote(now, decision.Disk{Node: e.From, Instance: e.Instance}, a, out)
	}
}

// isOfOwnHistory reports whether decisions that came with a vote have this node's datacentre and line.
func (v *Voting) isOfOwnHistory(s *decision.State) bool {
	return v.isOfOwnDatacentre(s) && !v.topology.Diverges(v.topology.HomeID, s.Number, s.Line)
}

// isOfOwnDatacentre reports whether decisions that came with a vote are those of this node's datacentre.
func (v *Voting) isOfOwnDatacentre(s *decision.State) bool {
	// The voters of a new datacentre leave their old one at different times, and votes do not name a datacentre. After a
	// late vote, the new datacentre would otherwise follow the decisions of the old one. Decisions about a division come
	// by gossip.
	return s.Home == v.topology.Decisions.Home
}
