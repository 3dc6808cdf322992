package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MaxClockError is the largest difference between the wall clocks of a cluster at which values expire
// as they should. It is also the time after the expiry of a value for which its data is kept.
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
	// Tied is set for a wrong clock that half of the members share, so that nobody can tell which half is right. Offset is then
	// the difference from the other half. The node destroys nothing by its clock, but serves what both halves agree on.
	Tied bool
	// Disputed is set for a right clock that is only the median of clocks which differ: at most half of them have its time.
	Disputed bool
}

// At returns the state at a time. If the wall clock was set since the comparison, nothing is known
// until the next one.
func (c Clock) At(now Now) ClockState {
	if d := now.Wall - now.Mono - c.Origin; d < -MaxClockError || d > MaxClockError {
		return ClockUnknown
	}
	return c.State
}

// OffsetAt returns how far the wall clock is ahead of those of most members. It is 0 if the clock is right, or nobody knows.
func (c Clock) OffsetAt(now Now) time.Duration {
	switch {
	case c.State == ClockUnknown || c.Tied:
		return 0
	case c.At(now) == ClockUnknown: // it was set since the comparison
		return c.Offset + now.Wall - now.Mono - c.Origin
	}
	return c.Offset
}

// MayDestroyAt reports whether the node may destroy what has expired by its clock.
func (c Clock) MayDestroyAt(now Now) bool {
	// A disputed clock is the best guess, which is enough to serve by. But it may lie between a right clock and a worse one, and
	// destroyed data does not come back when the clocks are corrected.
	return c.At(now) == ClockRight && !c.Disputed
}

// TieAt returns the times of both halves of the members if the clock is tied, and otherwise the zero value.
func (c Clock) TieAt(now Now) Tie {
	if !c.Tied || c.At(now) != ClockWrong {
		return Tie{}
	}
	return NewTie(now.Wall, c.Offset)
}

// Tie has the wall times of two halves of a cluster whose clocks disagree. The zero value means that there is no tie.
type Tie struct{ Earlier, Later time.Duration }

// NewTie returns the tie of a node whose wall clock is ahead of the other half by offset.
func NewTie(wall, offset time.Duration) Tie {
	return Tie{Earlier: min(wall, wall-offset), Later: max(wall, wall-offset)}
}

// IsZero reports whether there is no tie.
func (t Tie) IsZero() bool { return t == Tie{} }

// AgreesOn reports whether there is a tie, and the same versions of a key have expired by both times.
func (t Tie) AgreesOn(set version.Siblings) bool {
	if t.IsZero() {
		return false
	}
	// Nobody knows which half of the clocks is right. If the half that is ahead decided alone, it could hide a value
	// or begin a counter again that has not expired for the other half.
	return expiry.CountUnexpired(set, int64(t.Earlier)) == expiry.CountUnexpired(set, int64(t.Later))
}

// AllowsTTL reports whether there is a tie, and a TTL is longer than the difference of its times.
func (t Tie) AllowsTTL(ttl time.Duration) bool {
	if t.IsZero() {
		return false
	}
	// With a shorter TTL, a value that was just acknowledged could have expired already for the half of the nodes
	// whose clocks are ahead.
	return ttl > t.Later-t.Earlier
}
