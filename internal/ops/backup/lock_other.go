//go:build !unix

package backup

import "os"

// isLocked returns false, because this system has no such locks.
func isLocked(*os.File) bool { return false }
