//go:build !simbugs

package bug

// On reports whether the bug is turned on. In a normal build none is.
func On(Bug) bool { return false }

// Any reports whether any bug is turned on.
func Any() bool { return false }
