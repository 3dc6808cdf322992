//go:build !js

package invariant

import "testing"

// Checking reports whether Check has any effect. Ask it before a condition that is expensive to compute.
func Checking() bool { return testing.Testing() }
