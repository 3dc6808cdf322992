package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// waitedFor charges the time since the request's previous input to a peer, or to the disk if n is this node.
func (r *request) waitedFor(now core.Now, n id.Node) {
	r.m.chargeWait(now, &r.Timing, n)
}

func (m *Machine) chargeWait(now core.Now, t *clientop.Timing, n id.Node) {
	if n == m.config.Self {
		t.Charge(now.Mono, clientop.CauseDisk)
	} else {
		t.ChargePeer(now.Mono, n)
	}
}

// waitedForAnswer is waitedFor when a proposer has answered.
func (r *request) waitedForAnswer(now core.Now, from id.Node, a *core.Proposed) {
	if a.Again { // the proposer has kept the request for a transaction, or for the turn of another write
		r.Timing.Charge(now.Mono, clientop.CauseHeldKey)
	} else {
		r.waitedFor(now, from)
	}
}

// waitedInVain is waitedFor when a timer has ended the wait.
func (r *request) waitedInVain(now core.Now) {
	switch {
	case r.awaits(r.m.config.Self): // this node is the proposer, so its rounds know who has not answered
		if rounds := r.m.rounds[string(r.key.Data())]; rounds != nil {
			rounds.waitedInVain(now)
		}
	case len(r.asked) > 0:
		r.waitedFor(now, r.asked[len(r.asked)-1])
	case len(r.unanswered) > 0:
		r.waitedFor(now, r.unanswered[0].to)
	}
}

// hasClient reports whether a client of this node still waits for the proposal. After the answer, another goroutine may be
// reading its request.
func (p *proposal) hasClient() bool { return p.request != nil && p.request.id != 0 }

// waitedForVote charges the proposals of the present round with the time until an owner has answered.
func (r *rounds) waitedForVote(now core.Now, owner id.Node) {
	chargeProposals(now, r.running, owner)
	if r.step == preparing { // the round's proposals start running only after the promises
		chargeProposals(now, r.waiting, owner)
	}
}

// waitedInVain is waitedForVote when the wait has ended without a majority. A missing vote delays the proposals of later rounds too.
func (r *rounds) waitedInVain(now core.Now) {
	if r.has(outbid) {
		return // another proposer wants the key, which waitedForRound charges
	}
	if owner, ok := r.missingVoter(); ok {
		chargeProposals(now, r.running, owner)
		chargeProposals(now, r.waiting, owner)
	}
}

func chargeProposals(now core.Now, proposals []*proposal, owner id.Node) {
	for _, p := range proposals {
		if p.hasClient() {
			p.request.waitedFor(now, owner)
		}
	}
}

// missingVoter returns an owner that has not voted, preferably one whose answer is still awaited.
func (p *poll) missingVoter() (owner id.Node, ok bool) {
	for _, v := range p.voters {
		if v.answer == awaited {
			return v.node, true
		}
		if v.answer != granted {
			owner = v.node
		}
	}
	return owner, owner != ""
}

// waitedInVain charges a list with the time until a timer has ended its wait.
func (l *listing) waitedInVain(now core.Now) {
	if owner, ok := l.missingVoter(); ok {
		l.m.chargeWait(now, &l.request.Timing, owner)
	} else {
		l.request.Timing.Charge(now.Mono, clientop.CauseQueue)
	}
}

// waitedForRound charges the waiting proposals with the time until their round begins.
func (r *rounds) waitedForRound(now core.Now) {
	for _, p := range r.waiting {
		if p.hasClient() {
			p.request.Timing.Charge(now.Mono, clientop.CauseHeldKey)
		}
	}
}
