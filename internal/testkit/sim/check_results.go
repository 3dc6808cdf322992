package sim

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// resultChecker compares the versions and contexts that clients get with the history, and adds them to it.
type resultChecker struct{ *facts }

func (c resultChecker) observe(e event) {
	if e, ok := e.(finished); ok {
		if e.operation.write == nil {
			c.getDone(e.operation, e.result)
		} else {
			c.writeDone(e.operation, e.result)
		}
	}
}

// getDone checks the result of a get.
func (c resultChecker) getDone(o *operation, r *clientop.Result) {
	if !succeeded(r) {
		if o.final {
			c.fail("convergence", "a get of %s from all owners fails after all faults have ended: %v", o.key.key, r.Code)
		}
		return
	}
	k := o.key
	if k.mixed != nil {
		c.mixedGetDone(o, r)
		return
	}
	if k.isTyped() && !o.options.Typed {
		return // see typeChecker
	}
	c.countEach(o)
	shown, covered := c.history.lookUp("a get", k, &r.Set)
	c.history.checkContext("a get", k, r.Context, covered)
	if live := len(r.Set.Live()) > 0; !k.isTyped() && live != (r.Code == contract.CodeOK) {
		c.fail("reply", "a get of %s answers %v with live versions: %v", k.key, r.Code, live)
	}
	c.checkCovered(o, r, covered)
	c.verify(func() {
		if !c.mayShowOldData() {
			c.history.checkNotRemoved("a get", k, shown)
		}
	})
	k.observed.AddAll(shown)
	if o.final {
		c.finalReads[k.index] = shown
	}
}

// mixedGetDone checks a get of a mixed key.
func (c resultChecker) mixedGetDone(o *operation, r *clientop.Result) {
	k := o.key
	covered, _ := k.CoveredBy(r.Context)
	if o.options.Latest && len(r.Set.Live()) > 1 {
		c.fail("latest", "a get of the latest value of %s returns %d siblings", k.key, len(r.Set.Live()))
	}
	c.checkCovered(o, r, covered)
	if o.final {
		c.finalReads[k.index], _ = c.history.lookUp("a get", k, &r.Set)
	}
}

// checkCovered checks that a get covers all that it must, and gives its context to the client.
func (c resultChecker) checkCovered(o *operation, r *clientop.Result, covered audit.Set) {
	c.checkStrictRead("a get that asked", o, r, covered)
	c.emit(keyRead{o, r, covered})
	o.addContext(&clientContext{clock: r.Context, seen: covered, counts: r.Counts, readAt: o.began})
}

// checkStrictRead checks that an operation has seen the writes that it must see.
func (c resultChecker) checkStrictRead(who string, o *operation, r *clientop.Result, seen audit.Set) {
	must := c.stillOwed(o, r, o.mustSee)
	c.verify(func() {
		c.stillNeeded(o.key, c.due(must).Minus(seen)).Each(func(i int) {
			m := &o.key.mints[i]
			c.fail("strict quorum", "%s R=%d misses %v of write %d to %s, which W=%d had acknowledged before it began",
				who, o.r, m.dot, m.write.number, o.key.key, m.write.required)
		})
	})
}

// writeDone checks the result of a write.
func (c resultChecker) writeDone(o *operation, r *clientop.Result) {
	wr, k := o.write, o.key
	wr.ended = c.now
	switch {
	case r.Outcome == clientop.Written:
		wr.outcome = audit.Done
		c.writeAcknowledged(o, r)
	case o.possiblyWritten || r.Outcome != clientop.NotWritten:
		wr.outcome = audit.Unknown
	default:
		wr.outcome = audit.NotWritten
		if len(wr.mints) > 0 {
			c.fail("phantom", "write %d to %s was minted as %v, but its client is told that it is not written",
				wr.number, k.key, k.mints[wr.mints[0]].dot)
		}
	}
}

func (c resultChecker) writeAcknowledged(o *operation, r *clientop.Result) {
	wr, k := o.write, o.key
	c.countEach(o)
	given := &clientContext{clock: r.Context, fromWrite: true}
	own, votes := 0, min(wr.required, r.Required) // a new cluster may have fewer than W owners
	if isReduced(r) {
		votes = r.Acknowledged
	}
	for _, i := range wr.mints {
		if !r.Context.Covers(k.mints[i].dot) {
			continue
		}
		own++
		k.acked[votes].Add(i)
		// A new datacentre may have been filled after another one had executed the write for it.
		executedHere := k.mints[i].home == o.answeredIn
		if o.strict && executedHere && !isReduced(r) {
			for _, dc := range c.datacentresOf(o) {
				k.strict[dc][wr.required].Add(i)
			}
		}
		if o.byOldLayout { // the present owners may get it only later
			k.notRestored.Add(i)
			k.reverted.Add(i)
		}
		given.seen.Add(i)
		given.seen.AddAll(k.Replaced(i))
	}
	if wr.counts() {
		c.report.Stats.Types.Increments++
	}
	repeated := false
	if wr.update != nil && k.mixed == nil { // the context covers all that the node has found, or only what another node has written
		covered, _ := k.CoveredBy(r.Context)
		given.seen, repeated = k.Closure(covered), covered.Count() == own
	}
	if k.mixed != nil {
		given.seen, _ = k.CoveredBy(r.Context)
		repeated = wr.maySendTwice() && given.seen.Count() == own
	}
	if own == 0 && (wr.update == nil || r.Number > 0) {
		c.fail("reply", "write %d to %s is acknowledged with a context that does not cover it", wr.number, k.key)
	}
	if wr.context != nil {
		given.seen.AddAll(wr.context.seen)
	}
	given.seen.AddAll(k.cancelledIn(r.Context)) // a repeated overwrite gets the whole clock if nothing else is left
	c.history.checkContext("a write", k, r.Context, given.seen)
	reduced := c.plan.MinR > 0 && c.mayReduce(o) // the read before it, perhaps
	if !reduced && !repeated {
		c.checkStrictRead("a delete or update that asked", o, r, given.seen)
	}
	o.addContext(given)
}

// countEach counts an operation that had a quorum in each datacentre.
func (c resultChecker) countEach(o *operation) {
	if len(c.datacentresOf(o)) > 1 {
		c.report.Stats.Each.count(o)
	}
}
