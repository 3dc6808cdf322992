package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
)

// ErrEmptied means that the files of an open data directory were deleted or replaced.
var ErrEmptied = errors.New("the data directory was emptied, moved or replaced while the node was running")

// presenceCheck returns the function for Options.OnOpen. Engines keep their files open, so they would go on writing into deleted ones.
func (d directory) presenceCheck(engine string) func() error {
	// The lock file is open, so no later file can get its inode. Only the files of the operating system can be compared.
	lock, err := os.Stat(d.join(lockName))
	canCompare := err == nil && os.SameFile(lock, lock)
	emptied := func(name string) error {
		return fmt.Errorf("%s: %w: %s is gone; start the node again, and it copies its data from the other nodes", d.path, ErrEmptied, name)
	}

	// Other errors, such as too many open files, do not show that the files are gone.
	return func() error {
		if d.lacks(identityName) {
			return emptied(identityName)
		}
		if present, err := os.Stat(d.join(lockName)); canCompare && err == nil && !os.SameFile(lock, present) {
			return emptied("its own " + lockName)
		}
		names, err := d.fs.List(d.join(engine))
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(slices.DeleteFunc(names, IsSystemEntry)) == 0 {
			return emptied("the content of " + engine)
		}
		return nil
	}
}
