package bug

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
)

// active has the bugs that are turned on in this process. It is nil while none is.
var active atomic.Pointer[[]Bug] //nolint:gochecknoglobals // the machines have no parameter for it

// hasOverlay is set by a file that the overlay adds to this package.
var hasOverlay bool //nolint:gochecknoglobals // it describes the build

// Available reports whether this build has the bugs.
func Available() bool { return hasOverlay }

// On reports whether the bug is turned on.
func On(b Bug) bool {
	on := active.Load()
	return on != nil && slices.Contains(*on, b)
}

// Any reports whether any bug is turned on.
func Any() bool { return active.Load() != nil }

// Set turns on some bugs and turns off all others; None turns off all. Call it only while no simulation runs.
func Set(bugs ...Bug) {
	on := slices.DeleteFunc(slices.Clone(bugs), func(b Bug) bool { return b == None })
	if len(on) == 0 {
		active.Store(nil)
		return
	}
	if !hasOverlay {
		// The test would go on without the bug, and blame its scenario.
		panic("this build has no seeded bugs; run make bug-overlay, and add -overlay bin/bugs/overlay.json")
	}
	if err := logNames(on); err != nil {
		panic(err)
	}
	active.Store(&on)
}

// LogVariable is the environment variable with a file to which Set appends the names of its bugs.
const LogVariable = "DYNAMO_BUG_LOG"

func logNames(bugs []Bug) error {
	path := os.Getenv(LogVariable)
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	for _, b := range bugs {
		_, writeErr := fmt.Fprintln(f, b)
		err = errors.Join(err, writeErr)
	}
	return errors.Join(err, f.Close())
}
