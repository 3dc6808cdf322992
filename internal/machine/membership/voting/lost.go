package voting

import (
	"slices"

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
