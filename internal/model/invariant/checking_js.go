package invariant

// Checking is false in the laboratory, which is no test. Asking package testing would make its download larger.
func Checking() bool { return false }
