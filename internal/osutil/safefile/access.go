package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// KeepAccess gives a new file the owner, the group, the mode and, on Linux, the ACL of the file at path, which it is
// about to replace. Otherwise a node could not read a file after root has changed it. Only the right of all users to write
// is not kept. If there is no file at path, the new one gets the mode fresh.
func KeepAccess(next *os.File, path string, fresh fs.FileMode) error {
	old, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return next.Chmod(fresh)
	}
	if err != nil {
		return err
	}
	if err := keepOwner(next, old); err != nil {
		return fmt.Errorf("cannot keep the owner and the group of %s: %w; run the command as root, or as that owner in that group", path, err)
	}
	if err := keepACL(next, path); err != nil {
		return fmt.Errorf("cannot keep the ACL of %s: %w", path, err)
	}
	return next.Chmod(old.Mode().Perm() &^ 0o002)
}
