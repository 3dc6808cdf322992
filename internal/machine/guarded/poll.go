package guarded

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// poll is one question to the owners of a partition, by one guard.
type poll struct {
	guard     *decision.Guard
	partition ring.Partition
	asked     time.Duration // Mono
	voters    []voter

	// A round waits for the transfer of transferBytes until the Mono transferUntil. Both are 0 unless that is large.
	transferBytes int
	transferUntil time.Duration
}

// voter is a node that owns the partition in a live group.
type voter struct {
	node   id.Node
	answer answer
	disk   uint64      // with which it has answered
	ballot core.Ballot // that it has accepted
	quiet  bool        // it has promised no higher one
	full   bool        // it has promised, but has no space for a larger value
	// lacksData says that it was asked to accept a state without the data.
	lacksData bool
	// lostPromise says that it may have promised a higher ballot than its answer shows.
	lostPromise bool
	sealed      core.Ballot // as in core.Scanned
	// began is that of the state that it has accepted, and lived the age of the value there.
	began uint64
	lived time.Duration
}

// voted returns the disk with which the voter has answered.
func (v *voter) voted() decision.Disk { return decision.Disk{Node: v.node, Instance: v.disk} }

type answer uint8

const (
	awaited     answer = iota
	granted            // it has voted
	outbid             // it has promised a higher ballot
	refused            // it has no vote at present, or has another guard
	full               // it has no space
	unreachable        // it looks dead, or the message was not sent
	spare              // it is asked only if the others are not enough
)

// ask sends a question to the owners in some groups that are not dead. It returns how long they have for their answers.
func (m *Machine) ask(now core.Now, t *ticket, p *poll, groups []*decision.Group, question core.Message, bytes, tries int, out *core.Out) time.Duration {
	m.listVoters(now, p, groups)
	m.askSpares(now, t, p, question, out)
	return m.timeFor(p, bytes, tries)
}

// listVoters begins a poll of the owners in some groups. Each is spare or unreachable.
func (m *Machine) listVoters(now core.Now, p *poll, groups []*decision.Group) {
	p.guard, p.asked = m.view.Guard, now.Mono
	p.transferBytes, p.transferUntil = 0, 0
	p.voters = slices.Grow(p.voters[:0], len(groups[0].Owners(p.partition)))
	for _, g := range groups {
		for _, owner := range g.Owners(p.partition) {
			if p.find(owner.Node) != nil {
				continue
			}
			v := voter{node: owner.Node, answer: unreachable}
			if _, ok := m.reach(owner.Node); ok {
				v.answer = spare
			}
			p.voters = append(p.voters, v)
		}
	}
}

// askSpares sends a question to the voters that are spare.
func (m *Machine) askSpares(now core.Now, t *ticket, p *poll, question core.Message, out *core.Out) {
	for i := range p.voters {
		if v := &p.voters[i]; v.answer == spare {
			m.askVoter(now, t, p, v, question, out)
		}
	}
}

// timeFor returns how long the awaited voters have for their answers to a question with so many bytes.
func (m *Machine) timeFor(p *poll, bytes, tries int) time.Duration {
	var trip time.Duration
	for _, v := range p.voters {
		if v.answer == awaited {
			peer, _ := m.view.Peer(v.node)
			trip = max(trip, peer.Trip)
		}
	}
	return min(m.config.PeerTimeout<<min(tries, 4)+2*trip+peercall.Transfer(bytes, tries), id.MaxMessageAge)
}

func (m *Machine) askVoter(now core.Now, t *ticket, p *poll, v *voter, question core.Message, out *core.Out) {
	v.answer = awaited
	m.send(t.id, v.node, p.partition, now.Mono+id.MaxMessageAge, question, out)
}

func (p *poll) find(n id.Node) *voter {
	for i := range p.voters {
		if p.voters[i].node == n {
			return &p.voters[i]
		}
	}
	return nil
}

// note notes why a node has not voted. A vote stays, because a copy of the question may get another answer.
func (p *poll) note(n id.Node, why answer) {
	if v := p.find(n); v != nil && v.answer != granted {
		v.answer = why
	}
}

// noteRefusal notes a refusal. If the node has a newer guard, Control asks it for that.
func (p *poll) noteRefusal(from id.Node, r *core.Refused, out *core.Out) {
	if r.Why == core.RefusedStale {
		out.Reports = append(out.Reports, core.PeerReport{Peer: from, GuardAhead: true})
	}
	if r.Why == core.RefusedStorageFull {
		p.note(from, full)
	} else {
		p.note(from, refused)
	}
}

// has reports whether any node has this answer.
func (p *poll) has(a answer) bool {
	return slices.ContainsFunc(p.voters, func(v voter) bool { return v.answer == a })
}

// count returns how many owners in a group count. A vote counts only for the disk that has cast it.
func (p *poll) count(g *decision.Group, counts func(*voter) bool) int {
	return countFunc(g.Owners(p.partition), func(owner decision.Disk) bool {
		v := p.find(owner.Node)
		return v != nil && counts(v) && (v.answer != granted || v.disk == owner.Instance)
	})
}

// majority reports whether more than half of the owners in each live group count.
func (p *poll) majority(counts func(*voter) bool) bool {
	// While the owners change, the new ones may have copied the key already. If the old group decided a value alone,
	// it would be lost when the new group takes over.
	live := p.guard.Live
	return !slices.ContainsFunc(live, func(g *decision.Group) bool { return p.count(g, counts) < g.Majority(p.partition) })
}

func hasVoted(v *voter) bool  { return v.answer == granted }
func mayVote(v *voter) bool   { return v.answer == granted || v.answer == awaited }
func isReached(v *voter) bool { return v.answer != unreachable }

// obstacle returns why the question must not be repeated at once, or CodeOK.
func (p *poll) obstacle() contract.Code {
	switch {
	case !p.majority(isReached):
		return contract.CodeNoMajority
	case !p.majority(func(v *voter) bool { return isReached(v) && v.answer != full }):
		return contract.CodeStorageFull
	}
	return contract.CodeOK
}
