// Package remoteclock says what the monotonic clock of another process shows at least. The sender of a write uses it
// to name the time until which the write may begin, on the clock of its receiver. When this time is over on the
// sender's clock, it is over for the receiver too, however long the message waits on its way.
//
// An answer has the time at which it was sent. So at its arrival the other clock shows at least this time, and
// from then on it runs as fast as the own one, except for drift.
package remoteclock

import "time"

const (
	// MaxAge is how long a reading is current. Its allowance for drift is 10 ms by then.
	MaxAge = 10 * time.Second

	// Drift is the part of a time by which two clocks may differ after it. NTP changes the rate of each by at most
	// half of that.
	Drift = 1000
)

// Reading is what an answer has shown of another clock. The zero Reading has shown nothing. Times are on the own
// monotonic clock, unless their names say otherwise.
type Reading struct {
	At     time.Duration // when the answer arrived
	Remote time.Duration // the other clock in the answer; 0: it had none
}

// Earliest returns what the other clock shows at least at a time. It returns 0 if that is not known.
func (r Reading) Earliest(at time.Duration) time.Duration {
	if r.Remote == 0 {
		return 0
	}
	since := at - r.At
	return max(1, r.Remote+since-since.Abs()/Drift)
}

// Or returns the better one of r and a later reading of the same clock. An answer that was slow to arrive shows too
// early a time, so r stays until half of MaxAge is over.
func (r Reading) Or(later Reading) Reading {
	if later.Remote < r.Earliest(later.At) && later.At-r.At < MaxAge/2 {
		return r
	}
	return later
}
