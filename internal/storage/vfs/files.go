package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
)

// WriteFile writes a file and syncs its content. The caller must sync the folder.
func WriteFile(fs FS, path string, b []byte) error {
	f, err := fs.Create(path, "")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// ReplaceFile replaces a file of a folder atomically: after a power cut it has the old or
// the new content.
func ReplaceFile(fs FS, dir, name string, b []byte) error {
	path := fs.PathJoin(dir, name)
	if err := WriteFile(fs, path+".tmp", b); err != nil {
		return err
	}
	if err := fs.Rename(path+".tmp", path); err != nil {
		return err
	}
	return SyncDir(fs, dir)
}

// SyncDir makes the created, renamed and removed files of a folder durable.
func SyncDir(fs FS, dir string) error {
	f, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// ReadFile returns the content of a file. It fails if the file is larger than limit.
func ReadFile(fs FS, path string, limit int64) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("%s has more than %d bytes", path, limit)
	}
	return b, err
}
