// Package race tells tests whether they run with the race detector.
package race

import "testing"

// Skip skips a test if the race detector is on. It is for long computations in few goroutines, which the detector
// makes ten times slower, and for measurements of time or memory. Other tests must cover the same goroutines.
func Skip(tb testing.TB) {
	tb.Helper()
	if On {
		tb.Skip("the race detector makes this test too slow, or distorts what it measures")
	}
}
