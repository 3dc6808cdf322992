package vfs

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
)

func forSystem(base FS) FS { return retryingFS{base} }

// retryingFS waits while another program has a file open. Otherwise a virus scanner or a backup tool would stop the
// node, because engines treat a failed change as a disk failure.
type retryingFS struct{ FS }

// Unwrap returns the underlying file system.
func (r retryingFS) Unwrap() FS { return r.FS }

// Create implements FS.
func (r retryingFS) Create(name string, c Category) (File, error) {
	return retryOpen(func() (File, error) { return r.FS.Create(name, c) })
}

// Open implements FS.
func (r retryingFS) Open(name string, opts ...vfs.OpenOption) (File, error) {
	return retryOpen(func() (File, error) { return r.FS.Open(name, opts...) })
}

// OpenReadWrite implements FS.
func (r retryingFS) OpenReadWrite(name string, c Category, opts ...vfs.OpenOption) (File, error) {
	return retryOpen(func() (File, error) { return r.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite implements FS. It retries each step separately, because a successful rename cannot be repeated.
func (r retryingFS) ReuseForWrite(oldname, newname string, c Category) (File, error) {
	if err := r.Rename(oldname, newname); err != nil {
		return nil, err
	}
	return r.OpenReadWrite(newname, c)
}

// Rename implements FS.
func (r retryingFS) Rename(oldname, newname string) error {
	return oserr.RetryChange(func() error { return r.FS.Rename(oldname, newname) })
}

// Remove implements FS.
func (r retryingFS) Remove(name string) error {
	return oserr.RetryChange(func() error { return r.FS.Remove(name) })
}

// RemoveAll implements FS.
func (r retryingFS) RemoveAll(name string) error {
	return oserr.RetryChange(func() error { return r.FS.RemoveAll(name) })
}

func retryOpen(open func() (File, error)) (f File, err error) {
	err = oserr.RetryOpen(func() (err error) {
		f, err = open()
		return err
	})
	return f, err
}
