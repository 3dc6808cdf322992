//go:build simbugs

package bug

import "sync/atomic"

// active is the bug that is turned on in this process, or nil.
var active atomic.Pointer[Bug] //nolint:gochecknoglobals // only in test builds; the machines have no parameter for it

// On reports whether the bug is turned on.
func On(b Bug) bool {
	on := active.Load()
	return on != nil && *on == b && b != None
}

// Set turns on one bug and turns off all others; None turns off all. Call it only while no
// simulation runs.
func Set(b Bug) { active.Store(&b) }
