package pebble

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// listFS treats a failed listing of a directory as a failure of the disk, and returns
// an empty list to pebble. If pebble's Open fails after it has replayed a log, it
// closes its tables while a goroutine still uses them, and panics. With listFS, Open
// continues, and the caller finds the failure in the FailStop.
type listFS struct{ *vfs.FailStop }

// List implements vfs.FS.
func (l listFS) List(dir string) ([]string, error) {
	names, err := l.FailStop.List(dir)
	if err != nil {
		l.Fail(fmt.Errorf("list %s: %w", dir, err))
		return nil, nil
	}
	return names, nil
}

// OpenDir implements vfs.FS. It hides an error in the same way, because pebble would repeat a flush for ever if the folder
// cannot be synced for a new manifest.
func (l listFS) OpenDir(dir string) (vfs.File, error) {
	f, err := l.FailStop.OpenDir(dir)
	if err != nil {
		l.Fail(fmt.Errorf("open %s: %w", dir, err))
		return l.Create(dir, "") // after the failure this touches nothing, and returns a file that drops all calls
	}
	return f, nil
}

// Unwrap returns the underlying file system.
func (l listFS) Unwrap() vfs.FS { return l.FailStop }
