// Package breaker implements the circuit breaker of one peer. It stops calls to a peer
// after repeated failures.
//
// A breaker has three states:
//
//   - Closed: all calls are allowed. A number of consecutive failures opens the
//     breaker.
//   - Open: no call is allowed, so that no caller waits for a peer that does not
//     answer. After a while the breaker becomes half-open. It becomes half-open
//     earlier if a caller that had no other peer to ask called this one regardless,
//     and got an answer.
//   - Half-open: a few calls, the probes, are allowed. A number of successes closes
//     the breaker, a single failure opens it.
//
// Each change of state starts a new generation. A call remembers the generation in which
// it began, and its result counts only in that generation.
//
// The package has no clock: the caller passes the time. A Breaker belongs to one state
// machine.
package breaker
