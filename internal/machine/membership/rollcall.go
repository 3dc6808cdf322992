package membership

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// maxRollCalls limits the requests to stop that wait for their roll calls.
	maxRollCalls = 16

	// rollCallTries is how often a silent member is asked, because messages can be lost.
	rollCallTries = 4
)

// rollCall asks all members for their records before a node may stop. The failure detector needs seconds to notice a crash or a
// network partition, and until then the status shows the member as alive, with an outdated record.
//
// The questions are ordinary gossip requests, which all releases answer. Their answers echo when they were sent.
type rollCall struct {
	request *clientop.Request
	// Only the answers to questions from the time begins count. The members that have not answered at the time ends count as dead.
	begins, ends time.Duration
	askAt        time.Duration
	answered     map[id.Node]uint64 // the Start of each process that has answered; never iterated
}

// beginRollCall takes a request to stop a node. It goes to the voters when the roll call has ended.
func (m *Machine) beginRollCall(now core.Now, q *clientop.Request, out *core.Out) {
	if len(m.rollCalls) == maxRollCalls {
		refuseChange(q, contract.CodeOverloaded, "too many requests to stop a node are waiting; try again later", out)
		return
	}
	length := min(m.gossip.MessageTimeout(), (q.Deadline-now.Mono)/2) // the voters need the other half
	if length <= 0 {
		refuseChange(q, contract.CodeRefused, "the timeout is too short to ask the other nodes; use at least 2s", out)
		return
	}
	m.rollCalls = append(m.rollCalls, &rollCall{request: q, begins: now.Mono, ends: now.Mono + length, askAt: now.Mono, answered: map[id.Node]uint64{}})
}

// noteRollCallAnswer notes a member's answer to a gossip request of this process.
func (m *Machine) noteRollCallAnswer(p *roster.Peer, e *core.Envelope) {
	for _, c := range m.rollCalls {
		// An answer to an earlier request may have been in transit while its sender died or stored a write.
		if m.gossip.IsOwn(e) && time.Duration(e.Start) >= c.begins {
			c.answered[p.Record.ID] = p.Record.Start
		}
	}
}

// advanceRollCalls asks the silent members again, and ends the roll calls that are complete or late.
func (m *Machine) advanceRollCalls(now core.Now, out *core.Out) {
	m.rollCalls = slices.DeleteFunc(m.rollCalls, func(c *rollCall) bool {
		isAwaited := func(p *roster.Peer) bool { return p.Health.Status != core.Dead && !c.hasAnswered(&p.Record) }
		if now.Mono >= c.ends || !slices.ContainsFunc(m.roster.Peers, isAwaited) {
			st := m.Status()
			st.Members = c.withSilentAsDead(&st)
			m.submitChange(now, &st, c.request, out)
			return true
		}
		if now.Mono >= c.askAt {
			c.askAt = now.Mono + max(time.Millisecond, (c.ends-c.begins)/rollCallTries)
			if m.roster.CanSend() {
				m.gossip.AskAll(now, isAwaited, out)
			}
		}
		return false
	})
}

// nextRollCall returns when advanceRollCalls is due.
func (m *Machine) nextRollCall() time.Duration {
	next := core.Never
	for _, c := range m.rollCalls {
		next = min(next, c.askAt, c.ends)
	}
	return next
}

func (c *rollCall) hasAnswered(rec *core.Member) bool {
	start, found := c.answered[rec.ID]
	return found && start == rec.Start
}

// withSilentAsDead returns a copy of the members in which only those are alive that have answered.
func (c *rollCall) withSilentAsDead(st *telemetry.ClusterStatus) []telemetry.MemberStatus {
	members := slices.Clone(st.Members)
	for i := range members {
		if member := &members[i]; member.ID != st.Self && !c.hasAnswered(&member.Member) {
			member.Status = core.Dead
		}
	}
	return members
}
