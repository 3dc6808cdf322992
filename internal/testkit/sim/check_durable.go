package sim

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// durabilityChecker checks that answers show only durable data, and that a node gives data away before it removes it.
type durabilityChecker struct{ *facts }

func (c durabilityChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		c.verify(func() {
			c.checkDurable(e.by, e.attempt.operation, e.result)
			c.checkFound(e.by, e.attempt.operation, e.result)
		})
	case watched:
		c.checkDurable(e.at, &operation{key: e.key}, &clientop.Result{Set: e.set})
	case written:
		if kvstore.IsGuardedKey(e.write.Key) && !e.loop.out.Sync {
			c.fail("durable", "%v writes a guarded key in a batch that need not be synced", e.by.id)
		}
	case keyGivenAway:
		for _, live := range e.view.Layouts.Live {
			c.checkUnownedRemoved(e.by, live, e.key, e.view.Leaving)
		}
	case keptRemoved:
		c.checkKeptRemoved(e.by, e.records)
	case nodeLeft:
		c.checkEmpty(e.node)
	}
}

// checkDurable checks an answer when it leaves the node. A get returns only durable versions. A
// write is acknowledged when W nodes durably have it.
func (c durabilityChecker) checkDurable(p *process, o *operation, r *clientop.Result) {
	k := o.key
	if o.write == nil {
		for i := range r.Set.Versions {
			if d := r.Set.Versions[i].Dot; c.countHoldersOrLost(k, d) == 0 && !k.isRemoved(d) {
				c.fail("durable", "%v answers a get of %s with %v, which is not durable", p.id, k.key, d)
			}
		}
		return
	}
	if r.Outcome != clientop.Written {
		return
	}
	need := c.copiesNeeded(p, o, r)
	for _, i := range o.write.mints {
		if d := k.mints[i].dot; r.Context.Covers(d) && c.countHoldersOrLost(k, d) < need {
			c.fail("durable", "%v acknowledges write %d to %s, but %v is durable at %d nodes; W is %d",
				p.id, o.write.number, k.key, d, c.countHoldersOrLost(k, d), need)
		}
	}
}

// copiesNeeded returns the number of nodes that must have what the answer to a write, or to the read before one, rests on.
func (c durabilityChecker) copiesNeeded(p *process, o *operation, r *clientop.Result) int {
	need := c.plan.W
	if o.write != nil {
		need = o.write.required
	}
	if r.Outcome == clientop.Written && isReduced(r) {
		need = r.Acknowledged
	}
	layouts := p.view.Layouts.Live
	if p.view.VotersLost { // its layouts may be of any age, and prove nothing
		layouts = c.datacentres[p.home].layouts
	}
	for _, l := range layouts {
		need = min(need, l.OwnerCount())
	}
	for _, v := range viewsWithoutVoters(c.nodes, p, o) {
		mayWrite := !o.strict && (!knowsTooFewMembers(v, o) || c.plan.MinW > 0)
		if owners := v.ReadLayout().OwnerCount(); c.excusedIf(mayWrite && owners < need, outdatedLayout) {
			need = owners
		}
	}
	return need
}

// checkFound checks that W nodes have all that a write has found, if its answer depends on that. It does so for a change of a
// counter, set, map or expiry, even one without an effect, for a skipped write, and for a read with which a write may end.
func (c durabilityChecker) checkFound(p *process, o *operation, r *clientop.Result) {
	switch {
	case o.isSkipped(r):
	case o.options.ForWrite && succeeded(r) && !r.Unconfirmed:
	case o.op == clientop.OpUpdate && r.Outcome == clientop.Written:
	default:
		return
	}
	k, need := o.key, c.copiesNeeded(p, o, r)
	for i := range k.mints {
		if d := k.mints[i].dot; r.Context.Covers(d) && !k.removed.Has(i) && c.countHoldersOrLost(k, d) < need {
			c.fail("durable", "the answer of %v to %v of %s rests on %v, which is durable at %d nodes; W is %d",
				p.id, o.op, k.key, d, c.countHoldersOrLost(k, d), need)
		}
	}
}

// checkUnownedRemoved checks that a node removes an unowned key only after all owners in the
// layout durably have it, or had it before they lost their disks. For a node that leaves, W
// owners are enough.
func (c durabilityChecker) checkUnownedRemoved(p *process, l *ring.Layout, k *keyHistory, leaving bool) {
	gone := p.durable[k.index].Clock
	missing := l.OwnerCount() - l.WriteQuorum(c.plan.W)
	for _, owner := range l.Owners(l.At(k.position())) {
		q := c.nodes[peerIndex(owner)]
		has := q.durable[k.index].Clock
		if q.lostDisk.covered != nil {
			has = has.Join(q.lostDisk.covered[k.index])
		}
		if q.view != nil && !q.view.Layouts.Owns(q.id, l.At(k.position())) { // it is further in the change, and has passed the key on
			has = has.Join(q.hints.everDurable[k.index])
		}
		if has.Dominates(gone) {
			continue
		}
		if missing--; !leaving || missing < 0 {
			c.fail("unowned keys", "%v removes %s with %v, but %v durably has only %v", p.id, k.key, gone, q.id, q.durable[k.index].Clock)
		}
	}
}

// checkKeptRemoved reports each value in removed records that no disk has any more, whether or not it was acknowledged, unless it
// has expired.
func (c durabilityChecker) checkKeptRemoved(p *process, kept *keptRecords) {
	c.verify(func() {
		c.eachKeptSet(kept, func(k *keyHistory, set version.Siblings) {
			for _, v := range set.Versions {
				if !p.outsider && c.countHolders(k, v.Dot) == 0 && !expiry.IsGone(set, int64(epoch+c.expiredBy(k))) {
					c.fail("kept records", "%v destroys the last copy of %v of %s", p.id, v.Dot, k.key)
				}
			}
		})
	})
}

// checkEmpty checks that a node which has left has no data.
func (c durabilityChecker) checkEmpty(p *process) {
	for _, k := range c.history.keys {
		if clock := p.durableClock(k.index); !clock.IsEmpty() {
			c.fail("leaving", "%v has left and still has %s with %v", p.id, k.key, clock)
		}
	}
}
