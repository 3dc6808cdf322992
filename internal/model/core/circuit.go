package core

// CircuitState is the state of the circuit breaker for a peer. Control owns the breakers.
type CircuitState uint8

// The states of a breaker.
const (
	CircuitClosed   CircuitState = iota // calls are allowed
	CircuitOpen                         // the peer is called only if no other node can do the work
	CircuitHalfOpen                     // as CircuitOpen, while Control tests the peer with probes
)

// String returns the name of the state, as in status and metrics.
func (s CircuitState) String() string {
	switch s {
	case CircuitClosed:
		return "closed"
	case CircuitOpen:
		return "open"
	case CircuitHalfOpen:
		return "half-open"
	}
	return "unknown"
}

// Circuit is what the shards know about the breaker for a peer.
type Circuit struct {
	State CircuitState
	// Generation grows with each change of the state. A call remembers the generation in which
	// it began, so that its result does not count for a later one.
	Generation uint32
}

// Calls counts the calls to a peer that began in one generation of its breaker. A call counts
// once, after its last retry: as OK if the peer has answered, otherwise as Failed. The OK calls
// ended before the failed ones.
type Calls struct {
	Generation uint32
	OK, Failed uint32
}
