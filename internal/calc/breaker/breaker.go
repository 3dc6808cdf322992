package breaker

import "time"

// State is the state of a breaker. It decides which calls are allowed.
type State uint8

// The states.
const (
	Closed   State = iota // all calls are allowed
	Open                  // no call is allowed
	HalfOpen              // a limited number of probes is allowed
)

// String returns the state's name.
func (s State) String() string {
	switch s {
	case Closed:
		return "closed"
	case Open:
		return "open"
	case HalfOpen:
		return "half-open"
	}
	return "unknown"
}

// Config has the settings of a Breaker.
type Config struct {
	Failures  int           // consecutive failures that open the breaker
	Reset     time.Duration // time from open to half-open
	Probes    int           // calls that are allowed while half-open
	Successes int           // successful probes that close the breaker, at most Probes
}

// Default returns the default settings.
func Default() Config {
	return Config{Failures: 5, Reset: 30 * time.Second, Probes: 3, Successes: 2}
}

// firstPause is the part of the reset time after which a breaker is tried again if probes
// fail although the peer seemed to be back.
const firstPause = 16

// Changes counts the changes to each state. The counters never fall.
type Changes struct{ Opened, HalfOpened, Closed uint64 }

// Breaker is the circuit breaker of one peer. Create one with New. It is not safe for
// concurrent use.
type Breaker struct {
	config     Config
	state      State
	generation uint32
	failures   int           // consecutive failures, while closed
	probes     int           // probes allowed so far, while half-open
	successes  int           // successful probes, while half-open
	resetAt    time.Duration // when the breaker becomes half-open, while open
	pause      time.Duration // how long it stays open the next time, at most config.Reset
	changes    Changes
}

// New returns a closed breaker.
func New(c Config) Breaker { return Breaker{config: c, pause: c.Reset} }

// State returns the state after the latest call of a method that takes the time.
func (b *Breaker) State() State { return b.state }

// Generation returns the current generation. It changes with each change of state, and
// with Forget.
func (b *Breaker) Generation() uint32 { return b.generation }

// Changes returns how often the breaker has changed to each state.
func (b *Breaker) Changes() Changes { return b.changes }

// Due returns when Advance will change the state. ok is false if the state does not
// depend on the time.
func (b *Breaker) Due() (at time.Duration, ok bool) { return b.resetAt, b.state == Open }

// Advance makes an open breaker half-open when its reset time is over.
func (b *Breaker) Advance(now time.Duration) {
	if b.state == Open && now >= b.resetAt {
		b.setState(HalfOpen)
		b.changes.HalfOpened++
	}
}

// Allow reports whether a call may begin now, and returns the current generation. Record
// each allowed call exactly once: a half-open breaker waits for the results of its
// probes.
func (b *Breaker) Allow(now time.Duration) (generation uint32, ok bool) {
	b.Advance(now)
	switch b.state {
	case Closed:
		return b.generation, true
	case HalfOpen:
		if b.probes < b.config.Probes {
			b.probes++
			return b.generation, true
		}
	case Open:
	}
	return b.generation, false
}

// Record counts the results of calls that began in the given generation: ok successes,
// followed by failed failures. It ignores results of earlier generations. A success while
// the breaker is open makes it half-open. Such calls happen when the caller had no other
// peer to ask.
func (b *Breaker) Record(now time.Duration, generation uint32, ok, failed int) {
	b.Advance(now)
	if generation != b.generation {
		return
	}
	switch b.state {
	case Closed:
		b.recordClosed(now, ok, failed)
	case HalfOpen:
		b.successes += ok
		switch {
		case b.successes >= b.config.Successes:
			b.close()
		case failed > 0:
			b.open(now)
		}
	case Open:
		if ok > 0 {
			b.Expect(now)
		}
	}
}

func (b *Breaker) recordClosed(now time.Duration, ok, failed int) {
	if ok > 0 {
		b.failures = 0
	}
	b.failures += failed
	if b.failures >= b.config.Failures {
		b.open(now)
	}
}

// Expect makes an open breaker half-open before its reset time. Call it when there is a
// sign that the peer is back. Such a sign can be too early, for example while an old
// connection to the peer still waits. So the next probes follow after a short pause, which
// doubles until it is the reset time again.
func (b *Breaker) Expect(now time.Duration) {
	if b.state == Open {
		b.resetAt, b.pause = now, b.config.Reset/firstPause
		b.Advance(now)
	}
}

// Forget closes the breaker and ignores the results of all earlier calls. Call it when
// the peer has restarted.
func (b *Breaker) Forget() {
	if b.state != Closed {
		b.close()
		return
	}
	b.setState(Closed)
}

func (b *Breaker) open(now time.Duration) {
	b.setState(Open)
	b.resetAt = now + b.pause
	b.pause = min(2*b.pause, b.config.Reset)
	b.changes.Opened++
}

func (b *Breaker) close() {
	b.setState(Closed)
	b.pause = b.config.Reset
	b.changes.Closed++
}

// setState changes the state and starts a new generation.
func (b *Breaker) setState(s State) {
	b.state = s
	b.generation++
	b.failures, b.probes, b.successes, b.resetAt = 0, 0, 0, 0
}
