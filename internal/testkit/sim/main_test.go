package sim

import (
	"runtime/debug"
	"testing"
)

// TestMain lets the garbage collector run less often. Simulated runs allocate a lot and keep little, so they take a
// quarter less time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
