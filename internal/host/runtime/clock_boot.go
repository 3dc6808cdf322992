//go:build linux || darwin

package runtime

import (
	"time"

	"golang.org/x/sys/unix"
)

// bootClock returns the clock that keeps running while the machine is
// suspended.
func bootClock(began time.Time) func() time.Duration {
	return func() time.Duration {
		var t unix.Timespec
		if err := unix.ClockGettime(bootClockID, &t); err != nil {
			return time.Since(began) // a kernel or sandbox without that clock
		}
		return time.Duration(t.Nano())
	}
}
