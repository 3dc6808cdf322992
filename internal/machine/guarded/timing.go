package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// waitedFor charges the time since the request's previous input to a peer, or to the disk if n is this node.
func (r *request) waitedFor(now core.Now, n id.Node) {
	if n == r.m.config.Self {
		r.Timing.Charge(now.Mono, core.CauseDisk)
	} else {
		r.Timing.ChargePeer(now.Mono, n)
	}
}

// waitedForAnswer is waitedFor when a proposer has answered.
func (r *request) waitedForAnswer(now core.Now, from id.Node, a *core.Proposed) {
	if a.Again { // the proposer has kept the request for a transaction, or for the turn of another write
		r.Timing.Charge(now.Mono, core.CauseHeldKey)
	} else {
		r.waitedFor(now, from)
	}
}

// waitedInVain is waitedFor when a timer has ended the wait.
func (r *request) waitedInVain(now core.Now) {
	// If this node is the proposer, its rounds know better who has not answered.
	if len(r.asked) > 0 && !r.awaits(r.m.config.Self) {
		r.waitedFor(now, r.asked[len(r.asked)-1])
	}
}

// hasClient reports whether a client of this node still waits for the proposal. After the answer, another goroutine may be
// reading its request.
func (p *proposal) hasClient() bool { return p.request != nil && p.request.id != 0 }

// waitedForVote charges the running proposals with the time until an owner has answered, or has run out of time.
func (r *rounds) waitedForVote(now core.Now, owner id.Node) {
	for _, p := range r.running {
		if p.hasClient() {
			p.request.waitedFor(now, owner)
		}
	}
}

// waitedInVain is waitedForVote when a timer has ended the wait. It charges an owner whose vote is missing.
func (r *rounds) waitedInVain(now core.Now) {
	for _, v := range r.voters {
		if v.answer == awaited {
			r.waitedForVote(now, v.node)
			return
		}
	}
}

// waitedForRound charges the waiting proposals with the time until their round begins.
func (r *rounds) waitedForRound(now core.Now) {
	for _, p := range r.waiting {
		if p.hasClient() {
			p.request.Timing.Charge(now.Mono, core.CauseHeldKey)
		}
	}
}
