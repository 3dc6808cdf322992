package long

import "testing"

// Only skips a test unless the build tag long is set.
func Only(tb testing.TB) {
	tb.Helper()
	if !On {
		tb.Skip("a long test: run it with -tags long")
	}
}

// Or returns full if the build tag long is set, and otherwise quick. Tests choose their sizes with it.
func Or[T any](full, quick T) T {
	if On {
		return full
	}
	return quick
}
