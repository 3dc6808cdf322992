package runtime

import "golang.org/x/sys/unix"

// bootClockID names mach_continuous_time. Unlike the clock that Go uses, it keeps running while a Mac sleeps.
const bootClockID = unix.CLOCK_MONOTONIC_RAW
