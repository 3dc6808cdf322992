package sim

import (
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// SessionStats counts gets that had to cover what their clients had seen.
type SessionStats struct {
	Found uint64 // with a result
	Stale uint64
}

// drawSessions chooses how many gets must cover what their clients have seen.
func (p *Plan) drawSessions(rng *rand.Rand) {
	p.SeenShare = pick(rng, 0, 0, 0.3, 1)
}

// drawSeen returns the context that a get must cover, or nil.
func (c *client) drawSeen(w *world, k *keyHistory) *clientContext {
	if w.plan.SeenShare == 0 || c.seen.Float64() >= w.plan.SeenShare {
		return nil
	}
	return c.contexts[k.index]
}

// checkSession checks that a get covers what its client has seen. Only what no member has may be missing: it
// was forgotten, or lost with all disks that had it.
func (h *history) checkSession(o *operation, r *core.Result, covered audit.Set) {
	if o.seen == nil {
		return
	}
	h.w.report.Stats.Sessions.Found++
	k := o.key
	replaced, _ := k.CoveredBy(r.Context)
	missing := o.seen.seen.Minus(covered).Minus(replaced).Minus(k.forgotten).Minus(k.lost).Minus(o.lostBefore).Minus(k.ended(h.w.endedBy()))
	missing.Each(func(i int) {
		h.w.fail("session", "a get of %s misses %v of write %d, which its client had seen", k.key, k.mints[i].dot, k.mints[i].write.number)
	})
}
