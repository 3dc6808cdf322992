package coordinator

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// compareAgain says in one of how many idle steps a cursor that has all owners is renewed. Otherwise their floors would pass it.
	compareAgain = 12
	// ownTries is how many peer timeouts this node's disk gets as a source. A peer gets as many tries.
	ownTries = 4
)

// following reads the next changes of a collection from one owner, the source. It is the task of watches. It asks one owner
// after the other, and first those at which the cursor can continue. An idle watcher then learns where it can continue at
// the others.
type following struct {
	defaults
	r      *request
	layout ring.Name
	left   []id.Node     // the owners that were not asked, the best one first
	asked  id.Node       // the latest one
	ownBy  time.Duration // until when this node's answer must be durable

	latest *core.Followed // of asked; nil: it has none yet
	source id.Node
	answer *core.Followed // of source; nil: no owner has answered

	comparing bool
	cursor    core.Cursor // after answer
}

func (t *following) begin(_ core.Now, out *core.Out) outcome {
	r, c := t.r, t.r.c
	at := c.view.ReadLayout()
	*t = following{r: r, layout: at.Name(), left: slices.Clone(at.Owners(r.partition))}
	r.calls.policy, r.own.State = policy{retries: true}, quorum.Idle
	r.calls.release(out)
	r.calls.addOwners(r.partition, at)
	slices.SortStableFunc(t.left, func(a, b id.Node) int { return cmp.Compare(c.rankSource(r.Watch, a), c.rankSource(r.Watch, b)) })
	return then(settle)
}

// OwnQuestion returns what this node is asked for a watch, or nil if another owner is asked first.
func (c *Coordinator) OwnQuestion(w *core.Watch) *core.Follow {
	at := c.view.ReadLayout()
	first := slices.MinFunc(at.Owners(at.At(w.Collection.Position())), func(a, b id.Node) int {
		return cmp.Compare(c.rankSource(w, a), c.rankSource(w, b))
	})
	if first != c.view.Self {
		return nil
	}
	return changesFrom(w, first)
}

// rankSource is lowest for the owner to ask first. A new source resets the watcher, so the cursor counts more than a suspicion.
func (c *Coordinator) rankSource(w *core.Watch, n id.Node) int {
	const most = ring.MaxReplicas
	switch i, status := indexOfSource(w.Cursor.Sources, n), c.status(n); {
	case status == core.Dead:
		return most + 3
	case i >= 0:
		return i
	case n == c.view.Self:
		return most
	case status == core.Alive:
		return most + 1
	}
	return most + 2
}

func indexOfSource(all []core.Source, n id.Node) int {
	return slices.IndexFunc(all, func(s core.Source) bool { return s.Node == n })
}

// changesFrom returns the question for the changes that an owner has for a watcher.
func changesFrom(w *core.Watch, n id.Node) *core.Follow {
	m := &core.Follow{Collection: w.Collection, Prefix: w.Prefix}
	if i := indexOfSource(w.Cursor.Sources, n); i >= 0 {
		m.Continues, m.After, m.Listed = true, w.Cursor.Sources[i].Arrival, w.Cursor.Listed
	}
	return m
}

// question returns what an owner is asked.
func (t *following) question(n id.Node) *core.Follow {
	w := t.r.Watch
	if t.comparing {
		return &core.Follow{Collection: w.Collection, Prefix: w.Prefix, Root: t.answer.Root, NextEnd: t.answer.NextEnd}
	}
	return changesFrom(w, n)
}

func (t *following) message(_ core.Now, p *peer) (core.Message, int) {
	if t.comparing {
		return t.question(p.Node), 0
	}
	return t.question(p.Node), core.MaxListBytes
}

