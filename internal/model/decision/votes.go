package decision

import (
	"cmp"
	"slices"
)

// Ballot names a proposal. Of two proposals the one with the higher ballot wins.
type Ballot struct {
	Round uint64
	Start uint64 // of the proposer's process, so that no two proposals have the same ballot
}

// Compare orders ballots by their rounds.
func (b Ballot) Compare(o Ballot) int {
	return cmp.Or(cmp.Compare(b.Round, o.Round), cmp.Compare(b.Start, o.Start))
}

// Votes is what a voter has promised about the next decision. It must be durable before
// another node hears of it.
type Votes struct {
	Number   uint64 // of the decision; votes on earlier ones are void
	Promised Ballot // earlier ballots get no vote
	Accepted Ballot // of Value
	Value    State  // accepted in the second round; its Number is 0 if there is none
}

// Question is a question of a proposer to a voter.
type Question struct {
	Ballot Ballot
	Base   State // what the proposer knows as decided; the question is about the next decision
	Value  State // to accept, in the second round; in the first one its Number is 0
}

// Answer is the answer of a voter.
type Answer struct {
	Ballot Ballot // of the question
	Second bool   // the question was one of the second round
	Yes    bool
	// Promised is the highest ballot of this voter. Without Yes, it is the reason for the refusal.
	Promised Ballot
	// Accepted and Value are what the voter has accepted before, in the answer to the first round.
	Accepted Ballot
	Value    State
	// Decided is set if the voter knows a newer decision than the proposer.
	Decided State
}

// Answer answers a question and changes the votes accordingly. decided is what the voter
// knows as decided, and at least the question's Base.
func (v *Votes) Answer(decided *State, q *Question) Answer {
	a := Answer{Ballot: q.Ballot, Second: q.Value.Number != 0}
	if decided.Number > q.Base.Number {
		a.Decided = *decided
		return a
	}
	if next := q.Base.Number + 1; v.Number != next {
		*v = Votes{Number: next}
	}
	a.Promised = v.Promised
	if q.Ballot.Compare(v.Promised) < 0 {
		return a
	}
	a.Yes, a.Promised, a.Accepted, a.Value = true, q.Ballot, v.Accepted, v.Value
	v.Promised = q.Ballot
	if a.Second {
		v.Accepted, v.Value = q.Ballot, q.Value
	}
	return a
}

// Proposal is an attempt to make the next decision.
type Proposal struct {
	question Question
	yes      []Disk // voters that have agreed in this round
	accepted Ballot // of found
	found    State  // the value with the highest ballot that a voter has accepted before

	// Lost has the voters that a forced decision removes. If all others agree, they need not be
	// a majority. It is empty if the decision is not forced.
	Lost []Disk
}

// NewProposal returns a proposal for the decision after base. The ballot must be new.
func NewProposal(base State, b Ballot) *Proposal {
	return &Proposal{question: Question{Ballot: b, Base: base}}
}

// Question returns what to ask the voters in this round.
func (p *Proposal) Question() Question { return p.question }

// Take counts the answer of a voter. It ignores answers to other proposals, and refusals.
func (p *Proposal) Take(from Disk, a *Answer) {
	if !a.Yes || a.Ballot != p.question.Ballot || a.Second != (p.question.Value.Number != 0) || slices.Contains(p.yes, from) || !slices.Contains(p.question.Base.Voters, from) {
		return
	}
	p.yes = append(p.yes, from)
	if !a.Second && a.Value.Number != 0 && p.accepted.Compare(a.Accepted) < 0 {
		p.accepted, p.found = a.Accepted, a.Value
	}
}

// ByMajority reports whether more than half of the voters have agreed in this round.
func (p *Proposal) ByMajority() bool {
	// Any two majorities share a voter. With fewer votes both sides of a network cut could decide, and for example
	// remove each other.
	return 2*len(p.yes) > len(p.question.Base.Voters)
}

// Agreed reports whether enough voters have agreed in this round.
func (p *Proposal) Agreed() bool { return p.ByMajority() || len(p.Lost) > 0 && len(p.Silent()) == 0 }

// Silent returns the voters that have not agreed and are not lost.
func (p *Proposal) Silent() []Disk {
	return slices.DeleteFunc(slices.Clone(p.question.Base.Voters), func(d Disk) bool {
		return slices.Contains(p.yes, d) || slices.Contains(p.Lost, d)
	})
}

// Found returns the value that must be decided before any other one, because it may be
// decided already. Without a majority, a value that removes one of the remaining voters does not count:
// only the lost voters can have decided it, and they may run as another cluster.
func (p *Proposal) Found() (State, bool) {
	// A proposal without a majority also completes what the remaining voters have accepted. Otherwise two proposers could
	// each get their votes, for different decisions with one number, and no further decision would ever be made.
	removed := func(d Disk) bool { _, ok := p.found.FindRemoved(d); return ok }
	return p.found, p.found.Number != 0 && (p.ByMajority() || !slices.ContainsFunc(p.yes, removed))
}

// Propose begins the second round with a value.
func (p *Proposal) Propose(value State) {
	value.Number = p.question.Base.Number + 1
	p.question.Value, p.yes = value, nil
}

// Value returns the value of the second round. ok is false in the first one.
func (p *Proposal) Value() (value State, ok bool) {
	return p.question.Value, p.question.Value.Number != 0
}
