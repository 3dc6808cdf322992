package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// MaxClockError is the largest difference between the wall clocks of a cluster at which values end
// as they should. It is also the time after the end of a value for which its data is kept.
const MaxClockError = id.MaxClockError

// NormalClockError is the difference between wall clocks up to which nobody needs to care.
const NormalClockError = time.Second

// ClockState says whether a node's wall clock agrees with those of the other members.
type ClockState uint8

// The states.
const (
	ClockUnknown ClockState = iota // it was not compared since the start, or was set since then
	ClockRight                     // it differs by at most MaxClockError from those of most members
	ClockWrong                     // it differs by more
)

// String returns the name of the state, as in metrics.
func (s ClockState) String() string {
	switch s {
	case ClockRight:
		return "right"
	case ClockWrong:
		return "wrong"
	case ClockUnknown:
	}
	return "unknown"
}

// Clock is the result of comparing a node's wall clock with others.
type Clock struct {
	State ClockState
	// Origin is the wall time at which Mono was 0, as the wall clock was at the comparison.
	Origin time.Duration
	// Offset is how far a wrong clock is ahead of those of most members. It is 0 in the other states.
	Offset time.Duration
}

// At returns the state at a time. If the wall clock was set since the comparison, nothing is known
// until the next one.
func (c Clock) At(now Now) ClockState {
	if d := now.Wall - now.Mono - c.Origin; d < -MaxClockError || d > MaxClockError {
		return ClockUnknown
	}
	return c.State
}
