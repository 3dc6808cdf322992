package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// removalChecker checks that tombstones and clock entries are removed when that is safe, and not before.
type removalChecker struct{ *facts }

func (c removalChecker) observe(e event) {
	switch e := e.(type) {
	case replicaChanges:
		c.replicaChanged(e.at, e.key, e.set)
	case keyRemoved:
		c.checkRemovedKey(e.by, e.view, e.key)
	case longEqual:
		c.checkRemovedMints(e.key, e.deleted)
	case sent:
		if m, ok := e.envelope.Msg.(*core.Confirm); ok && !c.healing {
			c.noteRoundDuringFaults(m)
		}
	}
}

// noteRoundDuringFaults records how long a round may keep its keys. The faults can make it fail, and no other round takes the keys before
// it has ended.
func (c removalChecker) noteRoundDuringFaults(m *core.Confirm) {
	for _, candidate := range m.Keys {
		if k := c.history.byKey[string(candidate.Key.Bytes())]; k != nil {
			k.inRoundUntil = c.now + c.plan.TTL
		}
	}
}

// replicaChanged checks a change of a node's own replica.
func (c removalChecker) replicaChanged(p *process, k *keyHistory, set version.Siblings) {
	old := p.latest[k.index]
	if !set.Clock.Dominates(old.Clock) {
		c.checkRemovedEntries(p, k, old, set)
	}
	if !set.Clock.CancelsAllOf(old.Clock) && len(set.Clock.Cuts()) < version.MaxCuts {
		c.checkRemovedCuts(p, k, old.Clock.Without(set.Clock).OnlyCuts())
	}
	hasNew := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return !k.isRemoved(v.Dot) })
	if k.tombstoneRemoved && old.IsEmpty() && !hasNew {
		c.report.Stats.TombstonesReturned++
		c.trace.printf(c.now, "  the tombstone of %s is back at %v", k.key, p.id)
	}
}

// checkRemovedKey checks the removal of a key by one of its owners. The key must have only
// tombstones, all owners that have heard of it must durably have them or have removed them, and no node may have a
// version that they replaced.
func (c removalChecker) checkRemovedKey(p *process, v *core.View, k *keyHistory) {
	set := p.latest[k.index]
	c.report.Stats.RemovedKeys++
	if !c.healing {
		c.report.Stats.RemovedKeysUnderFaults++
	}
	c.trace.printf(c.now, "  %v removes %s: %v", p.id, k.key, set.Clock)
	c.verify(func() {
		if !expiry.IsGone(set, int64(epoch+c.misledTime(k))) {
			c.fail("forgetting", "%v removes %s, which it owns and which still has values: %v", p.id, k.key, set.Clock)
		}
	})
	layouts := v.Layouts.Live
	for i := range v.OtherDatacentres {
		layouts = slices.Concat(layouts, v.OtherDatacentres[i].Layouts.Live)
	}
	for _, l := range layouts {
		for _, owner := range l.Owners(l.At(k.position())) {
			q := c.nodes[peerIndex(owner)]
			confirmed := q.durable[k.index].Clock
			if q.lostDisk.notRestored { // it may have lost the key after its last answer in the round
				confirmed = confirmed.Join(q.lostDisk.covered[k.index])
			}
			if !sharesActor(confirmed, set.Clock) || mayKnowOnlyContext(v, q, q.durable[k.index], set.Clock) {
				continue // a round may leave out an owner that is down, if it has never heard of the key
			}
			for i := range set.Versions {
				if d := set.Versions[i].Dot; !k.isRemoved(d) && !confirmed.Covers(d) {
					c.fail("forgetting", "%v removes %s, but the tombstone is not durable at %v: %v", p.id, k.key, q.id, d)
				}
			}
		}
	}
	c.checkReplacedGone(p, k, set)
	c.history.markRemoved(k, set)
	k.tombstoneRemoved, k.everRemoved = true, true
}

