//go:build unix && (!linux || race)

package frame

import "syscall"

// readNow and writeNow read from and write to a socket without blocking. Unlike raw system calls, these
// functions tell the race detector that a read follows the write of its data.

func readNow(fd int, b []byte) (int, error)  { return syscall.Read(fd, b) }
func writeNow(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }
