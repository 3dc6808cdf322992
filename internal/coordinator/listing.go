package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/admission"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

const (
	// maxLists bounds the lists under way in a shard, so that other background work gets slots too.
	maxLists = 4

	// maxWaitingLists bounds the lists that wait for a slot. A client of the HTTP API has a few dozen.
	maxWaitingLists = 256

	// listedCost is the cost of a key without its value, in bytes. It is low, because the other owners
	// seldom read and send their keys. A node that is busy still lists up to 100,000 keys a second.
	listedCost = admission.ItemCost / 8
)

// lists has the lists of a shard's clients. Each needs a background slot, because it reads as much as
// hundreds of gets, and waits for one until its deadline.
type lists struct {
	pool    *admission.SlotPool
	slots   [maxLists]listSlot
	waiting []*core.Request // in the order of their arrival
}

// listSlot is a background slot for one list after the other.
type listSlot struct {
	admission.Slot
	used bool // a list is under way
}

// due returns when a waiting list may begin or is late.
func (l *lists) due() time.Duration {
	at := core.Never
	if len(l.waiting) == 0 {
		return at
	}
	for _, q := range l.waiting {
		at = min(at, q.Deadline)
	}
	for i := range l.slots {
		if s := &l.slots[i]; !s.used {
			at = min(at, l.pool.RetryAt(&s.Slot))
		}
	}
	return at
}

// List takes a client's list. The next Tick begins it, if there is a slot.
func (c *Coordinator) List(q *core.Request, out *core.Out) {
	switch {
	case c.view.ReadLayout() == nil:
		c.refuseRequest(q, core.CodeNotReady, out)
	case max(c.view.Format, c.view.Agreed) < core.FormatExpiry: // nothing is stored, so the members need not agree
		c.refuseRequest(q, core.CodeUnsupported, out)
	case len(c.lists.waiting) >= maxWaitingLists:
		c.refuseRequest(q, core.CodeOverloaded, out)
	default:
		c.lists.waiting = append(c.lists.waiting, q)
	}
}

// beginList begins the next list, if there is a slot. It begins only one, because reading this node's
// own part takes as long as many gets.
func (c *Coordinator) beginList(now core.Now, out *core.Out) {
	l := &c.lists
	if len(l.waiting) == 0 {
		return
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(q *core.Request) bool {
		late := q.Deadline <= now.Mono
		if late {
			c.counters.ExpiredRequests++
			c.refuseRequest(q, core.CodeOverloaded, out)
		}
		return late
	})
	for i := range l.slots {
		s := &l.slots[i]
		if len(l.waiting) > 0 && !s.used && l.pool.MayStep(now.Mono, &s.Slot) {
			q := l.waiting[0]
			l.waiting = slices.Delete(l.waiting, 0, 1)
			c.startList(now, q, s, out)
			break
		}
	}
	if len(l.waiting) > 0 {
		return
	}
	for i := range l.slots {
		if s := &l.slots[i]; !s.used {
			l.pool.Release(now.Mono, &s.Slot)
		}
	}
}

// startList starts a list in a slot, unless its client has given up.
func (c *Coordinator) startList(now core.Now, q *core.Request, s *listSlot, out *core.Out) {
	if q.Client != nil && !q.Client.Begins() {
		c.refuseRequest(q, core.CodeTimeout, out)
		return
	}
	r := c.newRequest()
	if r == nil {
		c.refuseRequest(q, core.CodeOverloaded, out)
		return
	}
	s.used = true
	r.Request, r.began = q, now.Mono
	r.Deadline = min(r.Deadline, now.Mono+id.MaxMessageAge)
	r.sloppy = c.quorumKind(r.Options.Quorum) == core.QuorumSloppy
	r.partition = c.view.ReadLayout().At(q.Range.First)
	list := &listing{request: r, slot: s, options: q.List.Bounded()}
	list.askOwners(now, out)
}

// listing reads a page of a partition from R owners. It is the task of lists. It asks like a get, and shows
// what gets of the keys would find.
type listing struct {
	*request
	untimed
	slot    *listSlot
	options core.ListOptions
	layout  ring.Name  // by which votes are counted
	own     *core.Page // this node's answer, until it is durable and merged
	merged  *core.Page // of all answers so far; nil: there is none

	// Root and built identify this node's replicas when it read its answer. Owners with the same ones do not
	// send theirs.
	root  core.TreeHash
	built uint64
}

// askOwners asks R owners, this node among them if it is one.
func (l *listing) askOwners(now core.Now, out *core.Out) {
	c := l.c
	at := c.view.ReadLayout()
	l.task, l.repeats, l.reads = l, true, true
	l.layout, l.local, l.own, l.merged, l.root = at.Name(), idle, nil, nil, core.TreeHash{}
	l.fallbacks = fallbacks{}
	l.release(out)
	if l.Options.R > at.OwnerCount() {
		l.end(now, core.Result{Code: core.CodeQuorum, Required: l.Options.R}, out)
		return
	}
	l.addOwners(at)
	c.rank(l.peers)
	if l.ownsRead() {
		l.readHere(false, out)
		l.root, l.built = c.local.Content(l.partition)
	}
	l.advance(now, out)
}

