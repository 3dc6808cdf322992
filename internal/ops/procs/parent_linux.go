package procs

import "syscall"

// endWithThread makes the system kill a process when the thread that has started it ends.
func endWithThread(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
