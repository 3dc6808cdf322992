// Package safefile keeps the files that commands write safe from power cuts and from other users. The storage has its
// own file system for this.
//
// A new name of a file is on the disk only when its folder is synced.
package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
)

// Write writes a file, and returns when it is on the disk. A concurrent reader gets the whole old or new content. mode
// is for a new file; one that exists keeps who may use it, see [KeepAccess].
func Write(path string, content []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	err = errors.Join(err, KeepAccess(f, path, mode), f.Sync(), f.Close())
	if err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // it is gone if only the sync has failed
	}
	return err
}

// Rename gives a file that was synced its final name in the same folder, and returns when that is on the disk.
func Rename(from, to string) error {
	if err := oserr.RetryChange(func() error { return os.Rename(from, to) }); err != nil {
		return err
	}
	return SyncName(to)
}

// MakeFolder makes a folder and those above it, and returns when they are on the disk.
func MakeFolder(path string, mode fs.FileMode) error {
	var missing []string
	for p := filepath.Clean(path); p != filepath.Dir(p); p = filepath.Dir(p) {
		if _, err := os.Stat(p); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, p)
	}
	err := os.MkdirAll(path, mode)
	for i := 0; err == nil && i < len(missing); i++ {
		err = SyncName(missing[i])
	}
	return err
}

// SyncName syncs the folder that has a file, or the file to which a link leads. It does nothing where that is not
// possible: on Windows, in some network file systems, and in a folder that this user may not list.
func SyncName(path string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil || runtime.GOOS == "windows" {
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err == nil {
		err = errors.Join(folder.Sync(), folder.Close())
	}
	if err == nil || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return fmt.Errorf("%s is written, but a power cut may undo this: %w", path, err)
}

// IsPublic reports whether the mode of a file lets all users read it. Its group may, because that is how Kubernetes
// and many administrators give a file to a service.
func IsPublic(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o004 != 0 && runtime.GOOS != "windows"
}

// IsWritableByAll reports whether the mode of an open file lets all users change it.
func IsWritableByAll(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o002 != 0 && runtime.GOOS != "windows"
}
