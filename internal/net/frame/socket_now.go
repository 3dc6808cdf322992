//go:build linux && !race

package frame

import (
	"syscall"
	"unsafe"
)

// readNow and writeNow read from and write to a socket without blocking. They use raw system calls, which
// do not notify Go's scheduler. In a process that was idle, this notification costs as much as the rest
// of a small request.

func readNow(fd int, b []byte) (int, error)  { return rawCall(syscall.SYS_READ, fd, b) }
func writeNow(fd int, b []byte) (int, error) { return rawCall(syscall.SYS_WRITE, fd, b) }

func rawCall(call uintptr, fd int, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
