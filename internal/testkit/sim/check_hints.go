package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/handoff"
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// hintChecker checks that a node removes a hint only when its owner has the data.
type hintChecker struct{ *facts }

func (c hintChecker) observe(e event) {
	switch e := e.(type) {
	case hintChanges:
		c.hintChanged(e.at, e.loop, e.key, e.record)
	case settled:
		for i, copies := range c.ownerCopies() {
			c.checkEqualByHints(e.layouts[0].Layout, c.history.keys[i], copies)
		}
	case allRead:
		c.checkTallies()
	}
}

// hintChanged checks a change of a hint record, or its removal if value is nil. An owner that
// was removed from the record must have its data.
func (c hintChecker) hintChanged(p *process, l *loop, k *keyHistory, value []byte) {
	var after storedHint
	if value != nil {
		after.owners, after.set, _ = replica.StoredHint(value) // recordWritten has checked it
	}
	before := p.hints.current[k.index]
	p.hints.current[k.index] = after
	s := &c.report.Stats.Hints
	for _, o := range after.owners {
		was := before.find(o.Node)
		if o.Data && (!was.Data || !before.set.Equal(after.set)) {
			s.Stored++
		}
		if o.Since != 0 && was.Since == 0 {
			s.Marked++
		}
	}
	for _, o := range before.owners {
		is := after.find(o.Node)
		if o.Data && !is.Data {
			c.checkHintRemoved(p, l, k, o.Node, before.set.Clock)
		}
		switch {
		case o.Since == 0 || is.Since != 0:
		case o.Expired(c.wall(p), handoff.MarkerAge):
			s.Expired++
			continue
		default:
			c.checkHintRemoved(p, l, k, o.Node, p.latest[k.index].Clock)
		}
		if !is.Data && is.Since == 0 {
			s.Removed++
		}
	}
}

// checkHintRemoved checks that a hint for an owner is removed only when the owner durably has
// the data. If the owner has lost the partition, all current owners must have it. A node may also
// pass the hint on to another one, which then has a hint for this owner. If it leaves and keeps no copy, W others must have
// the data.
func (c hintChecker) checkHintRemoved(p *process, l *loop, k *keyHistory, owner id.Node, kept version.Clock) {
	if c.isUselessHint(p, k, kept) {
		k.lives.lostHint = true
		return
	}
	if dc := l.view.FindDatacentreOwner(owner); dc != nil && !l.view.Layouts.Owns(owner, l.view.ReadLayout().At(k.position())) {
		c.checkRelayed(p, k, dc, kept)
		return
	}
	if isDatacentreOwner(owner) && c.datacentreLost {
		return // the datacentre may be gone, and may have got the hint under a new ID
	}
	has := func(n id.Node) bool {
		if isDatacentreOwner(n) { // all owners must have it instead
			return false
		}
		q := c.nodes[peerIndex(n)]
		return q.hints.everDurable != nil && q.hints.everDurable[k.index].Dominates(kept) || q == p && p.latest[k.index].Clock.Dominates(kept)
	}
	if has(owner) {
		return
	}
	givesAway := l.view.Leaving && !p.latest[k.index].Clock.Dominates(kept)
	passedOn := func(q *process) bool {
		switch {
		case q == p:
			return false
		case q.lostDisk.covered != nil && q.lostDisk.covered[k.index].Dominates(kept):
			return true // it may have lost its disk while its answer was on the way
		case givesAway:
			return q.takesPart() && q.keeps(k, kept)
		}
		return q.takesPart() && (has(q.id) || q.hints.durable[k.index].Clock.Dominates(kept)) &&
			(l.view.Leaving || q.hints.current[k.index].find(owner) != clientop.HintOwner{Node: owner})
	}
	need := 1
	if givesAway {
		need = l.view.ReadLayout().WriteQuorum(c.plan.W)
	}
	for _, q := range c.nodes {
		if passedOn(q) {
			need--
		}
	}
	if need <= 0 {
		return
	}
	for _, layout := range l.view.Layouts.Live {
		if !slices.ContainsFunc(layout.Owners(layout.At(k.position())), func(n id.Node) bool { return !has(n) }) {
			return
		}
	}
	c.fail("hints", "%v removes its hint of %s with %v for %v, which does not have it durably", p.id, k.key, kept, owner)
}

