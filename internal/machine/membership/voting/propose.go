package voting

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// Add adds an operator's change to those that wait.
func (v *Voting) Add(now core.Now, c Change, out *core.Out) {
	if len(v.changes) >= maxChanges {
		v.answerChange(&c, contract.CodeOverloaded, fmt.Sprintf("%d other changes are waiting; try again later", len(v.changes)), out)
		return
	}
	v.changes = append(v.changes, c)
	if v.proposal == nil || v.current.Request == nil {
		v.proposal, v.due = nil, now.Mono
	}
}

// Interpose proposes a change at once in place of the wanted one, unless an operator's change waits.
func (v *Voting) Interpose(now core.Now, c Change, out *core.Out) {
	if len(v.changes) == 0 {
		v.current = c
		v.propose(now, out)
	}
}

// answerChange answers the operator who has requested a change.
func (v *Voting) answerChange(c *Change, code contract.Code, detail string, out *core.Out) {
	if c.Request == nil {
		return
	}
	v.changes = slices.DeleteFunc(v.changes, func(o Change) bool { return o.Request == c.Request })
	out.Replies = append(out.Replies, clientop.Reply{Request: c.Request, Result: clientop.Result{Code: code}, Detail: detail, Notes: c.notes})
}

// Advance gives up changes that are late, and begins or repeats a proposal.
func (v *Voting) Advance(now core.Now, wanted *Wanted, out *core.Out) {
	for _, c := range slices.Clone(v.changes) {
		if c.Request.Deadline <= now.Mono {
			v.answerChange(&c, contract.CodeQuorum, v.describeSilent(), out)
			if v.current.Request == c.Request {
				v.proposal = nil
			}
		}
	}
	if now.Mono < v.nextProposal(wanted) {
		return
	}
	switch {
	case len(v.changes) == 0 && wanted.Apply == nil:
		v.proposal, v.due = nil, 0 // it is no longer needed
		return
	case v.proposal != nil:
		v.askVoters(now, v.proposal.Silent(), out)
		return
	case len(v.changes) > 0:
		v.current = v.changes[0]
	default:
		v.current = wanted.Change
	}
	v.propose(now, out)
}

// nextProposal returns when to begin or repeat a proposal.
func (v *Voting) nextProposal(wanted *Wanted) time.Duration {
	switch {
	case v.roster.Cluster == 0 || !v.roster.IsDurable() && v.topology.Decisions.Number == 0:
		return core.Never
	case v.proposal != nil || len(v.changes) > 0:
		return v.due
	case wanted.Apply == nil:
		return core.Never
	}
	return max(v.due, wanted.At)
}

// Next returns when Advance is due.
func (v *Voting) Next(wanted *Wanted) time.Duration {
	at := v.nextProposal(wanted)
	for _, c := range v.changes {
		at = min(at, c.Request.Deadline)
	}
	return at
}

// propose begins the first round of a new proposal.
func (v *Voting) propose(now core.Now, out *core.Out) {
	base := v.topology.Decisions
	if base.Number == 0 { // the disks come from release 0.1
		base = base.WithVoters(v.roster.DisksOf(v.topology.Published.Newest()))
	}
	v.round++
	v.proposal = decision.NewProposal(base, decision.Ballot{Round: v.round, Start: v.roster.Self.Start})
	v.proposal.Lost = slices.Concat(v.current.Lost, v.replacedDisks(base.Voters))
	v.found = false
	v.askVoters(now, base.Voters, out)
}

// askVoters asks some voters the question of the present round. If this node is a voter, its
// own vote counts when it is durable. If an operator has said that all voters are lost, nobody
// needs to agree.
func (v *Voting) askVoters(now core.Now, voters []decision.Disk, out *core.Out) {
	v.due = now.Mono + Timeout
	q := v.proposal.Question()
	if v.areLost(q.Base.Voters) {
		v.endRound(now, out)
		return
	}
	for _, voter := range voters {
		if voter == v.roster.Self.Disk() {
			a := v.vote(now, &q)
			v.own = &a
			v.OwnVotes++
		} else if p, ok := v.roster.Peer(voter.Node); ok && p.Record.Disk() == voter {
			v.gossip.SendVote(now, &p.Record, &core.Vote{Question: q}, out)
		}
	}
}

