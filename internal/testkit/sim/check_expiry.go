package sim

import "github.com/dynamo-kv/dynamo/internal/model/clientop"

// expiryChecker checks that values expire on time.
type expiryChecker struct{ *facts }

func (c expiryChecker) observe(e event) {
	if e, ok := e.(answered); ok {
		c.checkExpiries(e.by, e.attempt.operation, e.result)
	}
}

// checkExpiries checks the answer to a get when it leaves the node. By the clock of the node, all values that have
// expired must read as deleted, and no others.
func (c expiryChecker) checkExpiries(p *process, o *operation, r *clientop.Result) {
	if o.write != nil || o.key.mixed != nil {
		return
	}
	for i := range r.Set.Versions {
		v := &r.Set.Versions[i]
		at, ok := o.key.At(v.Dot)
		if !ok || o.key.mints[at].expires == 0 {
			continue
		}
		m := &o.key.mints[at]
		left := epoch + m.expires - c.wall(p)
		if v.IsLive() && left <= 0 {
			c.fail("expiry", "%v answers a get of %s with write %d, which ended %v ago", p.id, o.key.key, m.write.number, -left)
		}
		if !v.IsLive() && left > 0 {
			c.verify(func() {
				if m.expires > c.expiredBy(o.key) {
					c.fail("expiry", "%v answers a get of %s without write %d, which ends in %v", p.id, o.key.key, m.write.number, left)
				}
			})
		}
		if !v.IsLive() {
			c.report.Stats.Expired++
		}
	}
}
