package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// A seal must outlast a change of the owners, because the owner with the failed write may stay.

// isVoid reports whether the seal in one of the answers shows that a state of the page was never decided.
func (p *page) isVoid(s core.AcceptedState) bool {
	isCovered := p.through.IsZero() || s.Key.Compare(p.through) <= 0
	return isCovered && slices.ContainsFunc(p.voters, func(v voter) bool { return isVoid(s.Ballot, p.stateAt(v.node, s.Key).Ballot, v.sealed) })
}

// dropVoidStates removes the void states from the answers, so that a copy does not bring them back.
func (c *copier) dropVoidStates() {
	valid := map[id.Node][]core.AcceptedState{}
	for node, states := range c.states {
		valid[node] = slices.DeleteFunc(slices.Clone(states), c.isVoid)
	}
	c.states = valid
}

// repairOwnVoidStates starts rounds for some keys of which this node has a void state, and reports whether there are any. An owner that
// stays when N shrinks could otherwise show such a state without asking an owner with the seal.
func (c *copier) repairOwnVoidStates(now core.Now, out *core.Out) bool {
	if c.guard.Forced { // the old owners may have no majority for a round
		return false
	}
	void := slices.DeleteFunc(slices.Clone(c.states[c.m.config.Self]), func(s core.AcceptedState) bool { return !c.isVoid(s) })
	for _, s := range void[:min(len(void), repairKeys)] {
		done := func(core.Now, *clientop.GuardedValue) {} // the next try of the page shows the result
		c.m.propose(now, &proposal{Propose: &core.Propose{Key: s.Key}, deadline: now.Mono + peercall.AnswerTime, done: done}, out)
	}
	return len(void) > 0
}

// noteSeal notes the seal that this node inherits with the present page. Without it, a majority of the next owners could lack the seal.
func (c *copier) noteSeal() {
	var highest core.Ballot
	for _, v := range c.voters {
		highest = max(highest, v.sealed)
	}
	if at := &c.left[0]; at.after.IsZero() || highest < at.sealed {
		at.sealed = highest
	}
}
