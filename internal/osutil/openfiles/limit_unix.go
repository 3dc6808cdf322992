//go:build unix

package openfiles

import (
	"math"
	"syscall"
)

// Limit returns the limit of open files of this process, or 0 if it is not known.
func Limit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(uint64(limit.Cur), math.MaxInt32)) // the type is signed on some systems
}
