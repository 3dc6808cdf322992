package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// spreading passes a write of another datacentre on to the owners of this one.
type spreading struct {
	defaults
	r *request
	// from is the Relay of the other datacentre.
	from *core.Envelope
	// put stands in for the request of a client.
	put clientop.Request
	replication
	// batch is the batch after which the set is durable at this node.
	batch uint64
}

// Spread merges a set that another datacentre has sent, and passes it on. The answer follows when each owner in this datacentre
// has the set durably, or this node a marker for it (scenario relay-lost).
func (c *Coordinator) Spread(now core.Now, e *core.Envelope, out *core.Out) {
	m := e.Msg.(*core.Relay)
	l := c.view.Layouts.Newest()
	partition := l.At(m.Key.Position())
	if !l.Owns(c.shard.Self, partition) {
		c.refuse(now, e, core.RefusedNotOwner, out)
		return
	}
	r := c.newRequest()
	if r == nil {
		c.refuse(now, e, core.RefusedOverloaded, out)
		return
	}
	written, batch, why := c.mergeRelayed(m, out)
	if why != 0 {
		c.free = append(c.free, r.id.Slot())
		c.refuse(now, e, why, out)
		return
	}
	put := clientop.Request{Op: clientop.OpPut, Key: m.Key, Deadline: min(e.Deadline, now.Mono+id.MaxMessageAge)}
	r.runInBackground(now, &spreading{r: r, from: e, put: put, replication: written, batch: batch}, partition, out)
}

// mergeRelayed merges a relay into this node's replica, and returns what the other owners get.
func (c *Coordinator) mergeRelayed(m *core.Relay, out *core.Out) (_ replication, batch uint64, why core.Refusal) {
	if m.Summary != nil {
		if merged, batch := c.local.MergeSummary(m.Key, m.Summary, out); merged != nil {
			return replication{summary: m.Summary, large: merged}, batch, 0
		}
	} else if set, ok := c.local.Complete(m.Key, m.Set, m.Whole, out); ok {
		batch, why = c.local.Apply(m.Key, set, out)
		return replication{set: set, difference: m.Set, digest: m.Whole}, batch, why
	}
	return replication{}, 0, core.RefusedDifference
}

func (s *spreading) begin(now core.Now, out *core.Out) outcome {
	s.r.Request = &s.put
	s.r.awaitOwn(s.batch)
	s.askOwners(now, out)
	return then(settle)
}

func (s *spreading) relayout(now core.Now, out *core.Out) outcome {
	s.askOwners(now, out)
	return then(wait)
}

// askOwners sends the set to the owners in this datacentre that have no part in the request yet.
func (s *spreading) askOwners(now core.Now, out *core.Out) {
	r, c := s.r, s.r.c
	live := c.view.Layouts.Live
	if slices.ContainsFunc(c.view.OtherDatacentres, func(o core.Datacentre) bool { return c.view.Fills(&o) }) {
		live = live[1:] // the owners in the older layout belong to the datacentre that this one copies from
	}
	for _, l := range live {
		for _, owner := range l.Owners(r.partition) {
			if owner == c.shard.Self || r.calls.owner(owner) != nil {
				continue
			}
			p := r.calls.add(newOwner(owner))
			if c.status(owner) == core.Dead || r.lacksSpace(owner) {
				p.State = quorum.Failed
			} else {
				r.ask(now, p, out)
			}
		}
	}
}

func (s *spreading) message(_ core.Now, p *peer) (core.Message, int) {
	m, bytes := s.forOwner(s.put.Key, p)
	return &m, bytes
}

func (s *spreading) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	if _, ok := m.(*core.Applied); !ok {
		return then(wait)
	}
	s.r.calls.succeeded(now, p, out)
	return then(settle)
}

func (s *spreading) settle(now core.Now, out *core.Out) outcome {
	if s.r.own.State != quorum.Done {
		return then(wait)
	}
	if s.r.calls.isOpen() {
		// The other datacentre does not send an acknowledged write again. If this node answered before the other owners
		// and then lost its disk, they would not get the write.
		return then(wait)
	}
	return s.end(now, out)
}

func (s *spreading) expire(now core.Now, out *core.Out) outcome {
	if s.r.own.State != quorum.Done {
		return then(finish) // the sender tries another owner
	}
	return s.end(now, out)
}

// end stores markers for the owners that have missed the write. The answer waits until they are durable.
func (s *spreading) end(now core.Now, out *core.Out) outcome {
	r := s.r
	var missed []id.Node
	for i := range r.calls.peers {
		if p := &r.calls.peers[i]; p.State != quorum.Done {
			missed = append(missed, p.Node)
		}
	}
	if len(missed) > 0 {
		r.c.local.Mark(now, r.Key, missed, out)
	}
	return s.answer(now, out)
}

// answer answers the other datacentre when all that this node has written is durable.
func (s *spreading) answer(now core.Now, out *core.Out) outcome {
	invariant.Require(s.r.own.State == quorum.Done, "another datacentre is told of a copy only when it is durable")
	answer := s.r.c.reply(now, s.from, &core.Relayed{})
	answer.CanWait = true // no client waits for it
	out.SendsHeld = append(out.SendsHeld, answer)
	return then(finish)
}
