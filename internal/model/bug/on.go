//go:build simbugs

package bug

import (
	"slices"
	"sync/atomic"
)

// active has the bugs that are turned on in this process, or is nil.
var active atomic.Pointer[[]Bug] //nolint:gochecknoglobals // only in test builds; the machines have no parameter for it

// On reports whether the bug is turned on.
func On(b Bug) bool {
	on := active.Load()
	return on != nil && b != None && slices.Contains(*on, b)
}

// Set turns on some bugs and turns off all others; None turns off all. Call it only while no
// simulation runs.
func Set(bugs ...Bug) {
	on := slices.Clone(bugs)
	active.Store(&on)
}

// Any reports whether any bug is turned on.
func Any() bool {
	on := active.Load()
	return on != nil && slices.ContainsFunc(*on, func(b Bug) bool { return b != None })
}
