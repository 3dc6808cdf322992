package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

const (
	// maxBulk bounds the bulk requests under way in a shard, so that other background work gets slots too.
	maxBulk = 4

	// maxWaitingBulk bounds the bulk requests that wait for a slot. A client of the HTTP API has a few dozen lists.
	maxWaitingBulk = 256
)

// bulk has the requests of a shard's clients for many keys: lists, and the slices of restores. Each needs a background
// slot, because it costs as much as hundreds of gets, and waits for one until its deadline.
type bulk struct {
	pool  *admission.SlotPool
	slots [maxBulk]bulkSlot
	// waiting has the requests without a slot, in the order of their arrival.
	waiting []*clientop.Request
	// gate is for the first waiting request.
	gate core.PrefetchGate
}

// bulkSlot is a background slot for one request after the other.
type bulkSlot struct {
	admission.Slot
	// used is set while a request runs in the slot.
	used bool
}

// due returns when a waiting request may begin or is late.
func (b *bulk) due() time.Duration {
	at := core.Never
	if len(b.waiting) == 0 {
		return at
	}
	for _, q := range b.waiting {
		at = min(at, q.Deadline)
	}
	for i := range b.slots {
		if s := &b.slots[i]; !s.used {
			at = min(at, max(b.pool.RetryAt(&s.Slot), b.gate.RetryAt()))
		}
	}
	return at
}

// SubmitBulk takes a client's list or slice. The next Tick begins it, if there is a slot.
func (c *Coordinator) SubmitBulk(q *clientop.Request, out *core.Out) {
	switch {
	case c.view.ReadLayout() == nil, c.isOfOtherCluster(q):
		c.refuseRequest(q, contract.CodeNotReady, out)
	case len(c.bulk.waiting) >= maxWaitingBulk:
		c.refuseRequest(q, contract.CodeOverloaded, out)
	default:
		c.bulk.waiting = append(c.bulk.waiting, q)
	}
}

// beginBulk begins the next bulk request, if there is a slot. It begins only one, because its first step takes as long as
// many gets.
func (c *Coordinator) beginBulk(now core.Now, out *core.Out) {
	b := &c.bulk
	if len(b.waiting) == 0 {
		return
	}
	b.waiting = slices.DeleteFunc(b.waiting, func(q *clientop.Request) bool {
		late := q.Deadline <= now.Mono
		if late {
			c.counters.ExpiredRequests++
			c.refuseRequest(q, contract.CodeOverloaded, out)
		}
		return late
	})
	for i := range b.slots {
		s := &b.slots[i]
		if len(b.waiting) > 0 && !s.used && b.gate.Ready(out, c.prefetchBulk) && b.pool.MayStep(now.Mono, &s.Slot) {
			b.gate.Reset()
			q := b.waiting[0]
			b.waiting = slices.Delete(b.waiting, 0, 1)
			c.startBulk(now, q, s, out)
			break
		}
	}
	if len(b.waiting) > 0 {
		return
	}
	for i := range b.slots {
		if s := &b.slots[i]; !s.used {
			b.pool.Release(now.Mono, &s.Slot)
		}
	}
}

// startBulk starts a request in a slot, unless its client has given up.
func (c *Coordinator) startBulk(now core.Now, q *clientop.Request, s *bulkSlot, out *core.Out) {
	if q.Client != nil && !q.Client.Begins() {
		c.refuseRequest(q, contract.CodeTimeout, out)
		return
	}
	r := c.newRequest()
	if r == nil {
		c.refuseRequest(q, contract.CodeOverloaded, out)
		return
	}
	q.Timing.Charge(now.Mono, clientop.CauseQueue)
	s.used = true
	c.bulk.pool.NoteStep(admission.Patient)
	r.Request, r.began = q, now.Mono
	r.Deadline = min(r.Deadline, now.Mono+id.MaxMessageAge)
	r.rule.Sloppy = c.quorumKind(r.Options.Quorum) == clientop.QuorumSloppy
	r.partition = c.view.ReadLayout().At(q.Position())
	var t task
	if q.Op == clientop.OpList {
		t = &listing{r: r, slot: s, options: q.List.Bounded()}
	} else {
		t = &restoring{r: r, slot: s}
	}
	r.run(now, r.start(now, t, out), out)
}

// endBulk answers the client, and frees the slot after it has charged a cost in bytes. The request does not count among the
// latencies, because background work gets fewer slots when those grow.
func (r *request) endBulk(now core.Now, s *bulkSlot, result clientop.Result, cost int, out *core.Out) outcome {
	c := r.c
	invariant.Check(s.used, "a running bulk request has a slot")
	c.counters.Requests[r.Op][result.Code]++
	out.Replies = append(out.Replies, clientop.Reply{Request: r.Request, Result: result})
	c.bulk.pool.NoteStep(admission.Patient)
	c.bulk.pool.Charge(now.Mono, &s.Slot, cost)
	c.bulk.pool.Release(now.Mono, &s.Slot)
	s.used = false
	r.noteReplied()
	return then(finish)
}