// checkRelayed checks that the hint for another datacentre is removed only when each owner there durably has the data, or a node
// there has a hint or marker for it. Without space for markers, that node compares the partition with the owner instead.
// What nodes have lost with their disks is not known.
func (c hintChecker) checkRelayed(p *process, k *keyHistory, dc *core.Datacentre, kept version.Clock) {
	if c.plan.HintBytes != unlimitedHints || c.plan.measuresSpace || slices.ContainsFunc(c.nodes, func(q *process) bool { return q.lostDisk.covered != nil }) {
		return
	}
	has := func(q *process) bool {
		return q.hints.everDurable != nil && q.hints.everDurable[k.index].Dominates(kept)
	}
	keeps := func(q *process, n id.Node) bool {
		return q.created && (has(q) || q.hints.durable[k.index].Clock.Dominates(kept)) && q.hints.current[k.index].find(n) != clientop.HintOwner{Node: n}
	}
	if slices.ContainsFunc(c.nodes, func(q *process) bool { return q != p && keeps(q, dc.Owner) }) {
		return // a node that leaves passes its markers on
	}
	index := slices.IndexFunc(c.datacentres, func(s datacentreState) bool { return s.id == dc.ID })
	var missing []id.Node
	for _, l := range c.datacentres[index].layouts {
		missing = slices.DeleteFunc(slices.Clone(l.Owners(l.At(k.position()))), func(n id.Node) bool {
			return has(c.nodes[peerIndex(n)]) || slices.ContainsFunc(c.nodes, func(q *process) bool {
				return q.home == index && keeps(q, n)
			})
		})
		if len(missing) == 0 {
			return
		}
	}
	c.fail("relay", "%v removes its marker of %s with %v for datacentre %q, where %v do not have it", p.id, k.key, kept, dc.ID, missing)
}

// checkTallies compares the tallies of each node with its hint records.
func (c hintChecker) checkTallies() {
	for p := range c.members() {
		var records, counted, bytes uint64
		for _, row := range p.disk.data.between(kvstore.AllHintTallies()) {
			n, size, err := replica.StoredTally(row.value)
			if err != nil {
				c.fail("store", "%v has an invalid hint tally: %v", p.id, err)
			}
			records, counted = records+n, counted+size
		}
		for _, row := range c.hintRows(p) {
			bytes += uint64(len(row.key) + len(row.value))
		}
		if n := uint64(len(c.hintRows(p))); counted != bytes || records != n {
			c.fail("hints", "%v has counted %d hint records with %d bytes, but it has %d with %d bytes", p.id, records, counted, n, bytes)
		}
	}
}

// checkEqualByHints checks that the owners of a key are equal, in runs where only hints can
// have made them equal.
func (c hintChecker) checkEqualByHints(l *ring.Layout, k *keyHistory, copies []ownerCopy) {
	if !c.plan.HintsOnly || c.report.Stats.Hints.Expired > 0 || len(copies) == 0 || k.lives.lostHint {
		return
	}
	c.report.Stats.Hints.EqualByHints++
	c.verify(func() {
		if !c.excusedIf(k.hasUnfinishedRestore(), unfinishedRestore) {
			c.checkEqual(l, k, copies)
		}
	})
}

func (c hintChecker) checkEqual(l *ring.Layout, k *keyHistory, copies []ownerCopy) {
	isOld := func(stored ownerCopy) bool { return len(k.remainingDots(stored.set)) == 0 }
	if k.everRemoved && !slices.ContainsFunc(copies, func(stored ownerCopy) bool { return !isOld(stored) }) {
		return // a late message has brought a removed tombstone back to some owners
	}
	if len(copies) != l.OwnerCount() {
		c.fail("convergence", "%d of %d owners have %s", len(copies), l.OwnerCount(), k.key)
		return
	}
	// An owner that has missed the removal of hidden lives keeps these, and hints do not copy a removal.
	shape := func(set version.Siblings) version.Siblings {
		set = set.Shape()
		set.Versions = slices.DeleteFunc(set.Versions, k.isOfRemovedLife)
		return set
	}
	for _, stored := range copies[1:] {
		// If only some owners have removed a key or its clock entries, the others keep the tombstone and the
		// clock. Hints need not copy these.
		same := shape(stored.set).Equal(shape(copies[0].set)) || (k.everRemoved || k.entryRemovedAt > 0) && slices.Equal(k.remainingDots(stored.set), k.remainingDots(copies[0].set))
		if !same {
			c.fail("convergence", "the owners of %s differ after all hints are delivered: %v has %v, %v has %v",
				k.key, copies[0].node, copies[0].set.Clock, stored.node, stored.set.Clock)
			return
		}
	}
}

// keeps reports whether a node has versions durably, in its replica or in a hint.
func (p *process) keeps(k *keyHistory, versions version.Clock) bool {
	return p.hints.durable[k.index].Clock.Dominates(versions) || p.durable[k.index].Clock.Dominates(versions)
}

// remainingDots returns the dots of the versions that are not removed.
func (k *keyHistory) remainingDots(set version.Siblings) []version.Dot {
	var dots []version.Dot
	for i := range set.Versions {
		if d := set.Versions[i].Dot; !k.isRemoved(d) {
			dots = append(dots, d)
		}
	}
	return dots
}
