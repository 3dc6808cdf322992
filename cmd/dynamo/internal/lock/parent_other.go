//go:build unix && !linux

package lock

import "syscall"

// endWithParent does nothing, because this system cannot kill a command with its parent.
func endWithParent(*syscall.SysProcAttr) {}
