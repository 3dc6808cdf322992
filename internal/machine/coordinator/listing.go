package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// listedCost is the cost of a key without its value, in bytes. It is low, because the other owners
// seldom read and send their keys. A node that is busy still lists up to 100,000 keys a second.
const listedCost = admission.ItemCost / 8

// listing reads a page of a partition from a quorum; see chooseQuorum. It is the task of lists, and of ranges of rows. It
// asks like a get, and shows what gets of the keys would find.
type listing struct {
	defaults
	r       *request
	slot    *bulkSlot // nil for a range
	options clientop.ListOptions
	// layout names the layout by which votes are counted.
	layout ring.Name
	// own is this node's answer, or nil. It is merged once it is durable, and ownMerged is set then.
	own       *clientop.Page
	ownMerged bool
	// merged is the merge of all answers so far, or nil.
	merged *clientop.Page
	// pages has the answers of other owners; see notePage.
	pages []ownerPage
	// gathered is set if the list begins with the pages of hint holders in merged.
	gathered bool
	// deletes is nil until the quorum has answered, and stays so unless the page shows deletes that may have failed.
	deletes *completions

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
	l.chooseQuorum(at)
	l.layout, l.own, l.pages, l.root, l.deletes = at.Name(), nil, nil, core.TreeHash{}, nil
	r.own.State, r.fallbacks = quorum.Idle, fallbacks{}
	r.calls.release(out)
	if r.Options.R > at.OwnerCount() {
		return l.end(now, clientop.Result{Code: contract.CodeQuorum, Required: r.Options.R}, out)
	}
	if r.Options.Partial && l.reachable(at) == 0 {
		l.merged = &clientop.Page{Done: true}
		return l.end(now, clientop.Result{Code: contract.CodeOK}, out)
	}
	if !l.gathered {
		l.merged = nil
		if l.gathered = r.findHolders(now); l.gathered {
			return outcome{next: gather, after: readPage, list: l}
		}
	}
	l.gathered = false
	r.calls.addOwners(r.partition, at)
	c.rank(r.calls.peers)
	if r.ownsRead() {
		l.readOwn(false, out)
	}
	if l.own != nil {
		l.root, l.built = c.local.Content(r.partition)
	}
	r.askOwningHolders(now, out)
	return then(settle)
}

// question returns what a node is asked.
func (l *listing) question(hints bool) *core.List {
	m := &core.List{Hints: hints, ListOptions: l.options}
	if m.Rows == nil {
		m.After = l.r.Range.After
	}
	return m
}

// fits reports whether a page answers the question.
func (l *listing) fits(p *clientop.Page) bool {
	if l.options.Rows != nil {
		return p.Begins(l.options.Rows)
	}
	if l.options.Collections {
		return p.ListsCollections(l.r.c.view.ReadLayout(), l.r.partition, l.options.Prefix, l.r.Range.After)
	}
	return p.Continues(l.r.c.view.ReadLayout(), l.r.partition, l.r.Range.After)
}

func (l *listing) message(_ core.Now, p *peer) (core.Message, int) {
	m := l.question(p.For != "")
	if !m.Hints {
		m.Root = l.root
	}
	return m, l.answerBytes()
}

// answerBytes returns the size by which the timeout of a question grows.
func (l *listing) answerBytes() int {
	if l.options.Data {
		return l.options.Limit.Bytes
	}
	return 0
}

// readOwn reads this node's replicas, or its hints if it is a fallback.
func (l *listing) readOwn(hints bool, out *core.Out) {
	r := l.r
	first, last := r.c.view.ReadLayout().Range(r.partition)
	page, batch := r.c.local.List(first, last, l.question(hints), out)
	if l.options.UsesRowIndex() && !r.c.local.HasRowIndex(r.partition) {
		r.own.State = quorum.Failed
		return
	}
	l.own, l.ownMerged = &page, false
	r.awaitOwn(batch)
}

func (l *listing) readOwnHints(_ core.Now, out *core.Out) { l.readOwn(true, out) }

func (l *listing) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	r := l.r
	reply, ok := m.(*core.Listed)
	if !ok || l.deletes != nil { // the page does not change while its deletes are completed
		return then(wait)
	}
	if l.slot != nil && reply.Pause > 0 {
		l.slot.RestUntil(now.Mono + min(reply.Pause, admission.MaxPause))
	}
	valid, page := false, &reply.Page
	switch root, built := r.c.local.Content(r.partition); {
	case !reply.Same:
		valid = l.fits(page) && l.merge(page)
	case root == l.root && built == l.built && root != (core.TreeHash{}):
		valid, page = l.mergeOwn(), l.own
	default: // this node may have lost a part of what it had, or has more
		l.root = core.TreeHash{}
		r.ask(now, p, out)
		return then(wait)
	}
	p.Unfilled = reply.Unfilled
	l.noteAnswer(now, p, valid, out)
	if valid {
		l.notePage(p, page)
	}
	return then(settle)
}

