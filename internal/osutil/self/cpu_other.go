//go:build !unix

package self

import "time"

// CPU returns 0, because the CPU time is not available on this system.
func CPU() time.Duration { return 0 }
