//go:build !unix

package openfiles

// Limit returns the limit of open files of this process, or 0 if it is not known.
func Limit() int { return 0 }
