package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Fallbacks vote for owners, so R owners may all lack an acknowledged write until its hints are delivered. Members gossip for which
// partitions and owners they have hints or markers. A read also asks these holders, while an owner that may answer it is among their
// targets. It needs none of their answers, so a holder that fails only delays it.

const (
	// holderShare is the part of its remaining time for which a request waits for holders.
	holderShare = 4

	// maxGuessedHolders limits the members that a read asks without knowing which hints they have. Hints go to the first live
	// nodes of a preference list.
	maxGuessedHolders = 12
)

// holders has the nodes that may have writes of a partition which its owners lack.
type holders struct {
	// owners have these writes in their replicas, so the read waits for their answers, even if it has its quorum.
	owners []id.Node
	// others are asked for their hints before the read begins. withReplicas are those of them that may also have replicas.
	others, withReplicas []id.Node
	// until is the Mono from which the request waits for no holder.
	until time.Duration
}

// findHolders sets the holders of the request's partition, and reports whether some must be asked before the owners.
func (r *request) findHolders(now core.Now) bool {
	v, h := r.c.view, &r.holders
	if len(v.HintHolders) == 0 && h.until == 0 {
		return false
	}
	*h = holders{until: now.Mono + (r.Limit()-now.Mono)/holderShare}
	for i := range v.HintHolders {
		switch holder := &v.HintHolders[i]; {
		case !r.mayLackHintsOf(holder):
		case v.ReadLayout().Owns(holder.ID, r.partition):
			h.owners = append(h.owners, holder.ID)
		default:
			h.others = append(h.others, holder.ID)
			if holder.Unowned || v.Layouts.Owns(holder.ID, r.partition) {
				h.withReplicas = append(h.withReplicas, holder.ID)
			}
		}
	}
	return len(h.others) > 0
}

// mayLackHintsOf reports whether a holder can be asked, and may have hints or markers for an owner that may answer the request.
func (r *request) mayLackHintsOf(holder *core.HintHolder) bool {
	if !holder.MayHavePartition(r.partition) || r.c.status(holder.ID) != core.Alive {
		return false
	}
	l := r.c.view.ReadLayout()
	if !holder.Known && len(r.c.view.HintHolders) > maxGuessedHolders {
		return slices.Contains(l.AppendPreference(nil, r.partition, maxGuessedHolders), holder.ID)
	}

	// Hints for a dead owner stay as long as it does. They do not matter, because each quorum of the other owners has a node
	// that has stored the write itself, or has a hint of its own.
	return slices.ContainsFunc(l.Owners(r.partition), func(owner id.Node) bool {
		return holder.MayHaveOwner(owner) && r.c.status(owner) != core.Dead
	})
}

// afterHolders returns the step that reads the key, or one that asks holders before it.
func (r *request) afterHolders(now core.Now, reads step) outcome {
	if r.findHolders(now) {
		return outcome{next: gather, after: reads}
	}
	return then(reads)
}

// askOwningHolders asks the owners that have hints or markers for other owners.
func (r *request) askOwningHolders(now core.Now, out *core.Out) {
	for _, n := range r.holders.owners {
		if p := r.calls.owner(n); p != nil && p.State == quorum.Idle {
			r.ask(now, p, out)
		}
	}
}

// awaitsOwningHolder reports whether a read that has its quorum must still wait for such an owner.
func (r *request) awaitsOwningHolder() bool {
	return slices.ContainsFunc(r.holders.owners, func(n id.Node) bool {
		state := r.stateOf(n)
		return state == quorum.Asked || state == quorum.Stale
	})
}

// due returns when a read stops waiting for owners that have hints.
func (h *holders) due() time.Duration {
	if len(h.owners) == 0 {
		return core.Never
	}
	return h.until
}

// tick ends that wait if it is time to.
func (h *holders) tick(now core.Now) {
	if h.until <= now.Mono {
		h.owners = nil
	}
}

// gathering asks the holders that are not owners for their hints, and then for the replicas that their markers stand for. The owners
// are read afterwards. In any other order, a write that is being delivered could be missed at both ends.
type gathering struct {
	defaults
	r *request
	// after is the step that follows. list is the task of that step if the request reads a page, and nil if it reads a key.
	after step
	list  *listing
	// hints is set during the first question.
	hints bool
}

func (g *gathering) begin(now core.Now, out *core.Out) outcome {
	g.r.calls.policy = policy{retries: true}
	g.hints = true
	return g.ask(now, g.r.holders.others, out)
}

// ask asks some nodes the present question.
func (g *gathering) ask(now core.Now, nodes []id.Node, out *core.Out) outcome {
	r := g.r
	g.endQuestion(now, out)
	for _, n := range nodes {
		switch {
		case n != r.own.Node:
			r.ask(now, r.calls.add(newOwner(n)), out)
		case g.list != nil:
			g.list.readOwn(g.hints, out)
		default:
			r.readOwn(now, g.hints, out)
		}
	}
	return then(settle)
}

// endQuestion makes the answers void that have not arrived yet.
func (g *gathering) endQuestion(now core.Now, out *core.Out) {
	r := g.r
	r.trace.giveUp(now, r.calls.peers, out)
	r.renew()
	r.calls.release(out)
	r.own.State = quorum.Idle
}

func (g *gathering) message(core.Now, *peer) (core.Message, int) {
	if g.list != nil {
		return g.list.question(g.hints), g.list.answerBytes()
	}
	m := &core.Read{Key: g.r.Key, Hints: g.hints}
	g.r.limitAnswer(m)
	return m, g.r.found.merged.Size()
}

func (g *gathering) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if g.list == nil {
		return g.r.mergeAnswer(now, p, m, out)
	}
	reply, ok := m.(*core.Listed)
	if !ok {
		return then(wait)
	}
	g.list.noteAnswer(now, p, !reply.Same && g.list.fits(&reply.Page) && g.list.merge(&reply.Page), out)
	return then(settle)
}

func (g *gathering) durable() {
	if g.list == nil {
		g.r.mergeOwn()
	}
}

// settle asks the next question when the present one is answered, and ends the task after the last one.
func (g *gathering) settle(now core.Now, out *core.Out) outcome {
	r := g.r
	if g.list != nil && r.own.State == quorum.Done {
		g.list.mergeOwn()
	}
	switch {
	case r.holders.until <= now.Mono:
	case r.quorum().AwaitsVotes():
		return then(wait)
	case g.hints && len(r.holders.withReplicas) > 0:
		g.hints = false
		return g.ask(now, r.holders.withReplicas, out)
	}
	g.endQuestion(now, out)
	return outcome{next: g.after, list: g.list}
}

func (g *gathering) due() time.Duration { return g.r.holders.until }

func (g *gathering) expire(now core.Now, out *core.Out) outcome {
	result := g.r.withoutVotes(contract.CodeTimeout)
	if g.list != nil {
		return g.list.end(now, result, out)
	}
	return finishWith(result)
}

// relayout begins the request again, since it may have other holders and owners.
func (g *gathering) relayout(now core.Now, out *core.Out) outcome {
	g.endQuestion(now, out)
	if g.list != nil {
		g.list.gathered = false
		return outcome{next: g.after, list: g.list}
	}
	return g.r.readAgain()
}
