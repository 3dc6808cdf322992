//go:build long

package cluster

import (
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// until repeats a step until it returns no error. If that takes longer than patience, the test fails
// with the last error, so a step should say what is missing.
func until(t testing.TB, what string, step func() error) {
	t.Helper()
	eventually.SucceedsWithin(t, patience, eventually.Pause, what, step)
}

// untilRarely is until for a step that takes milliseconds of CPU time, such as reading the metrics, a
// TLS handshake or starting a program. Repeated as often as others, it would use a large part of a core.
func untilRarely(t testing.TB, what string, step func() error) {
	t.Helper()
	eventually.SucceedsWithin(t, patience, 10*eventually.Pause, what, step)
}

// unless returns an error with this text if a condition is not true.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