// mayKnowOnlyContext reports whether an owner is down in a view, and stores no version of the actors of a clock. A client's context can have
// given it their entries across a network partition, which no node can notice.
func mayKnowOnlyContext(v *core.View, owner *process, stored version.Siblings, clock version.Clock) bool {
	peer, isPeer := v.Peer(owner.id)
	return isPeer && peer.Status != core.Alive && !sharesActor(version.DotsOf(stored.Versions), clock)
}

// checkRemovedEntries checks the removal of clock entries. The versions and the entries of their actors
// must stay, and no node may have a version that only the removed entries cover. The key may be
// in use, so other nodes may have versions that the remaining entries cover.
func (c removalChecker) checkRemovedEntries(p *process, k *keyHistory, old, set version.Siblings) {
	actors := uint64(old.Unused() - set.Unused())
	c.report.Stats.RemovedEntries += actors
	k.entryRemovedAt = c.now
	if c.now-k.written < minTTL {
		c.report.Stats.RemovedEntriesInUse += actors
	}
	c.trace.printf(c.now, "  %v shortens the clock of %s: %v to %v", p.id, k.key, old.Clock, set.Clock)
	gone := old.Clock.Without(set.Clock)
	if !old.Without(gone).Equal(set) {
		c.fail("forgetting", "%v shortens the clock of %s from %v to %v", p.id, k.key, old.Clock, set.Clock)
	}
	c.checkReplacedGone(p, k, version.Siblings{Clock: gone})
	before, _ := k.CoveredBy(old.Clock)
	after, _ := k.CoveredBy(set.Clock)
	k.removed.AddAll(before.Minus(after))
}

// checkReplacedGone checks that no node has a version that a set has replaced. Without the set,
// nothing would show that the version is old. Nodes whose disk is not confirmed do not count,
// because they do not serve their data yet. Neither do old copies at released nodes, which will be set aside.
func (c removalChecker) checkReplacedGone(p *process, k *keyHistory, set version.Siblings) {
	check := func(q *process, other version.Siblings) {
		for i := range other.Versions {
			d := other.Versions[i].Dot
			if set.Clock.Covers(d) && !hasDot(set, d) {
				c.fail("forgetting", "%v removes %s, but %v still has %v, which was replaced", p.id, k.key, q.id, d)
			}
		}
	}
	for _, q := range c.nodes {
		if !q.created || q.waitsForDiskCheck() || c.isReleasedOldCopy(q, p.view, k) {
			continue
		}
		check(q, q.durable[k.index])
		check(q, q.hints.durable[k.index])
		if q.up {
			check(q, q.latest[k.index])
			check(q, q.hints.current[k.index].set)
		}
	}
}

// checkRemovedMints checks a key whose owners have long been equal. A deleted key must be gone,
// and any other key must not have many unused clock entries. Entries may go in several steps,
// each of which takes another removalTime. The removal of hidden lives is such a step.
func (c removalChecker) checkRemovedMints(k *keyHistory, deleted bool) {
	isOverdue := c.now-max(k.entryRemovedAt, k.livesRemovedAt) > c.plan.removalTime()
	for p := range c.members() {
		switch set := p.latest[k.index]; {
		case deleted && !set.IsEmpty():
			c.fail("forgetting", "%v still has %s, although all owners have long had the same tombstone: %v", p.id, k.key, set.Clock)
		case !deleted && len(set.Clock.Cuts()) > id.ShortenCuts && isOverdue && c.now-k.inRoundUntil > c.plan.removalTime():
			c.fail("forgetting", "%v still has many cuts of %s, although all owners have long had the same value: %v", p.id, k.key, set.Clock)
		case !deleted && set.Unused() > 0 && set.Clock.Len() > id.ShortenClockEntries && isOverdue:
			c.fail("forgetting", "%v still has unused clock entries of %s, although all owners have long had the same value: %v", p.id, k.key, set.Clock)
		}
	}
}
