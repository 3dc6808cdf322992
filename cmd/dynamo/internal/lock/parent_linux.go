package lock

import "syscall"

// endWithParent makes the system kill a command if this process is killed.
func endWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }
