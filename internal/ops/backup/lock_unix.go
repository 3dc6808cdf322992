//go:build unix

package backup

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// isLocked locks a file for this process until it is closed. It reports whether another process has it
// locked. Some file systems have no locks.
func isLocked(f *os.File) bool {
	wholeFile := syscall.Flock_t{Type: syscall.F_WRLCK, Whence: io.SeekStart}
	err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &wholeFile)
	return errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EACCES)
}
