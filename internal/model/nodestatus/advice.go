package nodestatus

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Advice has the commands for lost nodes that this node would currently accept.
type Advice struct {
	Remove []string `json:"remove,omitempty"` // the dead members that it can remove
	// Force means that they can only be removed together and by force, which may lose acknowledged writes.
	Force      bool `json:"force,omitzero"`
	AcceptLoss bool `json:"accept_loss,omitzero"` // guarded keys have lost too many disks, and this node would allow layout accept-loss
	// RemoveDatacentres has the datacentres in which no node answers, and that it can remove by force.
	RemoveDatacentres []string `json:"remove_datacentres,omitempty"`
	// Drained has the leaving datacentres whose writes are all in this node's datacentre, and that one if it is drained itself.
	Drained []string `json:"drained,omitempty"`
}

// AdviceOf returns the advice of a node. allows reports whether operator.Apply allows a change.
func AdviceOf(st *telemetry.ClusterStatus, allows func(*clientop.Change) bool) (a Advice) {
	self := st.Member(st.Self)
	if !st.HasStarted() || self == nil || st.ExpelledBy != "" {
		return a
	}
	a.Drained = DrainedDatacentres(st)
	var dead []id.Node
	var names []string
	for i := range st.Members {
		if m := &st.Members[i]; m.Status == core.Dead && m.State != core.Left && m.HomeID == self.HomeID {
			dead, names = append(dead, m.ID), append(names, string(m.ID))
		}
	}
	switch {
	case len(dead) == 0, a.IsDrained(st.Decisions.Home):
	case canDecide(st, nil) && allows(&clientop.Change{Kind: clientop.RemoveNodes, Nodes: dead}):
		a.Remove = names
	case canDecide(st, dead) && allows(&clientop.Change{Kind: clientop.RemoveNodes, Nodes: dead, Force: true}):
		a.Remove, a.Force = names, true
	}
	for i := range st.OtherDatacentres {
		name := st.OtherDatacentres[i].Name()
		if name != "" && canDecide(st, nil) && allows(&clientop.Change{Kind: clientop.RemoveNodes, Datacentre: name, Force: true}) {
			a.RemoveDatacentres = append(a.RemoveDatacentres, name)
		}
	}
	a.AcceptLoss = st.Guarded().Lost > 0 && canDecide(st, nil) && allows(&clientop.Change{Kind: clientop.AcceptLoss, Force: true})
	return a
}

// canDecide reports whether the voters that are alive are enough for a decision that removes some nodes by force.
func canDecide(st *telemetry.ClusterStatus, forced []id.Node) bool {
	if st.VotersLost && len(forced) == 0 {
		return false
	}
	base := st.Decisions
	if base.Number == 0 { // the disks come from release 0.1, and the members of its layout vote
		for i := range st.Members {
			if m := &st.Members[i]; st.Layouts.HasPartitions(m.ID) {
				base.Voters = append(slices.Clip(base.Voters), m.Disk())
			}
		}
	}
	p := decision.NewProposal(base, decision.Ballot{})
	for _, voter := range base.Voters {
		switch m := st.Member(voter.Node); {
		case m == nil:
		case m.Disk() != voter || slices.Contains(forced, m.ID):
			p.Lost = append(p.Lost, voter)
		case m.Status == core.Alive:
			p.Take(voter, &decision.Answer{Yes: true})
		}
	}
	return p.Agreed()
}

// IsDrained reports whether a datacentre is drained, so that its nodes are expected to stop.
func (a *Advice) IsDrained(datacentre string) bool { return slices.Contains(a.Drained, datacentre) }

// covers reports whether there is advice for a whole datacentre, which replaces that for its dead members.
func (a *Advice) covers(datacentre string) bool {
	return a.IsDrained(datacentre) || slices.Contains(a.RemoveDatacentres, datacentre)
}

// ForDead says what to do about a dead member.
func (a *Advice) ForDead(node string) string {
	if a.Force || !slices.Contains(a.Remove, node) {
		return "start it"
	}
	return fmt.Sprintf("start it, or use 'dynamo remove %s' if it is lost", node)
}

// ByForce says how to go on with dead members and datacentres that can only be removed by force.
func (a *Advice) ByForce() (lines []string) {
	if a.Force {
		lines = append(lines, fmt.Sprintf(
			"only if the dead nodes are permanently lost, and not just cut off, use 'dynamo remove %s --force'; acknowledged writes may be lost",
			strings.Join(a.Remove, " ")))
	}
	for _, name := range a.RemoveDatacentres {
		advice := ForSilentDatacentre(name)
		if a.IsDrained(name) {
			advice = ForDrainedDatacentre(name)
		}
		lines = append(lines, fmt.Sprintf("no node in datacentre %s answers; %s", name, advice))
	}
	return lines
}

// ForSilentDatacentre says what to do about a datacentre in which no node answers.
func ForSilentDatacentre(name string) string {
	return fmt.Sprintf("repair the link or start its nodes; only if %s is permanently lost, and not just cut off, "+
		"use 'dynamo remove --datacentre %[1]s --force', which loses the writes that only %[1]s has", name)
}

// ForDrainedDatacentre is ForSilentDatacentre after a drain. The datacentre may only be cut off, and have cancelled the drain since.
func ForDrainedDatacentre(name string) string {
	return fmt.Sprintf("%s is drained, so if you have stopped its nodes, finish with 'dynamo remove --datacentre %[1]s --force'; "+
		"if they still run, or you have cancelled the drain, reconnect them instead", name)
}
