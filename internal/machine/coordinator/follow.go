package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ownTries is how many peer timeouts this node's disk gets as a source. A peer gets as many tries.
const ownTries = 4

// following reads the next changes of a collection from one owner, the source. It is the task of watches. It asks one owner
// after the other, and first those at which the cursor can continue. Then it may compare the other owners with the source.
type following struct {
	defaults
	r      *request
	layout ring.Name
	owners []id.Node
	// before is the watcher's cursor, without the standbys that cannot be used.
	before clientop.Cursor

	left     []id.Node // the owners that were not asked or compared, the best one first
	asked    id.Node   // the latest one
	question *core.Follow
	latest   *core.Followed // of asked; nil: it has none yet
	ownBy    time.Duration  // until when this node's answer must be durable

	source id.Node
	answer *core.Followed // of source; nil: no owner has answered

	// next is the cursor after answer. It is nil until the source is chosen.
	next *nextCursor
	// comparison is the one that is under way, or nil.
	comparison *standbyCheck
}

func (t *following) begin(_ core.Now, _ *core.Out) outcome {
	r := t.r
	c := t.r.c
	at := c.view.ReadLayout()
	*t = following{r: r, layout: at.Name(), owners: at.Owners(r.partition), before: r.Watch.Cursor}
	lists := len(t.before.Sources) == 0 || len(t.before.Listed) > 0
	if lists && r.quorumPage == nil && t.isStrict() {
		return r.readQuorumPage(t.before.Listed)
	}
	t.left = slices.SortedStableFunc(slices.Values(t.owners), c.sourceOrder(&t.before))
	if r.Watch.Resumes {
		// After this cursor, a standby may have sent the watcher older states of the rows that differ there. Unless the
		// next source sends these rows again, the watcher keeps the older states.
		t.before = resumed(t.before)
	}
	return then(settle)
}

// OwnQuestion returns what this node is asked for a watch, or nil if another owner is asked first.
func (c *Coordinator) OwnQuestion(w *clientop.Watch) *core.Follow {
	at := c.view.ReadLayout()
	first := slices.MinFunc(at.Owners(at.At(w.Collection.Position())), c.sourceOrder(&w.Cursor))
	if first != c.view.Self {
		return nil
	}
	return changesFrom(w, &w.Cursor, first)
}

// sourceOrder returns the order in which the owners are asked for changes.
func (c *Coordinator) sourceOrder(cursor *clientop.Cursor) func(a, b id.Node) int {
	return func(a, b id.Node) int { return cmp.Compare(c.rankSource(cursor, a), c.rankSource(cursor, b)) }
}

// rankSource is lowest for the owner to ask first. A new source resets the watcher, so the cursor counts more than a suspicion.
// The standby with the fewest differences has probably missed the fewest writes.
func (c *Coordinator) rankSource(cursor *clientop.Cursor, n id.Node) int {
	const most = maxDiffersBytes // more than the rows that differ
	switch s, status := readySource(cursor, n), c.status(n); {
	case status == core.Dead:
		return most + 3
	case s != nil && c.caller.Open(n):
		return most - 1
	case s != nil && n == cursor.Sources[0].Node:
		return -1
	case s != nil:
		return len(s.Differs)
	case n == c.view.Self:
		return most
	case status == core.Alive:
		return most + 1
	}
	return most + 2
}

// changesFrom returns the question for the changes that an owner has for a watcher.
func changesFrom(w *clientop.Watch, cursor *clientop.Cursor, n id.Node) *core.Follow {
	m := &core.Follow{Collection: w.Collection, Prefix: w.Prefix}
	if s := readySource(cursor, n); s != nil {
		m.Continues, m.After, m.Reached, m.Keys, m.Listed = true, s.Arrival, s.Reached, s.Differs, cursor.Listed
	}
	return m
}

func (t *following) message(core.Now, *peer) (core.Message, int) {
	if t.question.Compares() {
		return t.question, 0
	}
	return t.question, clientop.MaxListBytes
}

// ask asks an owner, which may be this node. Comparisons are not repeated, because events wait for them.
func (t *following) ask(now core.Now, n id.Node, m *core.Follow, out *core.Out) {
	r := t.r
	r.renew() // the owner may still answer an earlier question
	r.calls.release(out)
	r.calls.addOwners(r.partition, r.c.view.ReadLayout())
	r.calls.policy, r.own.State = policy{retries: !m.Compares()}, quorum.Idle
	t.asked, t.question, t.latest = n, m, nil
	if n != r.own.Node {
		r.ask(now, r.calls.owner(n), out)
		return
	}
	var batch uint64
	if t.latest, batch = r.c.shard.Follow(now, m, out); t.latest == nil {
		r.own.State = quorum.Failed
		return
	}
	t.ownBy = now.Mono + ownTries*r.c.config.PeerTimeout
	r.awaitOwn(batch)
}

func (t *following) answered(now core.Now, p *peer, m core.Message, out *core.Out) outcome {
	reply, ok := m.(*core.Followed)
	if !ok || p.Node != t.asked {
		return then(wait)
	}
	rows := kvstore.RowRange{Collection: t.r.Watch.Collection}
	if p.State = quorum.Failed; !slices.ContainsFunc(reply.Items, func(it clientop.Item) bool { return !rows.Has(it.Key) }) {
		p.State, t.latest = quorum.Done, reply
		t.r.c.caller.Answered(now.Mono, &p.call, 0, out) // a get is faster
	}
	return then(settle)
}

