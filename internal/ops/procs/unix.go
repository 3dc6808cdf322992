//go:build unix

package procs

import "syscall"

// ownGroup gives a process its own process group, so that Ctrl-C does not reach it.
func ownGroup(a *syscall.SysProcAttr) { a.Setpgid = true }

// Suspend suspends the node's process with SIGSTOP.
func (n *Node) Suspend() error { return n.Process().Signal(syscall.SIGSTOP) }

// Resume resumes a suspended process.
func (n *Node) Resume() error { return n.Process().Signal(syscall.SIGCONT) }
