package core

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/cespare/xxhash/v2"
)

// Now is the time of a step. The event loop reads the clocks once for each batch of inputs.
type Now struct {
	// Mono is the time since the start of the process, for deadlines and timers. It never goes
	// back. It includes the time for which the machine was suspended, so it may jump ahead.
	Mono time.Duration
	// Wall is the time since the Unix epoch. It may jump, so it is only used as the timestamp
	// of versions, and for the expiries of values. A wrong
	// clock never loses a write whose value does not expire.
	Wall time.Duration
	// Resumed is the Mono at which the process last went on after it had stood still for MinStandstill or
	// longer; 0: it has never stood still.
	Resumed time.Duration
	// Paused is the same for MinPause.
	Paused time.Duration
	// Guessed is the part of Mono that was added because the wall clock has jumped ahead, as it does after a pause of the
	// machine. This time may not have passed.
	Guessed time.Duration
}

// Steady returns the time that has certainly passed since the start of the process. No step of the wall clock changes it.
func (n Now) Steady() time.Duration { return n.Mono - n.Guessed }

// MinStandstill is how long a process must not run for its clients to have given up, perhaps.
const MinStandstill = time.Second

// MinPause is how long a process must not run before it checks whether the clients of its waiting writes are still connected.
const MinPause = 100 * time.Millisecond

// Never is a value of Mono that is never reached.
const Never = time.Duration(math.MaxInt64)

// Stream returns a random number generator that depends on seed and purpose only. Generators
// for different purposes are independent, so a new purpose does not change the simulated runs
// of a seed.
func Stream(seed uint64, purpose string) *rand.Rand {
	return rand.New(rand.NewPCG(seed, xxhash.Sum64String(purpose)))
}
