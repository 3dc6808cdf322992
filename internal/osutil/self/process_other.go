//go:build !unix

package self

import "os"

// AbortOnCrash does nothing, because this system has no signals.
func AbortOnCrash() {}

// IsTerminal reports whether a file is a character device, which is usually a terminal.
func IsTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// TerminalHeight returns 0, because the size of a terminal is not known on this system.
func TerminalHeight(*os.File) int { return 0 }
