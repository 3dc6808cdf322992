package pebble

import (
	"errors"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// markingFS records the length and the checksum of each log and manifest when pebble has synced it.
type markingFS struct {
	vfs.FS
	marks *synced.Writer
}

// Create implements vfs.FS.
func (m markingFS) Create(path string, c vfs.Category) (vfs.File, error) {
	f, err := m.FS.Create(path, c)
	if err != nil {
		return nil, err
	}
	name := m.PathBase(path)
	switch {
	case strings.HasPrefix(name, manifestPrefix):
		// If a power cut kept the mark but not the file, pebble could use the name again. For logs it syncs the folder itself.
		if err := vfs.SyncDir(m.FS, m.PathDir(path)); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	case !strings.HasSuffix(name, logSuffix):
		return f, nil
	}
	return &markingFile{File: f, marks: m.marks, written: synced.Mark{Name: name}}, nil
}

// ReuseForWrite implements vfs.FS. Pebble reuses only logs.
func (m markingFS) ReuseForWrite(oldpath, path string, c vfs.Category) (vfs.File, error) {
	f, err := m.FS.ReuseForWrite(oldpath, path, c)
	if err != nil {
		return nil, err
	}
	return &markingFile{File: f, marks: m.marks, written: synced.Mark{Name: m.PathBase(path)}}, nil
}

// Unwrap returns the underlying file system.
func (m markingFS) Unwrap() vfs.FS { return m.FS }

// markingFile is a log or a manifest. One goroutine at a time writes and syncs it.
type markingFile struct {
	vfs.File
	marks   *synced.Writer
	written synced.Mark
}

// Write implements vfs.File. It counts all bytes, because the FailStop below it drops all marks after a failed write.
func (f *markingFile) Write(p []byte) (int, error) {
	f.written.End += uint64(len(p))
	f.written.Sum = synced.Checksum(f.written.Sum, p)
	return f.File.Write(p)
}

// Sync implements vfs.File.
func (f *markingFile) Sync() error { return f.markUnless(f.File.Sync()) }

// SyncData implements vfs.File.
func (f *markingFile) SyncData() error { return f.markUnless(f.File.SyncData()) }

func (f *markingFile) markUnless(err error) error {
	if err != nil {
		return err
	}
	return f.marks.Set(f.written)
}
