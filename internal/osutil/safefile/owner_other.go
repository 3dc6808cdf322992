//go:build !unix

package safefile

import (
	"io/fs"
	"os"
)

// keepOwner does nothing, because a new file inherits the rights of its folder here.
func keepOwner(*os.File, fs.FileInfo) error { return nil }

// KeepOwnerIn only calls change, for the same reason.
func KeepOwnerIn(_, _ string, change func() error) error { return change() }
