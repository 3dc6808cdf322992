// Package backoff computes how long to wait before a call is retried. The caller passes
// the random numbers.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Policy is an exponential backoff with jitter. The zero value allows no retries.
type Policy struct {
	Retries int           // number of retries after the first attempt
	Base    time.Duration // delay before the first retry
	Factor  float64       // the delay is multiplied by this for each further retry; at least 1
	Max     time.Duration // upper limit of a delay, jitter included
	Jitter  float64       // random variation as a share of the delay: 0.2 is ±20 %
}

// Default returns the policy of calls between nodes: 3 retries, the first after 100 ms,
// then doubling, ±20 %, at most 5 s.
func Default() Policy {
	return Policy{Retries: 3, Base: 100 * time.Millisecond, Factor: 2, Max: 5 * time.Second, Jitter: 0.2}
}

// Delay returns how long to wait before a retry. attempt is 1 for the first retry. ok is
// false if the policy does not allow this retry.
func (p Policy) Delay(attempt int, rng *rand.Rand) (delay time.Duration, ok bool) {
	if attempt < 1 || attempt > p.Retries {
		return 0, false
	}
	d, limit := float64(p.Base), float64(p.Max)
	for n := 1; n < attempt && p.Factor > 1 && d < limit; n++ {
		d *= p.Factor
	}
	jitter := 1 + p.Jitter*(2*rng.Float64()-1)
	return time.Duration(min(min(d, limit)*jitter, limit)), true
}
