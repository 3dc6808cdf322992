//go:build !linux && !darwin

package runtime

import "time"

// bootClock returns the awake clock: a suspension shows as a jump of the wall
// clock there.
func bootClock(began time.Time) func() time.Duration {
	return func() time.Duration { return time.Since(began) }
}
