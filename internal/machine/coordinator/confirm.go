package coordinator

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A write may find that it has nothing to do, because an earlier attempt has reached one node before it failed. Its client
// relies on the answer all the same. So a write ends after its read only if the state that it has found is confirmed: the answers
// show that W owners store it. Otherwise the write goes on, or its server sends a clientop.Confirmation.

// isConfirmed reports whether the owners that store a set would be a write quorum in each live layout. answerOf returns the
// durable answer of an owner, which is empty if there is none. Fallbacks do not count, because their hints may be for the
// owners that have answered.
func (r *request) isConfirmed(set version.Siblings, answerOf func(owner id.Node) version.Siblings) bool {
	if set.IsEmpty() {
		return true
	}

	// The set may come from a write that has failed, such as a delete that only one owner has stored. If a client were
	// told that there is nothing to do, the loss of that one disk would bring the old value back.
	lacksQuorum := func(l *ring.Layout) bool {
		missing := r.writeQuorum(l)
		for _, owner := range l.Owners(r.partition) {
			if answerOf(owner).Covers(set) {
				missing--
			}
		}
		return missing > 0
	}
	lacksInOtherDatacentre := r.each && slices.ContainsFunc(r.layouts(), lacksQuorum)
	return !lacksInOtherDatacentre && !slices.ContainsFunc(r.c.view.Layouts.Live, lacksQuorum)
}

// writeQuorum returns the W of the request in a layout. For a read that no write follows it is at most the size of its own quorum,
// so that it needs no more nodes for a deleted key than for any other.
func (r *request) writeQuorum(l *ring.Layout) int {
	rule := quorum.Rule{Kind: quorum.Write, W: r.c.config.W, Chosen: r.Options.W}
	if !r.Op.IsWrite() && !r.Options.ForWrite {
		return min(rule.Need(l), r.rule.Need(l))
	}
	return rule.Need(l)
}

// readConfirms reports whether the answers to the read of a key confirm a set.
func (r *request) readConfirms(set version.Siblings) bool {
	return r.isConfirmed(set, func(owner id.Node) (answer version.Siblings) {
		switch {
		case r.stateOf(owner) != quorum.Done:
			return answer
		case owner != r.own.Node:
			return r.calls.owner(owner).answer
		case r.ownsRead():
			return r.found.own
		}
		return answer
	})
}

// ownerPage is the answer of an owner to a list.
type ownerPage struct {
	owner id.Node
	page  *clientop.Page
}

// notePage keeps the answer of a peer that is an owner.
func (l *listing) notePage(p *peer, page *clientop.Page) {
	if p.For == "" {
		l.pages = append(l.pages, ownerPage{p.Node, page})
	}
}

// unconfirmed returns the items of the merged page that are not confirmed. A list asks no other datacentre, so it confirms
// nothing for a write that needs a quorum in each.
func (l *listing) unconfirmed() []clientop.Item {
	switch r := l.r; {
	case !r.Options.ForWrite || l.merged == nil:
		return nil
	case r.c.quorumKind(r.Options.Quorum) == clientop.QuorumEach:
		return l.merged.Items
	}
	return l.unconfirmedOf(func(version.Siblings) bool { return true })
}

// unconfirmedOf returns the items of the merged page that matter, and are not confirmed.
func (l *listing) unconfirmedOf(matters func(version.Siblings) bool) (items []clientop.Item) {
	r := l.r
	if r.ownsRead() && r.own.State == quorum.Done {
		l.pages = append(l.pages, ownerPage{r.own.Node, l.own})
	}
	for _, it := range l.merged.Items {
		answerOf := func(owner id.Node) (answer version.Siblings) {
			if i := slices.IndexFunc(l.pages, func(p ownerPage) bool { return p.owner == owner }); i >= 0 {
				answer = l.options.SetOf(l.pages[i].page, it.Key)
			}
			return answer
		}
		if matters(it.Set) && !r.isConfirmed(it.Set, answerOf) {
			items = append(items, it)
		}
	}
	return items
}
