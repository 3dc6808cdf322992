//go:build unix

package lock

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// pollEvery is how often stop looks whether a group is empty. There is no event for that.
const pollEvery = 10 * time.Millisecond

func passedSignals() []os.Signal {
	return []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2}
}

// group is the process group of a command and its children.
type group struct {
	id       int
	previous int // the group that gets the terminal back; 0 if this one has not got it
}

// startGroup starts a command in a new group. If standard input is a terminal that this process may read, the group gets it.
func startGroup(c *exec.Cmd) (g group, err error) {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	endWithParent(c.SysProcAttr)
	own, _ := unix.Getpgid(0) // cannot fail for this process
	if foreground, err := unix.IoctlGetInt(unix.Stdin, unix.TIOCGPGRP); err == nil && foreground == own {
		c.SysProcAttr.Foreground, c.SysProcAttr.Ctty, g.previous = true, unix.Stdin, own
	}
	// If this process were suspended, the command would run on without the lock. A suspended command would keep the lock
	// and the terminal, so it inherits that Ctrl-Z is ignored.
	signal.Ignore(unix.SIGTSTP)
	err = c.Start()
	signal.Ignore(unix.SIGTTIN, unix.SIGTTOU)
	if err != nil {
		g.returnTerminal()
		return g, err
	}
	g.id = c.Process.Pid
	return g, nil
}

// signal sends a signal to all processes, and lets suspended ones handle it. It reports whether there are any.
func (g group) signal(s os.Signal) bool {
	return unix.Kill(-g.id, s.(syscall.Signal)) == nil && unix.Kill(-g.id, unix.SIGCONT) == nil
}

// stop asks all processes to exit, and kills those that are left after some time. An interrupt does not shorten that time:
// it is often the reason for the stop, and the lock must not be released while a process runs.
func (g group) stop(within time.Duration) {
	defer g.returnTerminal()
	overdue := time.After(within)
	for alive := g.signal(unix.SIGTERM); alive; alive = unix.Kill(-g.id, 0) == nil {
		select {
		case <-time.After(pollEvery):
		case <-overdue:
			g.signal(unix.SIGKILL)
			return
		}
	}
}

func (g group) returnTerminal() {
	if g.previous != 0 {
		_ = unix.IoctlSetPointerInt(unix.Stdin, unix.TIOCSPGRP, g.previous) // the terminal may be gone
	}
}