// settle takes the answer of the owner that was asked, and asks the next one.
func (t *following) settle(now core.Now, out *core.Out) outcome {
	switch t.r.stateOf(t.asked) {
	case quorum.Asked, quorum.Waiting, quorum.Stale:
		return then(wait)
	case quorum.Done:
	default:
		t.latest = nil
	}
	if t.next != nil {
		return t.compare(now, out)
	}
	if t.latest != nil {
		t.takeAnswer()
	}
	switch {
	case len(t.left) > 0:
		t.askForChanges(now, out)
		return then(settle)
	case t.answer == nil:
		return t.end(now, contract.CodeQuorum)
	case t.lacksQuorumPage():
		return t.r.readQuorumPage(nil)
	}
	t.acceptAnswer()
	if t.next.beginComparing(now) {
		t.left = slices.DeleteFunc(slices.Clone(t.owners), func(n id.Node) bool {
			return n == t.source || t.r.c.status(n) != core.Alive || t.r.c.caller.Open(n)
		})
	}
	return t.compare(now, out)
}

// askForChanges asks the next owner to be the source.
func (t *following) askForChanges(now core.Now, out *core.Out) {
	n := t.left[0]
	t.left = t.left[1:]
	m := changesFrom(t.r.Watch, &t.before, n)
	m.ByPrefix = true
	if q := t.r.quorumPage; q != nil {
		m.Repairs = q.result.Page.Items
		m.Continues = m.Continues && len(q.behind) > 0 // a list must begin where the page does
	}
	t.ask(now, n, m, out)
}

// isCutOff reports whether the sender of an answer reaches no majority of the owners.
func (t *following) isCutOff(m *core.Followed) bool { return 2*m.Owners <= len(t.owners) }

// flaw says why another owner may be a better source. Higher ones are worse.
type flaw uint8

const (
	flawless flaw = iota
	resetsWatcher
	missesWrites
)

func (t *following) flawOf(m *core.Followed) flaw {
	switch {
	case m.Full || t.isCutOff(m):
		return missesWrites
	case m.Reset:
		return resetsWatcher
	}
	return flawless
}

// takeAnswer makes the owner that was asked the source, unless an earlier one is as good. It leaves the owners to ask that
// may be better.
func (t *following) takeAnswer() {
	if t.answer == nil || t.flawOf(t.latest) < t.flawOf(t.answer) {
		t.source, t.answer = t.asked, t.latest
	}
	flaw := t.flawOf(t.answer)
	t.left = slices.DeleteFunc(t.left, func(n id.Node) bool {
		mayBeBetter := flaw == missesWrites || flaw == resetsWatcher && readySource(&t.before, n) != nil
		return !mayBeBetter || t.r.c.status(n) != core.Alive
	})
}

// acceptAnswer ends the choice of the source.
func (t *following) acceptAnswer() {
	if q := t.r.quorumPage; q != nil {
		t.answer = q.limit(t.answer)
	}
	t.next = newNextCursor(t.r.Watch, t.before, t.source, t.answer, t.owners)
}

// compare passes the latest answer to the comparison, and asks the next question.
func (t *following) compare(now core.Now, out *core.Out) outcome {
	if t.comparison == nil || t.latest == nil || !t.comparison.take(t.latest) {
		if len(t.left) == 0 {
			return t.end(now, contract.CodeOK)
		}
		t.comparison, t.left = newStandbyCheck(t.next, t.left[0]), t.left[1:]
	}
	n, m := t.comparison.question()
	t.ask(now, n, m, out)
	return then(settle)
}

// end answers the client with the events of the source, or with a code if there is none.
func (t *following) end(now core.Now, code contract.Code) outcome {
	if t.answer == nil || t.lacksQuorumPage() {
		return finishWith(clientop.Result{Code: code, Required: 1})
	}
	if t.next == nil {
		t.acceptAnswer()
	}
	m, result := t.answer, clientop.Result{Code: contract.CodeOK, Acknowledged: 1, Required: 1}
	if q := t.r.quorumPage; q != nil {
		result.Acknowledged, result.Required = q.result.Acknowledged, q.result.Required
	}
	result.Events = &clientop.Events{Reset: m.Reset, Listing: m.Listing, Items: m.Items, Current: m.Current, Owners: m.Owners, CutOff: t.isCutOff(m)}
	t.next.finish(now, result.Events)
	return finishWith(t.r.c.unlessWrongClock(now, m.Items, result))
}

func (t *following) expire(now core.Now, _ *core.Out) outcome {
	return t.end(now, contract.CodeTimeout)
}

func (t *following) due() time.Duration {
	if t.r.own.State != quorum.Asked {
		return core.Never
	}
	return t.ownBy
}

func (t *following) tick(now core.Now, _ *core.Out) outcome {
	if t.due() <= now.Mono {
		t.r.own.State = quorum.Failed
	}
	return then(settle)
}

// relayout starts over if the owners may be others.
func (t *following) relayout(now core.Now, out *core.Out) outcome {
	if t.r.c.view.ReadLayout().Name() == t.layout {
		return then(wait)
	}
	return t.begin(now, out)
}
