package sim

import "math/rand/v2"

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
