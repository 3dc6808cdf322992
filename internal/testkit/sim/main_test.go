package sim

import (
	"flag"
	"runtime/debug"
	"testing"
)

// TestMain lets the garbage collector run less often. Simulated runs allocate a lot and keep little, so they take a
// quarter less time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	flag.BoolVar(&RowsInScenarios, "sim.rows", false, "whether the keys of scenarios are rows, and most keys of TestSeed, TestHours and TestSeededBugs")
	m.Run()
}
