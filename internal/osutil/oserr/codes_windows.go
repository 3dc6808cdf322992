package oserr

import (
	"syscall"

	"golang.org/x/sys/windows"
)

func equivalents(unix syscall.Errno) []syscall.Errno {
	switch unix {
	case syscall.EADDRINUSE:
		// Windows denies access to a port that a program holds exclusively, or that Hyper-V has reserved.
		return []syscall.Errno{windows.WSAEADDRINUSE, windows.WSAEACCES}
	case syscall.ECONNREFUSED:
		return []syscall.Errno{windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED}
	case syscall.EMFILE:
		return []syscall.Errno{windows.WSAEMFILE, windows.ERROR_TOO_MANY_OPEN_FILES}
	case syscall.ENOSPC:
		return []syscall.Errno{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL}
	case syscall.EDQUOT:
		return []syscall.Errno{windows.ERROR_DISK_QUOTA_EXCEEDED}
	case syscall.EROFS:
		return []syscall.Errno{windows.ERROR_WRITE_PROTECT}
	case syscall.ENOMEM:
		return []syscall.Errno{windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_OUTOFMEMORY}
	case syscall.EACCES:
		return busyOnChange()
	default:
		return nil
	}
}

func busyOnOpen() []syscall.Errno {
	return []syscall.Errno{windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION}
}

// busyOnChange includes "access denied", which Windows returns if the target of a rename is open.
func busyOnChange() []syscall.Errno { return append(busyOnOpen(), windows.ERROR_ACCESS_DENIED) }
