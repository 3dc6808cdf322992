package transport

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/backoff"
)

// pace decides when to connect again to an address after a failure. Only the goroutine of
// the address may use it, except for again.
type pace struct {
	rng      *rand.Rand
	attempts int         // failed attempts since the latest success
	next     time.Time   // earliest time of the next attempt
	again    atomic.Bool // set by Transport.Reach to end the pause
}

// retry returns the pauses between attempts. They are short, so that a node is reached soon
// after a restart.
func retry() backoff.Policy {
	return backoff.Policy{Retries: math.MaxInt, Base: 50 * time.Millisecond, Factor: 2, Max: longestPause, Jitter: 0.2}
}

// longestPause limits the time between two attempts.
const longestPause = time.Second

// due reports whether it is time for an attempt.
func (p *pace) due() bool {
	if p.again.Swap(false) {
		p.succeeded()
	}
	return !time.Now().Before(p.next)
}

// failed records a failed attempt, which delays the next one. It returns the number of
// failures in a row.
func (p *pace) failed() int {
	p.attempts++
	pause, _ := retry().Delay(p.attempts, p.rng)
	p.next = time.Now().Add(pause)
	return p.attempts
}

// succeeded records a success. The next attempt may follow at once.
func (p *pace) succeeded() { p.attempts, p.next = 0, time.Time{} }

// ended records the end of a connection that was opened at born. A short connection counts
// as a failed attempt, because a peer that closes connections after its hello must not be
// called without a pause.
func (p *pace) ended(born time.Time) {
	if time.Since(born) < longestPause {
		p.failed()
		return
	}
	p.succeeded()
}
