package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The reads of a drain that have the same owners form a group, and so do the writes. A group has one call to each owner, and one
// timer. Its members have neither.
//
// A group decides nothing. When its votes look like a quorum, each member copies the calls, and counts them by its own rules. At
// anything unusual a member leaves in the same way. It then is in the state that its own messages would have led to, so nothing is
// sent again.

// group is the task of a request in the background that calls the owners for its members.
type group struct {
	defaults
	// r is nil until the group is sent.
	r *request
	// request stands in for the request of a client.
	request core.Request
	writes  bool
	// members also has those that have left. Their field group tells them apart.
	members []*request
	// bytes is the size of the members' keys and sets.
	bytes int
	sent  *core.Group
	// hedgeAt is that of reading, and firstDeadline the earliest deadline of a member.
	hedgeAt, firstDeadline time.Duration
	// counted is set once the members have counted a quorum.
	counted bool
}

// member is a task that can be in a group.
type member interface {
	// question returns its part of the group's message, without the fields that name the request.
	question() core.GroupMember
	// askOwners asks the owners without a group.
	askOwners(now core.Now, out *core.Out)
}

func (g *group) begin(now core.Now, out *core.Out) outcome {
	r, first := g.r, g.members[0]
	r.Request, r.rule, r.minted = &g.request, first.rule, g.writes
	g.hedgeAt, g.firstDeadline = core.Never, core.Never
	g.sent = &core.Group{Writes: g.writes, Members: make([]core.GroupMember, len(g.members))}
	batch := uint64(0)
	for i, m := range g.members {
		q := m.task.(member).question()
		q.Req, q.Partition, q.Key = m.id, m.partition, m.Key
		g.sent.Members[i] = q
		r.Deadline, g.firstDeadline = max(r.Deadline, m.Deadline), min(g.firstDeadline, m.Deadline)
		if m.own.State == quorum.Asked {
			batch = max(batch, m.own.batch)
		}
	}
	r.awaitOwn(batch)
	l := r.c.view.ReadLayout()
	r.calls.addOwners(r.partition, l)
	asked := r.calls.peers
	if !g.writes {
		r.c.rank(asked)
		asked = asked[:min(len(asked), r.rule.Need(l)-1)]
	}
	for i := range asked {
		r.ask(now, &asked[i], out)
	}
	if !g.writes {
		r.Key, g.hedgeAt = first.Key, r.nextHedge(now)
		r.c.probeBeside(now, r, out)
	}
	return then(settle)
}

func (g *group) stop() { g.r.c.release(g) }

func (g *group) message(core.Now, *peer) (core.Message, int) { return g.sent, g.bytes }

// answered takes a GroupReply. Members that it does not name have another answer, so they leave before the vote counts.
func (g *group) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	reply, ok := m.(*core.GroupReply)
	if !ok {
		return then(wait)
	}
	answers := reply.Answers
	for i, m := range g.members {
		if len(answers) > 0 && answers[0].Req == g.sent.Members[i].Req {
			answers = answers[1:]
		} else if m.group == g && !bug.On(bug.GroupVotesForAll) {
			m.leaveGroup(now, out)
		}
	}
	g.r.calls.succeeded(now, p, out)
	return then(settle)
}

// settle lets the members count their votes when these are a quorum. Writes stay in the group until the last owner has answered.
func (g *group) settle(now core.Now, out *core.Out) outcome {
	r := g.r
	if r.calls.inState(quorum.Asked) == nil {
		return g.expire(now, out)
	}
	if g.counted {
		return then(wait)
	}
	if verdict, _ := r.quorum().Decide(r.layouts()); verdict == quorum.Undecided {
		return then(wait)
	}
	g.counted = true
	for _, m := range g.members {
		if m.group != g {
			continue
		}
		g.copyCalls(m)
		if o := m.task.settle(now, out); o.next != wait || !m.replied {
			m.group = nil
			m.run(now, o, out)
		}
	}
	return then(wait)
}

func (g *group) due() time.Duration { return min(g.hedgeAt, g.firstDeadline) }

// expire ends the group. Its members go on alone.
func (g *group) expire(now core.Now, out *core.Out) outcome {
	for _, m := range g.members {
		if m.group == g {
			m.leaveGroup(now, out)
		}
	}
	return then(finish)
}

// copyCalls gives a member the calls that it would have without the group.
func (g *group) copyCalls(m *request) {
	m.calls.peers = append(m.calls.peers[:0], g.r.calls.peers...)
	t, reads := m.task.(*reading)
	if !reads {
		return
	}
	t.hedgeAt = g.hedgeAt
	for i := range m.calls.peers {
		p := &m.calls.peers[i]
		p.known, p.knownDigest = m.found.own, t.digest
		if p.State == quorum.Done {
			p.answer = m.found.own
		}
	}
}

// leaveGroup lets a member go on alone. The request may have ended afterwards.
func (r *request) leaveGroup(now core.Now, out *core.Out) {
	g := r.group
	r.group = nil
	if g.r != nil {
		g.copyCalls(r)
	} else {
		g.members = slices.DeleteFunc(g.members, func(m *request) bool { return m == r })
		r.task.(member).askOwners(now, out)
	}
	r.run(now, then(settle), out)
}
