package decision

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// voter is a node in the tests: its decisions and its votes, both on disk.
type voter struct {
	disk  Disk
	state State
	votes Votes
}

// proposer is a node with a proposal under way.
type proposer struct {
	*voter
	proposal *Proposal
	want     func(State) State
	round    uint64
}

func disks(n int) []Disk {
	var all []Disk
	for i := range n {
		all = append(all, Disk{id.Node(fmt.Sprintf("n%d", i+1)), 1})
	}
	return all
}

// Proposers compete while messages are lost, repeated and delayed, and proposers give up at
// any time. No two nodes ever learn different decisions with the same number, and each
// decision builds on the previous one.
func TestOneDecisionForEachNumber(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		size := 2 + rng.IntN(5)
		first := State{Number: 1}.WithVoters(disks(size))
		decided := map[uint64]State{1: first}
		learn := func(v *voter, s State) {
			if known, ok := decided[s.Number]; ok && !known.Equal(&s) {
				t.Fatalf("seed %d: decision %d is %+v for %s, and %+v for others", seed, s.Number, s, v.disk.Node, known)
			}
			decided[s.Number] = s
			if v.state.Number < s.Number {
				v.state = s
			}
		}
		var voters []*voter
		for _, d := range disks(size) {
			voters = append(voters, &voter{disk: d, state: first})
		}
		proposers := make([]*proposer, 1+rng.IntN(3))
		for i := range proposers {
			lost := disks(size)[rng.IntN(size)]
			proposers[i] = &proposer{voter: voters[rng.IntN(size)], want: func(s State) State {
				if len(s.Voters) == 1 {
					return s
				}
				return s.WithRemoved(Removal{Disk: lost})
			}}
		}
		type message struct {
			to   *voter
			by   *proposer
			ask  Question
			from Disk
			say  *Answer
		}
		var network []message
		for range 400 {
			p := proposers[rng.IntN(len(proposers))]
			if p.proposal == nil || rng.IntN(40) == 0 {
				p.round++
				p.proposal = NewProposal(p.state, Ballot{p.round, uint64(slices.Index(proposers, p))})
				for _, v := range voters {
					network = append(network, message{to: v, by: p, ask: p.proposal.Question()})
				}
			}
			if len(network) == 0 {
				continue
			}
			i := rng.IntN(len(network))
			m := network[i]
			if rng.IntN(5) > 0 { // otherwise it arrives again later
				network = slices.Delete(network, i, i+1)
			}
			if rng.IntN(10) == 0 {
				continue // lost
			}
			if m.say == nil {
				learn(m.to, m.ask.Base)
				say := m.to.votes.Answer(&m.to.state, &m.ask)
				network = append(network, message{by: m.by, from: m.to.disk, say: &say})
				continue
			}
			p = m.by
			p.round = max(p.round, m.say.Promised.Round)
			if m.say.Decided.Number > 0 {
				learn(p.voter, m.say.Decided)
				p.proposal = nil
				continue
			}
			if p.proposal == nil {
				continue
			}
			p.proposal.Take(m.from, m.say)
			if !p.proposal.Agreed() {
				continue
			}
			if value, ok := p.proposal.Value(); ok {
				learn(p.voter, value)
				p.proposal = nil
				continue
			}
			value, ok := p.proposal.Found()
			if !ok {
				value = p.want(p.state)
			}
			p.proposal.Propose(value)
			for _, v := range voters {
				network = append(network, message{to: v, by: p, ask: p.proposal.Question()})
			}
		}
	}
}

// Without a majority a decision can only be forced if all voters agree that remain.
func TestForcedDecision(t *testing.T) {
	base := State{Number: 1}.WithVoters(disks(5))
	p := NewProposal(base, Ballot{1, 1})
	p.Lost = disks(5)[2:]
	yes := &Answer{Ballot: Ballot{1, 1}, Yes: true}
	p.Take(disks(5)[0], yes)
	if p.Agreed() || len(p.Silent()) != 1 {
		t.Errorf("one of two remaining voters is enough; %v are silent", p.Silent())
	}
	p.Take(disks(5)[1], yes)
	if !p.Agreed() || p.ByMajority() {
		t.Error("all remaining voters are not enough, or count as a majority")
	}
	normal := NewProposal(base, Ballot{1, 1})
	normal.Take(disks(5)[0], yes)
	normal.Take(disks(5)[1], yes)
	if normal.Agreed() {
		t.Error("two of five voters decide")
	}
}

// Four of five voters have lost their disks, so two proposers each need only the vote of the fifth.
func TestDecisionWithoutAMajorityIsKept(t *testing.T) {
	all := disks(5)
	base := State{Number: 1}.WithVoters(all)
	for name, c := range map[string]struct {
		first State
		kept  bool
	}{
		"a change":                      {base.WithLeaving(Leaving{Disk: all[1]}), true},
		"the removal of the last voter": {base.WithRemoved(Removal{Disk: all[0]}), false},
	} {
		var votes Votes
		ask := func(p *Proposal) {
			q := p.Question()
			a := votes.Answer(&base, &q)
			if p.Take(all[0], &a); !p.Agreed() {
				t.Fatalf("%s: the last voter is not enough", name)
			}
		}
		first, second := NewProposal(base, Ballot{1, 1}), NewProposal(base, Ballot{2, 2})
		first.Lost, second.Lost = all[1:], all[1:]
		ask(first)
		first.Propose(c.first)
		ask(first)
		ask(second)
		decided, _ := first.Value()
		if found, ok := second.Found(); ok != c.kept || !found.Equal(&decided) {
			t.Errorf("%s: the second proposer must complete %+v: %t", name, found, ok)
		}
	}
}
