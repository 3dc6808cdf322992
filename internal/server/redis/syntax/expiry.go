package syntax

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Unit says what a number means that sets the end of a value.
type Unit struct {
	size     time.Duration
	absolute bool // Unix time
}

// The units.
//
//nolint:gochecknoglobals // constants of a struct type
var (
	Seconds          = Unit{time.Second, false}
	Milliseconds     = Unit{time.Millisecond, false}
	UnixSeconds      = Unit{time.Second, true}
	UnixMilliseconds = Unit{time.Millisecond, true}
)

// unitOf returns the unit of an option.
func unitOf(option []byte) (u Unit, ok bool) {
	switch {
	case Is(option, "ex"):
		return Seconds, true
	case Is(option, "px"):
		return Milliseconds, true
	case Is(option, "exat"):
		return UnixSeconds, true
	case Is(option, "pxat"):
		return UnixMilliseconds, true
	}
	return u, false
}

// IsAbsolute reports whether numbers with this unit are Unix times.
func (u Unit) IsAbsolute() bool { return u.absolute }

// Left returns the reply of TTL and its like for a key that exists: the time until it ends, or -1 if it has no end.
func (u Unit) Left(ends, now int64) int64 {
	switch {
	case ends == 0:
		return -1
	case !u.absolute:
		ends = max(0, ends-now)
	}
	return (ends + int64(u.size)/2) / int64(u.size)
}

// End is when a value ends.
type End struct {
	Given bool
	At    int64         // 0: never
	TTL   time.Duration // from which At was computed; 0: the client has named a point in time
}

// Past is an end that is always past.
const Past = 1

// IsPast reports whether the value ends before it is written.
func (e End) IsPast(now int64) bool { return e.At != 0 && e.At <= now }

// ParseEnd returns the end for a positive number, or an error line.
func ParseEnd(arg []byte, u Unit, command string, now int64) (End, string) {
	e, line := ParseAnyEnd(arg, u, command, now)
	if line == "" && e.At == Past {
		return e, invalidEnd(command)
	}
	return e, line
}

func invalidEnd(command string) string { return "ERR invalid expire time in '" + command + "' command" }

// ParseAnyEnd is ParseEnd for any number. Those below 1 are past, unless they overflow as milliseconds, which Redis refuses.
func ParseAnyEnd(arg []byte, u Unit, command string, now int64) (End, string) {
	n, ok := types.Number(arg)
	if !ok {
		return End{}, ErrInteger
	}
	from, latest := now, now+int64(contract.MaxTTL)
	if u.absolute {
		from = 0
	}
	switch {
	case n < math.MinInt64/u.size.Milliseconds():
		return End{}, invalidEnd(command)
	case n <= 0:
		return End{Given: true, At: Past}, ""
	case n > (latest-from)/int64(u.size):
		return End{}, invalidEnd(command) + "; the TTL can be at most 100 years"
	}
	e := End{Given: true, At: from + n*int64(u.size)}
	if !u.absolute {
		e.TTL = time.Duration(n) * u.size
	}
	return e, ""
}

// ParseGetEx returns the end in the options of GETEX, or an error line.
func ParseGetEx(options [][]byte, now int64) (End, string) {
	if len(options) == 0 {
		return End{}, ""
	}
	u, ok := unitOf(options[0])
	switch {
	case len(options) == 1 && Is(options[0], "persist"):
		return End{Given: true}, ""
	case len(options) != 2 || !ok:
		return End{}, ErrSyntax
	}
	return ParseEnd(options[1], u, "getex", now)
}

// ParseConditions returns the conditions in the options of EXPIRE, or an error line.
func ParseConditions(options [][]byte) (c types.Condition, line string) {
	for _, option := range options {
		switch {
		case Is(option, "nx"):
			c |= types.IfNoTTL
		case Is(option, "xx"):
			c |= types.IfTTL
		case Is(option, "gt"):
			c |= types.IfLater
		case Is(option, "lt"):
			c |= types.IfEarlier
		default:
			return c, "ERR Unsupported option " + string(Shorten(option))
		}
	}
	switch {
	case c.Has(types.IfNoTTL) && c != types.IfNoTTL:
		return c, "ERR NX and XX, GT or LT options at the same time are not compatible"
	case c.Has(types.IfLater) && c.Has(types.IfEarlier):
		return c, "ERR GT and LT options at the same time are not compatible"
	}
	return c, ""
}