// question returns what a node is asked.
func (l *listing) question(hints bool) *core.List {
	return &core.List{After: l.Range.After, Hints: hints, ListOptions: l.options}
}

func (l *listing) message(_ core.Now, p *peer) (core.Message, int) {
	bytes := 0
	if l.options.Data {
		bytes = l.options.Limit.Bytes
	}
	m := l.question(p.owner != "")
	if !m.Hints {
		m.Root = l.root
	}
	return m, bytes
}

// readHere reads this node's replicas, or its hints if it is a fallback.
func (l *listing) readHere(hints bool, out *core.Out) {
	first, last := l.c.view.ReadLayout().Range(l.partition)
	page, batch := l.c.local.List(first, last, l.question(hints), out)
	l.own = &page
	l.awaitLocal(batch)
}

func (l *listing) answered(now core.Now, p *peer, m core.Message, out *core.Out) {
	reply, ok := m.(*core.Listed)
	if !ok {
		return
	}
	valid := false
	switch root, built := l.c.local.Content(l.partition); {
	case !reply.Same:
		valid = reply.Continues(l.c.view.ReadLayout(), l.partition, l.Range.After) && l.merge(&reply.Page)
	case root == l.root && built == l.built && root != (core.TreeHash{}):
		valid = l.mergeOwn()
	default: // this node may have lost a part of what it had, or has more
		l.root = core.TreeHash{}
		l.ask(now, p, out)
		return
	}
	p.state = failed
	l.noteAnswer(p, reply.Unfilled)
	if valid {
		p.state = done
		l.c.caller.Answered(now.Mono, &p.call, 0, out) // a get is much faster
	}
	l.advance(now, out)
}

// mergeOwn merges this node's answer, unless that was done. It reports whether the answer is consistent with
// the others.
func (l *listing) mergeOwn() bool {
	own := l.own
	l.own = nil
	return own == nil || l.merge(own)
}

// merge adds an answer. It reports whether the answer is consistent with the others.
func (l *listing) merge(p *core.Page) bool {
	if l.merged == nil {
		l.merged = p
		return true
	}
	merged, err := core.MergePages(l.merged, p)
	if err != nil {
		l.c.local.Conflict()
		return false
	}
	l.merged = merged
	return true
}

// settle answers once R owners have answered, or cannot any more.
func (l *listing) settle(now core.Now, out *core.Out) {
	for {
		if l.local == done && !l.mergeOwn() {
			l.local = failed
		}
		switch t := l.count(l.c.view.ReadLayout()); t.verdict() {
		case won:
			l.end(now, t.result(core.CodeOK, 0), out)
			return
		case lost:
			l.end(now, t.result(core.CodeQuorum, 0), out)
			return
		case undecided:
		}
		l.read.askMissing(now, out)
		if l.own == nil || l.local != done {
			return
		}
	}
}

func (l *listing) expire(now core.Now, out *core.Out) {
	l.end(now, l.count(l.c.view.ReadLayout()).result(core.CodeTimeout, 0), out)
}

// relayout starts the page over if the owners may be others.
func (l *listing) relayout(now core.Now, out *core.Out) {
	if l.c.view.ReadLayout().Name() != l.layout {
		l.renew()
		l.askOwners(now, out)
	}
}

// end answers the client and frees the slot. A list does not count among the latencies of requests, because
// background work gets fewer slots when those grow.
func (l *listing) end(now core.Now, result core.Result, out *core.Out) {
	c, s := l.c, l.slot
	if result.Code == core.CodeOK {
		result.Page = l.merged
	}
	c.counters.Requests[core.OpList][result.Code]++
	out.Replies = append(out.Replies, core.Reply{Request: l.Request, Result: result})
	c.lists.pool.Charge(now.Mono, &s.Slot, l.cost(result.Page))
	c.lists.pool.Release(now.Mono, &s.Slot)
	s.used = false
	l.replied = true
	c.background++ // until finish
	l.finish(now, core.Result{}, out)
}

// cost returns the cost of a page, in bytes. Keys without the prefix cost as much as others: unless the
// page is the last one, as many keys were read as its limit allows.
func (l *listing) cost(p *core.Page) int {
	switch {
	case p == nil:
		return admission.MessageCost
	case !l.options.Data && !p.Done:
		return admission.MessageCost + listedCost*l.options.Limit.Keys
	case !l.options.Data:
		return admission.MessageCost + listedCost*len(p.Items)
	}
	cost := admission.MessageCost
	for i := range p.Items {
		cost += admission.ItemCost + p.Items[i].Set.Size()
	}
	return cost
}
