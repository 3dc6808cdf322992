package coordinator

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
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
	pool  *admission.SlotPool
	slots [maxLists]listSlot
	// waiting has the lists without a slot, in the order of their arrival.
	waiting []*core.Request
}

// listSlot is a background slot for one list after the other.
type listSlot struct {
	admission.Slot
	// used is set while a list runs in the slot.
	used bool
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
	r.rule.Sloppy = c.quorumKind(r.Options.Quorum) == core.QuorumSloppy
	r.partition = c.view.ReadLayout().At(q.Range.First)
	r.run(now, r.start(now, &listing{r: r, slot: s, options: q.List.Bounded()}, out), out)
}

// listing reads a page of a partition from R owners. It is the task of lists. It asks like a get, and shows
// what gets of the keys would find.
type listing struct {
	defaults
	r       *request
	slot    *listSlot
	options core.ListOptions
	// layout names the layout by which votes are counted.
	layout ring.Name
	// own is this node's answer until it is durable and merged.
	own *core.Page
	// merged is the merge of all answers so far, or nil.
	merged *core.Page

	// Root and built identify this node's replicas when it read its answer. Owners with the same ones do not
	// send theirs.
	root  core.TreeHash
	built uint64
}

// begin reads this node's replicas if it is an owner. The other owners are asked as far as votes are missing.
func (l *listing) begin(now core.Now, out *core.Out) outcome {
	r, c := l.r, l.r.c
	at := c.view.ReadLayout()
	r.calls.policy = policy{retries: true}
	r.countVotesAs(quorum.Read)
	l.layout, l.own, l.merged, l.root = at.Name(), nil, nil, core.TreeHash{}
	r.own.State, r.fallbacks = quorum.Idle, fallbacks{}
	r.calls.release(out)
	if r.Options.R > at.OwnerCount() {
		return l.end(now, core.Result{Code: core.CodeQuorum, Required: r.Options.R}, out)
	}
	r.calls.addOwners(r.partition, at)
	c.rank(r.calls.peers)
	if r.ownsRead() {
		l.readOwn(false, out)
		l.root, l.built = c.local.Content(r.partition)
	}
	return then(settle)
}

// question returns what a node is asked.
func (l *listing) question(hints bool) *core.List {
	return &core.List{After: l.r.Range.After, Hints: hints, ListOptions: l.options}
}

func (l *listing) message(_ core.Now, p *peer) (core.Message, int) {
	bytes := 0
	if l.options.Data {
		bytes = l.options.Limit.Bytes
	}
	m := l.question(p.For != "")
	if !m.Hints {
		m.Root = l.root
	}
	return m, bytes
}

// readOwn reads this node's replicas, or its hints if it is a fallback.
func (l *listing) readOwn(hints bool, out *core.Out) {
	r := l.r
	first, last := r.c.view.ReadLayout().Range(r.partition)
	page, batch := r.c.local.List(first, last, l.question(hints), out)
	l.own = &page
	r.awaitOwn(batch)
}

func (l *listing) readOwnHints(_ core.Now, out *core.Out) { l.readOwn(true, out) }

func (l *listing) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	r := l.r
	reply, ok := m.(*core.Listed)
	if !ok {
		return then(wait)
	}
	valid := false
	switch root, built := r.c.local.Content(r.partition); {
	case !reply.Same:
		valid = reply.Continues(r.c.view.ReadLayout(), r.partition, r.Range.After) && l.merge(&reply.Page)
	case root == l.root && built == l.built && root != (core.TreeHash{}):
		valid = l.mergeOwn()
	default: // this node may have lost a part of what it had, or has more
		l.root = core.TreeHash{}
		r.ask(now, p, out)
		return then(wait)
	}
	p.State, p.Unfilled = quorum.Failed, reply.Unfilled
	if valid {
		p.State = quorum.Done
		r.c.caller.Answered(now.Mono, &p.call, 0, out) // a get is much faster
	}
	return then(settle)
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
		l.r.c.local.Conflict()
		return false
	}
	l.merged = merged
	return true
}

// settle answers once R owners have answered, or cannot any more.
func (l *listing) settle(now core.Now, out *core.Out) outcome {
	r := l.r
	if r.own.State == quorum.Done && !l.mergeOwn() {
		r.own.State = quorum.Failed
	}
	switch votes := l.votes(); votes.Verdict() {
	case quorum.Won:
		return l.end(now, votes.Result(core.CodeOK, 0), out)
	case quorum.Lost:
		return l.end(now, votes.Result(core.CodeQuorum, 0), out)
	case quorum.Undecided:
	}
	r.askMissing(now, l, out)
	if l.own != nil && r.own.State == quorum.Done { // this node has answered as a fallback
		return then(settle)
	}
	return then(wait)
}

func (l *listing) votes() quorum.Tally { return l.r.quorum().Count(l.r.c.view.ReadLayout()) }

func (l *listing) expire(now core.Now, out *core.Out) outcome {
	return l.end(now, l.votes().Result(core.CodeTimeout, 0), out)
}

// relayout starts the page over if the owners may be others.
func (l *listing) relayout(now core.Now, out *core.Out) outcome {
	if l.r.c.view.ReadLayout().Name() == l.layout {
		return then(wait)
	}
	l.r.renew()
	return l.begin(now, out)
}

// end answers the client and frees the slot. A list does not count among the latencies of requests, because
// background work gets fewer slots when those grow.
func (l *listing) end(now core.Now, result core.Result, out *core.Out) outcome {
	c, s := l.r.c, l.slot
	invariant.Check(s.used, "a running list has a slot")
	if result.Code == core.CodeOK {
		result.Page = l.merged
	}
	c.counters.Requests[core.OpList][result.Code]++
	out.Replies = append(out.Replies, core.Reply{Request: l.r.Request, Result: result})
	c.lists.pool.Charge(now.Mono, &s.Slot, l.cost(result.Page))
	c.lists.pool.Release(now.Mono, &s.Slot)
	s.used = false
	l.r.noteReplied()
	return then(finish)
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
