package sim

import (
	"math/rand/v2"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
	"github.com/dynamo-kv/dynamo/internal/calc/breaker"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// drawCalls chooses the options for calls. In most runs there are breakers and retries.
func (p *Plan) drawCalls(rng *rand.Rand) {
	c := &p.Calls
	if rng.IntN(8) > 0 {
		p.Breaker = breaker.Default()
		p.Breaker.Failures = pick(rng, 3, 5)
		p.Breaker.Reset = pick(rng, 3*time.Second, 10*time.Second, 30*time.Second)
	}
	if rng.IntN(8) > 0 {
		c.Retry = backoff.Default()
	}
	c.Select = rng.IntN(4) > 0
	c.ProbeShare = pick(rng, 0, 0.01, 0.1)
	c.ReadAll = rng.IntN(4) == 0
	c.ReadHedge = rng.IntN(4) > 0
}

// BreakerStats counts the changes of breakers.
type BreakerStats struct {
	Opened, HalfOpened, Closed uint64
	Reopened                   uint64 // half-open breakers that opened again after a probe
}

// breakerTimeout returns how long the breaker for a healthy peer may stay open: until it is
// half-open and its probes are answered. It allows for two more tries, because probes from
// before the healing and other messages may be lost.
func (w *facts) breakerTimeout() time.Duration {
	b := w.plan.Breaker
	if b.Failures == 0 {
		return 0
	}
	return 3*(b.Reset+2*w.plan.Gossip) + time.Second
}

// count counts a change of a breaker.
func (s *BreakerStats) count(before, after core.CircuitState) {
	switch after {
	case before:
	case core.CircuitOpen:
		s.Opened++
		if before == core.CircuitHalfOpen {
			s.Reopened++
		}
	case core.CircuitHalfOpen:
		s.HalfOpened++
	case core.CircuitClosed:
		s.Closed++
	}
}