// takeVote counts a vote.
func (v *Voting) takeVote(now core.Now, from decision.Disk, a *decision.Answer, out *core.Out) {
	v.round = max(v.round, a.Promised.Round)
	if v.proposal == nil || a.Ballot != v.proposal.Question().Ballot {
		return
	}
	if !a.Yes { // a later proposal is under way
		pause := proposalPause << min(v.defeats, maxDefeats)
		v.proposal, v.due = nil, now.Mono+time.Duration(v.rng.Int64N(int64(2*pause)))
		v.defeats++
		return
	}
	v.proposal.Take(from, a)
	v.endRound(now, out)
}

// endRound begins the next round, or makes the decision, if enough voters have agreed.
func (v *Voting) endRound(now core.Now, out *core.Out) {
	if !v.proposal.Agreed() {
		return
	}
	value, second := v.proposal.Value()
	if second {
		v.decided(now, value, out)
		return
	}
	if value, v.found = v.proposal.Found(); !v.found {
		base := v.proposal.Question().Base
		next, notes, refusal := v.current.Apply(base)
		v.current.notes = notes
		switch {
		case refusal != "":
			v.proposal = nil
			v.answerChange(&v.current, contract.CodeRefused, refusal, out)
			return
		case next.Equal(&base) && base.Equal(&v.topology.Decisions): // it was decided before
			v.proposal = nil
			v.answerChange(&v.current, contract.CodeOK, "", out)
			return
		}
		// The disks of older releases have decided on older formats, which cannot encode all changes.
		next.Format = max(next.Format, uint32(core.FormatOldest))
		if v.areLost(next.Voters) {
			next = next.WithVoters(v.disksLeft(&next))
		}
		value = markForced(next, &base, len(v.current.Lost) > 0 && !v.proposal.ByMajority())
		if v.areLost(base.Voters) {
			value = value.WithNewLine()
		}
	}
	v.proposal.Propose(value)
	v.askVoters(now, v.proposal.Question().Base.Voters, out)
}

// markForced marks the new removals if they have no majority.
func markForced(next decision.State, base *decision.State, forced bool) decision.State {
	if !forced {
		return next
	}
	next.Removed = slices.Clone(next.Removed)
	for i := range next.Removed {
		if _, before := base.FindRemoved(next.Removed[i].Disk); !before {
			next.Removed[i].Forced = true
		}
	}
	return next
}

// decided handles the end of a proposal.
func (v *Voting) decided(now core.Now, value decision.State, out *core.Out) {
	current, found := v.current, v.found
	if out.Failed = v.Learn(now, v.roster.Self.ID, &value); out.Failed != nil || found {
		return // the change of the operator follows in the next proposal
	}
	v.answerChange(&current, contract.CodeOK, "", out)
}

// OwnVoteDurable counts this node's own vote.
func (v *Voting) OwnVoteDurable(now core.Now, out *core.Out) {
	if own := v.own; own != nil {
		v.own = nil
		v.takeVote(now, v.roster.Self.Disk(), own, out)
	}
}

// describeSilent says which voters a proposal waits for.
func (v *Voting) describeSilent() string {
	if v.proposal == nil {
		return "more than half of the nodes must agree, and they have not answered in time"
	}
	var silent []string
	for _, voter := range v.proposal.Silent() {
		silent = append(silent, string(voter.Node))
	}
	return fmt.Sprintf("more than half of the %d nodes must agree, and these have not: %s; start them, or name all nodes that are lost and use --force",
		len(v.proposal.Question().Base.Voters), strings.Join(silent, ", "))
}
