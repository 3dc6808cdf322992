package operator

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// acceptLoss lets the cluster go on after it has lost all voters, or too many owners of guarded keys.
func (a *applier) acceptLoss() {
	if !a.st.VotersLost {
		a.acceptGuardedLoss()
		return
	}
	a.refusal = a.voterLossBlocker()
	if a.refusal != "" {
		return
	}
	for _, voter := range a.state.Voters {
		if m := a.st.Member(voter.Node); m != nil {
			a.state = a.state.WithNewDisk(m.Disk())
		}
	}
	a.note("the new disks vote from now on; members that know later decisions of the lost disks will stay a separate cluster")
	if a.st.Guarded().Lost == 0 {
		return
	}
	a.acceptGuardedLoss()
	if a.refusal != "" {
		// The new voters are decided all the same, because each further step needs them.
		a.note("guarded keys stay unavailable: %s", a.refusal)
		a.refusal = ""
	}
}

// voterLossBlocker returns why the loss of all voters cannot be accepted, or "".
func (a *applier) voterLossBlocker() string {
	self := a.st.Member(a.st.Self)
	var silent []string
	for i := range a.st.Members {
		m := &a.st.Members[i]
		hasAnswered := m.Status == core.Alive && m.Reached // its answer has brought all decisions that it knows
		if m.ID != self.ID && m.HomeID == self.HomeID && !hasAnswered {
			silent = append(silent, string(m.ID))
		}
	}
	switch {
	case len(silent) > 0:
		return "these members do not answer, and may know of further voters: " + strings.Join(silent, ", ") +
			"; start them, or use 'dynamo remove --force' with all that are permanently lost"
	case !a.change.Force:
		return "all voters that this node knows have lost their disks; if the cluster has members that this node does not know, " +
			"accepting the loss creates a second cluster, which lacks their keys and grants their locks again; " +
			"check that 'dynamo status' lists all members, stop the programs that hold locks, and use --force"
	}
	return ""
}
