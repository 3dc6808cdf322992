package sim

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// blockingChecker checks that reads do not go back behind a blocking read.
type blockingChecker struct{ *facts }

func (c blockingChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		c.checkBlockingRead(e.by, e.attempt.operation, e.result)
	case keyRead:
		if !isReduced(e.result) {
			c.checkMonotonic(e.operation, e.covered)
		}
	}
}

// checkMonotonic checks that a get finds what earlier blocking reads have returned. It records
// what a blocking get returns itself.
func (c blockingChecker) checkMonotonic(o *operation, seen audit.Set) {
	blocking := o.options.Repair == clientop.RepairBlocking
	if blocking {
		c.report.Stats.Repairs.Blocking++
	}
	l, k := c.commonLayout(), o.key
	if l == nil || l.Name() != o.layout || o.lossEvents != c.lossEvents {
		return // the owners have changed, or one has lost its disk
	}
	c.verify(func() {
		c.stillNeeded(k, o.mustSeeBlocking.Minus(seen)).Each(func(i int) {
			m := &k.mints[i]
			c.fail("monotonic reads", "a get of %s with R=%d misses %v of write %d, which a blocking get had returned before it began",
				k.key, o.r, m.dot, m.write.number)
		})
	})
	if !blocking {
		return
	}
	if k.blockingReads.layout != o.layout {
		k.blockingReads = blockingReads{layout: o.layout}
	}
	k.blockingReads.seen[min(o.r, l.OwnerCount())].AddAll(seen)
}

// checkBlockingRead checks the answer of a blocking read when it leaves the node: R owners
// durably have all of it.
func (c blockingChecker) checkBlockingRead(p *process, o *operation, r *clientop.Result) {
	l := c.commonLayout()
	if o.lossEvents != c.lossEvents {
		return // an owner may have acknowledged it before it lost its disk
	}
	if l == nil || o.options.Repair != clientop.RepairBlocking || !succeeded(r) {
		return
	}
	k, holders := o.key, 0
	found, _ := k.CoveredBy(r.Set.Clock)
	for _, owner := range l.Owners(l.At(k.position())) {
		q := c.nodes[peerIndex(owner)]
		if !q.created {
			continue
		}
		durable, _ := k.CoveredBy(q.durable[k.index].Clock)
		if found.Minus(durable).Minus(k.removed).IsEmpty() {
			holders++
		}
	}
	if need := min(o.r, l.OwnerCount()); holders < need {
		c.fail("blocking reads", "%v answers a blocking get of %s with %v, which is durable at %d owners; R is %d", p.id, o.key.key, r.Set.Clock, holders, need)
	}
}
