// Package leaks fails tests that leave goroutines running.
package leaks

import (
	"testing"

	"go.uber.org/goleak"
)

// closingConnection ignores a connection that an HTTP server closes in the middle of a request. The server first sleeps
// for half a second, so that its response arrives, which is longer than goleak waits.
func closingConnection() goleak.Option {
	return goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")
}

// Main runs the tests of a package, and exits. It fails if a goroutine remains that no option ignores.
func Main(m goleak.TestingM, options ...goleak.Option) {
	goleak.VerifyTestMain(m, append(options, closingConnection())...)
}

// Check fails a test if a goroutine that it starts remains after the cleanups that it registers from now on.
func Check(t *testing.T) {
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { goleak.VerifyNone(t, before, closingConnection()) })
}
