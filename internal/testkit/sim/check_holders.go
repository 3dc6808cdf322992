package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// holderChecker checks that a node begins to store a key only if it holds its partition.
type holderChecker struct {
	*facts
	changed map[*process]time.Duration // when the node has last got other layouts
}

func newHolderChecker(w *facts) holderChecker { return holderChecker{w, map[*process]time.Duration{}} }

func (c holderChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		if before := e.of.view; before != nil && before.Stamp() != e.view.Stamp() {
			c.changed[e.of] = c.now
		}
	case hintChanges:
		if e.record != nil {
			c.checkHolds(e.at, e.key)
		}
	case replicaChanges:
		if !e.set.IsEmpty() {
			c.checkHolds(e.at, e.key)
		}
	}
}

// checkHolds checks a record that is written. Requests may finish after a layout change, and peers may know the next layout
// first. In both cases no round has released the node yet.
func (c holderChecker) checkHolds(p *process, k *keyHistory) {
	if p.view == nil || p.view.IsHolder(p.id, c.partitionOf(k.position())) {
		return
	}
	hadKey := !p.latest[k.index].IsEmpty() || len(p.hints.current[k.index].owners) > 0 || !p.hints.durable[k.index].IsEmpty()
	changing := c.now-c.changed[p] <= id.MaxMessageAge || c.hasNewerLayouts(p, p.view.Stamp()) || c.holdsAfterDivision(p, k)
	if !hadKey && !changing {
		c.fail("holders", "%v stores %s, although it is neither an owner nor a fallback of its partition", p.id, k.key)
	}
}

// holdsAfterDivision reports whether the datacentre of a node has got layouts of its own, which the node does not know yet, and in which
// it holds a key.
func (c holderChecker) holdsAfterDivision(p *process, k *keyHistory) bool {
	return slices.ContainsFunc(c.nodes, func(q *process) bool {
		hasMovedFirst := q.view != nil && q.home != p.home && !c.crossesLink(p.index, q.index) && p.view.Stamp().Older(q.stamp)
		return hasMovedFirst && q.view.Layouts.Newest().IsHolder(p.id, c.partitionOf(k.position()))
	})
}