// ask asks an owner, which may be this node.
func (t *following) ask(now core.Now, n id.Node, out *core.Out) {
	r := t.r
	if t.asked, t.latest = n, nil; n != r.own.Node {
		r.ask(now, r.calls.owner(n), out)
		return
	}
	var batch uint64
	if t.latest, batch = r.c.shard.Follow(now, t.question(n), out); t.latest == nil {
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
	rows := core.RowRange{Collection: t.r.Watch.Collection}
	if p.State = quorum.Failed; !slices.ContainsFunc(reply.Items, func(it core.Item) bool { return !rows.Has(it.Key) }) {
		p.State, t.latest = quorum.Done, reply
		t.r.c.caller.Answered(now.Mono, &p.call, 0, out) // a get is faster
	}
	return then(settle)
}

// settle takes the answer of the owner that was asked, and asks the next one.
func (t *following) settle(now core.Now, out *core.Out) outcome {
	for {
		switch state := t.r.stateOf(t.asked); {
		case state == quorum.Asked, state == quorum.Waiting, state == quorum.Stale:
			return then(wait)
		case state == quorum.Done && t.comparing:
			t.takeComparison()
		case state == quorum.Done:
			t.takeAnswer(out)
		}
		if len(t.left) == 0 {
			return t.end(now, core.CodeQuorum)
		}
		next := t.left[0]
		t.left = t.left[1:]
		t.ask(now, next, out)
	}
}

// takeAnswer makes the owner that was asked the source. One that misses writes stays it only if no other one is better.
func (t *following) takeAnswer(out *core.Out) {
	r, m := t.r, t.latest
	owners := r.c.view.ReadLayout().Owners(r.partition)
	misses := m.Full || m.Owners == 1 && len(owners) > 1
	if misses {
		t.left = slices.DeleteFunc(t.left, func(n id.Node) bool { return r.c.status(n) != core.Alive })
	}
	if misses && t.answer != nil {
		return
	}
	t.source, t.answer = t.asked, m
	t.cursor = core.Cursor{Sources: []core.Source{{Node: t.source, Arrival: m.Through}}, Listed: m.Listed}
	quiet := m.Current && !m.Listing && len(m.Items) == 0
	for _, s := range r.Watch.Cursor.Sources {
		if (quiet || bug.On(bug.KeepOtherSources)) && s.Node != t.source && slices.Contains(owners, s.Node) {
			t.cursor.Sources = append(t.cursor.Sources, s)
		}
	}
	if misses {
		return
	}
	t.left = nil
	if quiet && r.Watch.Idle && m.Root != (core.TreeHash{}) && (len(t.cursor.Sources) < m.Owners || r.c.rng.IntN(compareAgain) == 0) {
		t.beginComparing(owners, out)
	}
}

// beginComparing lets the task ask the other owners whether they have the rows of the source.
func (t *following) beginComparing(owners []id.Node, out *core.Out) {
	r := t.r
	t.comparing, t.asked = true, ""
	t.left = slices.DeleteFunc(slices.Clone(owners), func(n id.Node) bool { return n == t.source || r.c.status(n) != core.Alive })
	r.renew() // an owner may still answer the question for changes
	r.calls.policy, r.own.State = policy{}, quorum.Idle
	r.calls.release(out)
	r.calls.addOwners(r.partition, r.c.view.ReadLayout())
}

// takeComparison adds the owner that was asked to the cursor, if it has the rows of the source.
func (t *following) takeComparison() {
	if t.latest.Current {
		others := slices.DeleteFunc(t.cursor.Sources, func(s core.Source) bool { return s.Node == t.asked })
		t.cursor.Sources = append(others, core.Source{Node: t.asked, Arrival: t.latest.Through})
	}
}

// end answers the client with the events of the source, or with a code if there is none.
func (t *following) end(now core.Now, code core.Code) outcome {
	m := t.answer
	if m == nil {
		return finishWith(core.Result{Code: code, Required: 1})
	}
	events := &core.Events{Reset: m.Reset, Listing: m.Listing, Items: m.Items, Current: m.Current, Owners: m.Owners, Cursor: t.cursor}
	return finishWith(t.r.c.unlessWrongClock(now, m.Items, core.Result{Code: core.CodeOK, Acknowledged: 1, Required: 1, Events: events}))
}

func (t *following) expire(now core.Now, _ *core.Out) outcome { return t.end(now, core.CodeTimeout) }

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
	t.r.renew()
	return t.begin(now, out)
}
