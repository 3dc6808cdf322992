package contract

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// MaxTTL is the longest time until a value expires. A longer one is surely a mistake.
const MaxTTL = 100 * 365 * 24 * time.Hour

// Lifetime says when the value of a put expires. At most one of its fields is set. The zero Lifetime
// means never.
type Lifetime struct {
	TTL     time.Duration // the time from the write to the expiry
	Expires time.Time
}

// CheckTTL returns an error if a value cannot live for d.
func CheckTTL(d time.Duration) error { return checkLife("ttl", d) }

// CheckWindow returns an error if d is not allowed as the window of a rate limit.
func CheckWindow(d time.Duration) error { return checkLife("window", d) }

func checkLife(name string, d time.Duration) error {
	if d >= time.Millisecond && d <= MaxTTL {
		return nil
	}
	hint := ""
	if d > 0 && d < time.Millisecond { // most likely the caller has meant seconds or milliseconds
		hint = "; a duration without a unit counts nanoseconds"
	}
	return fmt.Errorf("the %s is %v; it must be at least 1ms and at most 100 years (%v)%s", name, d, MaxTTL, hint)
}

// ParseTTL parses a time to live in any letter case, such as 90s, 30m or 7d. ok is false if it is malformed or not allowed.
func ParseTTL(text string) (d time.Duration, ok bool) {
	text = strings.ToLower(text)
	d, err := time.ParseDuration(text)
	if days, found := strings.CutSuffix(text, "d"); found {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16) // 16 bits, so that the duration cannot overflow
		d = time.Duration(n) * 24 * time.Hour
	}
	return d, err == nil && CheckTTL(d) == nil
}

// Check returns an error if l has both fields.
func (l Lifetime) Check() error {
	if l.TTL != 0 && !l.Expires.IsZero() {
		return errors.New("ttl and expires both specify when the value expires; use one of them")
	}
	return nil
}

// Expiry returns when the value of a put at the time now expires, in Unix nanoseconds; 0: never.
func (l Lifetime) Expiry(now time.Time) (int64, error) {
	if err := l.Check(); err != nil {
		return 0, err
	}
	if l.TTL != 0 {
		return now.Add(l.TTL).UnixNano(), CheckTTL(l.TTL)
	}
	switch {
	case l.Expires.IsZero():
		return 0, nil
	case !l.Expires.After(now):
		return 0, fmt.Errorf("the value would expire at %s, which is in the past; the clock of this node shows %s", inUTC(l.Expires), inUTC(now))
	case l.Expires.After(now.Add(MaxTTL)):
		return 0, fmt.Errorf("the value would expire at %s; it must expire within 100 years", inUTC(l.Expires))
	}
	return l.Expires.UnixNano(), nil
}

func inUTC(t time.Time) string { return t.UTC().Format(time.RFC3339) }
