package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// lagChecker checks that no node shows a smaller replication lag than the true one, and that a drained datacentre has no
// write that the other one lacks.
type lagChecker struct {
	*facts
	acks    map[string][]ack        // by the ID of the datacentre that has acknowledged them, oldest first
	checked map[[2]string]int       // by source and target: the first acks, which have reached all owners
	shown   map[lagAt]time.Duration // the latest time up to which a node has claimed that
}

type lagAt struct {
	node           id.Node
	source, target string
}

// ack is a version of an acknowledged write.
type ack struct {
	at       time.Duration
	key      *keyHistory
	mint     int
	replicas uint32 // the nodes of its datacentre that had it in their replicas then, as bits
}

func newLagChecker(w *facts) lagChecker {
	return lagChecker{w, map[string][]ack{}, map[[2]string]int{}, map[lagAt]time.Duration{}}
}

func (c lagChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		if wr := e.attempt.operation.write; c.plan.Datacentres != nil && wr != nil && e.result.Outcome == clientop.Written {
			c.noteAck(e.by, wr, e.result)
		}
	case lagReported:
		for _, l := range e.links {
			at, through := lagAt{e.by.id, l.Source, l.Target}, e.by.born+l.Through
			if l.Measured && c.shown[at] != through {
				c.shown[at] = through
				c.checkLink("lag", e.view, l, through)
			}
		}
	case longEqual:
		c.checkMeasured()
	case datacentreDrained:
		for _, target := range e.node.view.OtherDatacentres {
			c.checkLink("drain", e.node.view, core.Link{Source: e.node.view.HomeID, Target: target.ID}, core.Never)
		}
	}
}

// checkMeasured checks that barriers still pass, long after the last fault.
func (c lagChecker) checkMeasured() {
	const longestLag = 5 * time.Minute
	for p := range c.members() {
		for _, s := range p.view.OtherDatacentres {
			through := min(c.shown[lagAt{p.id, p.view.HomeID, s.ID}], c.shown[lagAt{p.id, s.ID, p.view.HomeID}])
			if c.now-through > longestLag {
				c.fail("lag", "%v shows a lag of %v without a fault", p.id, c.now-through)
			}
		}
	}
}

func (c lagChecker) noteAck(p *process, wr *write, r *clientop.Result) {
	for _, i := range wr.mints {
		a, dot := ack{at: c.now, key: wr.key, mint: i}, wr.key.mints[i].dot
		if !r.Context.Covers(dot) {
			continue
		}
		for q := range c.members() {
			if !c.crossesLink(p.index, q.index) && q.durable[wr.key.index].Clock.Covers(dot) {
				a.replicas |= 1 << q.index
			}
		}
		c.acks[p.view.HomeID] = append(c.acks[p.view.HomeID], a)
	}
}

// checkLink checks that the owners in the target have stored what the source has acknowledged before a time.
func (c lagChecker) checkLink(checker string, v *core.View, l core.Link, through time.Duration) {
	layout := v.ReadLayout()
	if dc := v.FindDatacentre(l.Target); dc != nil {
		layout = dc.Layouts.Reading()
	}
	link, skipped := [2]string{l.Source, l.Target}, bitsOf(l.Skipped)
	skipsSource := slices.ContainsFunc(l.Skipped, func(n id.Node) bool { return !layout.Has(n) })
	// The skipped nodes may have added members that this node has not heard of, so its status cannot name them.
	leftOut := skipped | c.unknownTo(v)
	for _, a := range c.acks[l.Source][c.checked[link]:] {
		if a.at >= through {
			return
		}
		if skipped == 0 {
			c.checked[link]++
			c.report.Stats.Datacentres.Lags++
		}
		if skipsSource && a.replicas&^leftOut == 0 {
			continue // it may be stored only by or for the nodes that the status names
		}
		for owner := range c.membersIn(bitsOf(layout.Owners(layout.At(a.key.position()))) &^ skipped) {
			c.checkStored(checker, v.Self, owner, a)
		}
	}
}

// unknownTo returns the members that a view lacks, as bits.
func (c lagChecker) unknownTo(v *core.View) (nodes uint32) {
	for p := range c.members() {
		if _, known := v.Peer(p.id); !known && p.id != v.Self {
			nodes |= 1 << p.index
		}
	}
	return nodes
}

// checkStored checks that an owner has durably stored a version or one that replaces it. It may have lost its disk since.
func (c lagChecker) checkStored(checker string, by id.Node, owner *process, a ack) {
	k, m := a.key, &a.key.mints[a.mint]
	stored := owner.hints.everDurable[k.index]
	if stored.Covers(m.dot) || k.removed.Has(a.mint) {
		return
	}
	if covered, _ := k.CoveredBy(stored); k.Closure(covered).Has(a.mint) {
		return
	}
	c.verify(func() {
		if !c.excusedIf(k.lost.Has(a.mint), allDisksLost) && !c.excusedIf(k.reverted.Has(a.mint), recentCopy) {
			c.fail(checker, "%v shows that write %d to %s, acknowledged at %v, has crossed the link, but %v has never stored %v",
				by, m.write.number, k.key, a.at, owner.id, m.dot)
		}
	})
}
