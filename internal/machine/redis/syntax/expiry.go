package syntax

import (
	"math"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Unit says what a number means that sets the expiry of a value.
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

// Left returns the reply of TTL and its like for a key that exists: the time until it expires, or -1 if it has no expiry.
func (u Unit) Left(expires, now int64) int64 {
	switch {
	case expires == 0:
		return -1
	case !u.absolute:
		expires = max(0, expires-now)
	}
	return (expires + int64(u.size)/2) / int64(u.size)
}

// Expiry is when a value expires.
type Expiry struct {
	Given bool
	At    int64         // 0: never
	TTL   time.Duration // from which At was computed; 0: the client has named a point in time
}

// Past is an expiry that is always past.
const Past = 1

// IsPast reports whether the value expires before it is written.
func (e Expiry) IsPast(now int64) bool { return e.At != 0 && e.At <= now }

// ttlLimit ends the error line for a TTL above contract.MaxTTL.
const ttlLimit = "; the TTL can be at most 100 years"

// ExceedsLimit reports whether an error line of Write.Resolve is about a limit that Redis does not have.
func ExceedsLimit(line string) bool { return strings.HasSuffix(line, ttlLimit) }

func invalidExpiry(command string) string {
	return "ERR invalid expire time in '" + command + "' command"
}

// parseExpiry returns the expiry for a number, or an error line. Numbers below 1 are past, unless they overflow as
// milliseconds, which Redis refuses.
func parseExpiry(arg []byte, u Unit, command string, now int64) (Expiry, string) {
	n, ok := types.Number(arg)
	if !ok {
		return Expiry{}, ErrInteger
	}
	from, latest := now, now+int64(contract.MaxTTL)
	if u.absolute {
		from = 0
	}
	switch {
	case n < math.MinInt64/u.size.Milliseconds():
		return Expiry{}, invalidExpiry(command)
	case n <= 0:
		return Expiry{Given: true, At: Past}, ""
	case n > (latest-from)/int64(u.size):
		return Expiry{}, invalidExpiry(command) + ttlLimit
	}
	e := Expiry{Given: true, At: from + n*int64(u.size)}
	if !u.absolute {
		e.TTL = time.Duration(n) * u.size
	}
	return e, ""
}

// parseConditions returns the conditions in the options of EXPIRE, or an error line.
func parseConditions(options [][]byte) (c types.Condition, line string) {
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
