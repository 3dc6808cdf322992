//go:build !linux

package procs

import "syscall"

// endWithThread does nothing, because only Linux can kill a process together with its parent.
func endWithThread(*syscall.SysProcAttr) {}