// noteAnswer ends the call to a peer that has sent a page.
func (l *listing) noteAnswer(now core.Now, p *peer, valid bool, out *core.Out) {
	p.State = quorum.Failed
	if valid {
		p.State = quorum.Done
		l.r.c.caller.Answered(now.Mono, &p.call, 0, out) // a get is much faster
	}
}

// mergeOwn merges this node's answer, unless that was done. It reports whether the answer is consistent with
// the others.
func (l *listing) mergeOwn() bool {
	if l.own == nil || l.ownMerged {
		return true
	}
	l.ownMerged = true
	return l.merge(l.own)
}

// merge adds an answer. It reports whether the answer is consistent with the others.
func (l *listing) merge(p *clientop.Page) bool {
	if l.merged == nil {
		l.merged = p
		return true
	}
	merged, err := l.options.MergePages(l.merged, p)
	if err != nil {
		l.r.c.local.Conflict()
		return false
	}
	l.merged = merged
	return true
}

// settle answers once the quorum has answered, or cannot any more.
func (l *listing) settle(now core.Now, out *core.Out) outcome {
	r := l.r
	if l.deletes != nil {
		return l.completeDeletes(now, out)
	}
	if r.own.State == quorum.Done && !l.mergeOwn() {
		r.own.State = quorum.Failed
	}
	switch votes := l.votes(); votes.Verdict() {
	case quorum.Won:
		return l.conclude(now, votes.Result(contract.CodeOK, 0), out)
	case quorum.Lost:
		return l.end(now, votes.Result(contract.CodeQuorum, 0), out)
	case quorum.Undecided:
	}
	before := r.own.State
	r.askMissing(now, l, out)
	if r.own.State != before && r.own.State != quorum.Asked { // this node has answered as a fallback
		return then(settle)
	}
	return then(wait)
}

// conclude returns what follows when the list has its quorum.
func (l *listing) conclude(now core.Now, result clientop.Result, out *core.Out) outcome {
	if l.r.awaitsOwningHolder() {
		return then(wait)
	}
	if l.deletes = l.findCompletions(now, result); l.deletes != nil {
		return then(settle)
	}
	return l.end(now, result, out)
}

func (l *listing) due() time.Duration { return l.r.holders.due() }

func (l *listing) tick(now core.Now, _ *core.Out) outcome {
	l.r.holders.tick(now)
	return then(settle)
}

func (l *listing) votes() quorum.Tally { return l.r.quorum().Count(l.r.c.view.ReadLayout()) }

func (l *listing) expire(now core.Now, out *core.Out) outcome {
	return l.end(now, l.votes().Result(contract.CodeTimeout, 0), out)
}

// relayout starts the page over if the owners may be others. The gets that complete its deletes may end with any new layouts.
func (l *listing) relayout(now core.Now, out *core.Out) outcome {
	if l.r.c.view.ReadLayout().Name() == l.layout && l.deletes == nil {
		return then(wait)
	}
	l.r.renew()
	return l.begin(now, out)
}

// end answers the client.
func (l *listing) end(now core.Now, result clientop.Result, out *core.Out) outcome {
	if result.Code == contract.CodeOK {
		result.Page, result.UnconfirmedItems = l.merged, l.unconfirmed()
		result.Incomplete = !l.isComplete(l.r.c.view.ReadLayout())
	}
	if q := l.r.quorumPage; q != nil && result.Page != nil {
		q.result = result
		return then(restart)
	}
	if l.slot == nil {
		if result.Page != nil {
			l.countSkipped(now, result.Page)
			result = l.r.c.unlessWrongClock(now, result.Page.Items, result)
		}
		return finishWith(result)
	}
	return l.r.endBulk(now, l.slot, result, l.cost(result.Page), out)
}

func (l *listing) countSkipped(now core.Now, p *clientop.Page) {
	for i := range p.Items {
		if !expiry.Exists(p.Items[i].Set, int64(now.Wall)) {
			l.r.c.counters.SkippedRows++
		}
	}
}

// cost returns the cost of a page, in bytes. Keys without the prefix cost as much as others: unless the
// page is the last one, as many keys were read as its limit allows.
func (l *listing) cost(p *clientop.Page) int {
	switch {
	case p == nil:
		return admission.MessageCost
	case l.options.Collections: // each is a lookup
		return admission.MessageCost + admission.ItemCost*len(p.Items)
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
