package membership

import (
	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/voting"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Change handles an operator's request to change the cluster. The reply comes when the change
// is decided or refused.
func (m *Machine) Change(now core.Now, q *clientop.Request, out *core.Out) {
	m.gossip.DetectStall(now)
	switch {
	case m.roster.Cluster == 0 || len(m.topology.Published.Live) == 0:
		refuseChange(q, contract.CodeNotReady, "this node is not in a cluster yet", out)
	case m.topology.Forming():
		refuseChange(q, contract.CodeNotReady, "this node waits for "+m.joiner.DescribeForming(), out)
	case q.Change.Kind == clientop.StopNode && !m.started:
		refuseChange(q, contract.CodeNotReady, "this node waits for "+m.waitReason(), out)
	case q.Change.Kind == clientop.StopNode:
		m.beginRollCall(now, q, out)
	default:
		m.submitChange(now, new(m.Status()), q, out)
	}
	m.finishStep(now, out)
}

// submitChange gives a change to the voters. It is judged by the status st.
func (m *Machine) submitChange(now core.Now, st *telemetry.ClusterStatus, q *clientop.Request, out *core.Out) {
	c := m.votingChange(now, st, q.Change)
	c.Request = q
	switch {
	case st.Layouts.Newest() == nil: // it has left its cluster during a roll call
		refuseChange(q, contract.CodeNotReady, "this node is not in a cluster yet", out)
	case st.VotersLost && !c.AcceptsLoss && len(c.Lost) == 0:
		refuseChange(q, contract.CodeQuorum, "all voters that this node knows have lost their disks, so nothing can be decided; 'dynamo status' says how to continue", out)
	default:
		m.voting.Add(now, c, out)
	}
}

func refuseChange(q *clientop.Request, code contract.Code, why string, out *core.Out) {
	out.Replies = append(out.Replies, clientop.Reply{Request: q, Result: clientop.Result{Code: code}, Detail: why})
}

// votingChange returns a change as the voters decide on it.
func (m *Machine) votingChange(now core.Now, st *telemetry.ClusterStatus, change *clientop.Change) voting.Change {
	c := voting.Change{AcceptsLoss: change.Kind == clientop.AcceptLoss && st.VotersLost}
	for _, n := range change.Nodes {
		if rec, ok := m.roster.Record(n); ok && (change.Kind == clientop.RemoveNodes || change.Kind == clientop.ReplaceNode) && m.roster.IsDead(n) && change.Force {
			c.Lost = append(c.Lost, rec.Disk())
		}
	}
	c.Apply = func(s decision.State) (decision.State, []string, string) {
		if change.Kind == clientop.AcceptLoss { // the next owners may not be decided yet
			if next := m.guarding.Next(0); next != nil {
				s = m.guarding.Change(next)(s)
			}
		}
		if change.Datacentre != "" {
			// The datacentre may be the only one that has recorded the latest meaning, and its decisions go with it.
			s.Database0 = s.Database0.Newer(m.topology.Database0())
		}
		return operator.Apply(st, now.Wall, change, s)
	}
	return c
}
