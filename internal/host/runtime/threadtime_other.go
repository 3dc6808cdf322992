//go:build !linux && !darwin

package runtime

import "time"

// threadTime returns 0, because Windows counts the CPU time of a thread in steps that are far longer than a read.
func threadTime() time.Duration { return 0 }
