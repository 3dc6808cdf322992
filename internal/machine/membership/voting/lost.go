package voting

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
)

// isReplaced reports whether the node of a voter has returned with another disk.
func (v *Voting) isReplaced(voter decision.Disk) bool {
	rec, ok := v.roster.Record(voter.Node)
	return ok && rec.Instance != voter.Instance
}

// replacedDisks returns the voters whose nodes have returned with empty disks. Their votes are
// lost. Otherwise a cluster of two nodes could never decide again after the loss of a disk.
func (v *Voting) replacedDisks(voters []decision.Disk) (lost []decision.Disk) {
	for _, voter := range voters {
		if v.isReplaced(voter) {
			lost = append(lost, voter)
		}
	}
	return lost
}

// VotersLost reports whether all voters that this node knows have lost their disks.
func (v *Voting) VotersLost() bool {
	voters := v.topology.Decisions.Voters
	for _, voter := range voters {
		if !v.isReplaced(voter) {
			return false
		}
	}
	return len(voters) > 0
}

// areLost reports whether all these voters are lost, and the present change may go on without them.
func (v *Voting) areLost(voters []decision.Disk) bool {
	remains := func(voter decision.Disk) bool { return !slices.Contains(v.proposal.Lost, voter) }
	return v.mayDecideWithoutVoters() && !slices.ContainsFunc(voters, remains)
}

// mayDecideWithoutVoters reports whether an operator has accepted a loss, or removes nodes by force.
func (v *Voting) mayDecideWithoutVoters() bool {
	// A node cannot tell that all voters are lost. It may have its decisions from a member that has been away, while the
	// cluster has got further voters. If new disks then decided by themselves, they would grant locks that the real
	// cluster has granted.
	return v.current.AcceptsLoss || len(v.current.Lost) > 0
}

// disksLeft returns the disks of the newest layout's members that decisions have not removed.
func (v *Voting) disksLeft(s *decision.State) []decision.Disk {
	return slices.DeleteFunc(v.roster.DisksOf(v.topology.Published.Newest()), func(d decision.Disk) bool {
		_, removed := s.FindRemoved(d)
		return removed
	})
}

// CanBeginLine reports whether the members can read the decisions of a new line. Dead members do not count, because they cannot
// be removed without a decision.
func (v *Voting) CanBeginLine() bool {
	if v.topology.Agreed() >= core.FormatDecisionLines {
		return true
	}
	isOlder := func(p *roster.Peer) bool {
		return p.Health.Status != core.Dead && p.Health.Format < core.FormatDecisionLines
	}
	return v.gossip.OwnFormat() >= core.FormatDecisionLines && !slices.ContainsFunc(v.roster.Peers, isOlder)
}

// beginLine returns a decision without voters as the first one of a new line.
func (v *Voting) beginLine(s decision.State) decision.State {
	if !v.CanBeginLine() {
		// A removal by force must also work during an upgrade from release 0.6.
		return s
	}
	s.Format = max(s.Format, uint32(core.FormatDecisionLines))
	return s.WithNewLine()
}
