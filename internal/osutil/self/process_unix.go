//go:build unix

package self

import (
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// AbortOnCrash makes a panic, a fatal error and SIGQUIT end the process with SIGABRT. Otherwise Go exits with 2,
// which a supervisor cannot tell from wrong settings.
//
// The signal leaves no core dump, because that would have the keys and the data. GOTRACEBACK=crash allows one.
func AbortOnCrash() {
	debug.SetTraceback("crash")
	var limit unix.Rlimit
	if os.Getenv("GOTRACEBACK") != "crash" && unix.Getrlimit(unix.RLIMIT_CORE, &limit) == nil {
		limit.Cur = 0
		_ = unix.Setrlimit(unix.RLIMIT_CORE, &limit) // a process may always lower its limit
	}
}

// IsTerminal reports whether a file is a terminal. Other character devices, such as /dev/null or a tape, are not.
func IsTerminal(f *os.File) bool { return windowOf(f) != nil }

// TerminalHeight returns the number of lines of a terminal, or 0 if that is not known.
func TerminalHeight(f *os.File) int {
	if window := windowOf(f); window != nil {
		return int(window.Row)
	}
	return 0
}

// windowOf returns the size of a terminal, or nil for another file.
func windowOf(f *os.File) (window *unix.Winsize) {
	raw, err := f.SyscallConn() // f.Fd would make the file blocking
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // fails only for a closed file
		if size, err := unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ); err == nil {
			window = size
		}
	})
	return window
}
