package sim

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// sessionChecker checks that clients read their own writes.
type sessionChecker struct{ *facts }

func (c sessionChecker) observe(e event) {
	if e, ok := e.(keyRead); ok {
		c.checkSession(e.operation, e.result, e.covered)
	}
}

// checkSession checks that a get covers what its client has seen. Only what no member has may be missing: it
// was removed, or lost with all disks that had it.
func (c sessionChecker) checkSession(o *operation, r *clientop.Result, covered audit.Set) {
	if o.seen == nil {
		return
	}
	c.report.Stats.Sessions.Found++
	k := o.key
	replaced, _ := k.CoveredBy(r.Context)
	missing := owed{mints: o.seen.seen.Minus(covered).Minus(replaced)}
	missing.except(k.lost, allDisksLost)
	missing.except(o.lostBefore, allDisksLost)
	c.verify(func() {
		c.stillNeeded(k, c.due(missing)).Each(func(i int) {
			c.fail("session", "a get of %s misses %v of write %d, which its client had seen", k.key, k.mints[i].dot, k.mints[i].write.number)
		})
	})
}
