package sim

import (
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// replicaChecker checks that the owners have all acknowledged writes, and nothing that was replaced.
type replicaChecker struct{ *facts }

func (c replicaChecker) observe(e event) {
	switch e := e.(type) {
	case readsMoved:
		c.checkMoved(e.to)
	case allRead:
		for i, copies := range c.ownerCopies() {
			c.checkKey(e.layouts, c.history.keys[i], copies)
		}
		if c.manual {
			c.checkMinted()
		}
	}
}

// checkKey compares the final replicas of a key with its history.
func (c replicaChecker) checkKey(all []datacentreLayout, k *keyHistory, copies []ownerCopy) {
	var final version.Siblings
	covered := make([]audit.Set, len(copies))
	for i, stored := range copies {
		merged, err := version.Merge(final, stored.set)
		if err != nil {
			c.fail("equal dots", "the replica of %s at %v cannot be merged: %v", k.key, stored.node, err)
			return
		}
		final = merged
		_, covered[i] = c.history.lookUp("the replica at "+string(stored.node), k, &stored.set)
	}
	shown, past := c.history.lookUp("the final merge", k, &final)
	c.history.checkContext("the final merge", k, final.Clock, past)

	must := k.observed.Clone()
	for n := range k.acked {
		must.AddAll(k.acked[n])
	}
	c.checkLost(k, must.Minus(past))
	must = must.Minus(k.lost)
	c.history.checkNotRemoved("the final merge", k, shown.Minus(k.expiredIn(final, c.now)))
	c.history.checkSiblings("the final merge", k, shown, must)
	c.emit(keyMerged{k, &final, shown, past})
	for _, l := range all {
		var here []audit.Set
		for i, stored := range copies {
			if l.Owns(stored.node, l.At(k.position())) {
				here = append(here, covered[i])
			}
		}
		for len(here) < l.OwnerCount() {
			here = append(here, nil) // an owner without the key
		}
		c.checkQuorums(l, k, here)
	}
	got, ok := c.finalReads[k.index] // its versions may have been removed since
	if ok && !got.Minus(k.removed).Minus(k.removedLives).Equal(shown.Minus(k.removed).Minus(k.removedLives)) {
		c.fail("convergence", "a get of %s from all owners returns other versions than they have", k.key)
	}
}

// whyRequired says why a mint must not be lost.
func (c replicaChecker) whyRequired(k *keyHistory, i int) string {
	for n := range k.acked {
		if k.acked[n].Has(i) {
			return fmt.Sprintf("acknowledged at W=%d", n)
		}
	}
	return "returned by a read"
}

// checkLost reports the missing mints, unless they were lost with their disks or set aside. Lost disks must not take those that more
// nodes had acknowledged than may lose their disks.
func (c replicaChecker) checkLost(k *keyHistory, missing audit.Set) {
	lost := missing.And(k.lost).Minus(k.removed)
	aside := lost.And(k.setAside)
	lost = lost.Minus(aside)
	for n, acked := range k.acked {
		c.report.Stats.LostDisks.VersionsAside += uint64(aside.And(acked).Count())
		c.report.Stats.LostDisks.VersionsGone += uint64(lost.And(acked).Count())
		if n >= c.safeW() && !c.datacentreLost {
			lost = lost.Minus(acked)
		}
	}
	c.verify(func() {
		c.stillNeeded(k, c.without(c.without(missing, aside, oldDisk), lost, allDisksLost)).Each(func(i int) {
			m := &k.mints[i]
			c.failWrite(m.write, "lost write", "%v of write %d to %s (%v) is neither in the final siblings nor replaced by them",
				m.dot, m.write.number, k.key, c.whyRequired(k, i))
		})
	})
}

// checkMoved checks the new owners when they begin to answer reads. Any R of them must durably
// have the acknowledged writes. A node that has lost its disk, or a part of it, is left out until it has joined and is
// filled, because reads do not count it.
func (c replicaChecker) checkMoved(l datacentreLayout) {
	for _, k := range c.history.keys {
		var covered []audit.Set
		for _, owner := range l.Owners(l.At(k.position())) {
			p := c.nodes[peerIndex(owner)]
			if p.joined && !p.isFilling() && !p.willFill() {
				has, _ := k.CoveredBy(p.durable[k.index].Clock)
				covered = append(covered, has)
			}
		}
		c.checkQuorums(l, k, covered)
	}
}

// checkQuorums checks that any R owners together have what a strict read must find.
func (c replicaChecker) checkQuorums(l datacentreLayout, k *keyHistory, covered []audit.Set) {
	r := min(c.plan.R, l.OwnerCount())
	must := c.history.mustBeRead(k, l.home, c.plan.R)
	c.verify(func() {
		audit.QuorumsThatMiss(covered, r, c.stillNeeded(k, c.due(must)), func(missing audit.Set) {
			missing.Each(func(i int) {
				c.fail("strict quorum", "%d of the owners of %s in layout %v do not have %v, which was acknowledged", r, k.key, l.Name(), k.mints[i].dot)
			})
		})
	})
}

// checkMinted reports acknowledged writes that no node stores and that have never had a version of their own. Such a
// write got the dot of an earlier one.
func (c replicaChecker) checkMinted() {
	for _, wr := range c.history.writes {
		stores := func(p *process) bool {
			_, found := p.durable[wr.key.index].Find(wr.id)
			return found
		}
		if wr.outcome == audit.Done && len(wr.mints) == 0 && !slices.ContainsFunc(c.nodes, stores) {
			c.failWrite(wr, "lost write", "write %d to %s was acknowledged, and has never had a dot of its own", wr.number, wr.key.key)
		}
	}
}
