//go:build long && !linux

package cluster

import "testing"

func onCore(tb testing.TB, _ int, _ func()) {
	tb.Helper()
	tb.Fatal("processes can only be restricted to one core on Linux")
}

func moveToCore(tb testing.TB, _ int) {
	tb.Helper()
	tb.Fatal("processes can only be restricted to one core on Linux")
}
