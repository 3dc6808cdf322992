package vfs

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/histogram"
)

// FailStop is a file system that stops at the first failure. After a write, a sync or a
// change of a directory has failed, it drops all further changes and reports success
// for them.
//
// After a failed fsync the content of the disk is unknown, so nothing more may be
// written on top of it. The next start recovers from that state, as after a crash. The
// failure is hidden from the engine's library, because some libraries panic or exit the
// process (pebble does both). Instead, the engine must check Err before it reports
// anything as durable.
//
// The failure is recorded before the failing call returns. So if Err is nil after an
// operation, the operation has succeeded.
type FailStop struct {
	vfs.FS
	onFail func(error)
	err    atomic.Pointer[error]
	syncs  atomic.Uint64

	mu    sync.Mutex          // guards times
	times histogram.Histogram // of sync durations
}

// NewFailStop returns a FailStop that uses base. onFail, if not nil, is called once, by
// the goroutine that sees the first failure. It must not block and must not use the
// file system. buckets are the bounds of the histogram of sync durations. Without them,
// durations are not counted.
func NewFailStop(base FS, onFail func(error), buckets ...time.Duration) *FailStop {
	return &FailStop{FS: base, onFail: onFail, times: histogram.New(buckets)}
}

// Err returns the first failure, or nil if there was none.
func (s *FailStop) Err() error {
	if p := s.err.Load(); p != nil {
		return *p
	}
	return nil
}

// Fail stops the file system because of a failure that the caller found, such as
// damaged data.
func (s *FailStop) Fail(err error) {
	if s.err.CompareAndSwap(nil, &err) && s.onFail != nil {
		s.onFail(err)
	}
}

// Syncs returns the number of synced files and directories.
func (s *FailStop) Syncs() uint64 { return s.syncs.Load() }

// SyncTimes returns the histogram of sync durations.
func (s *FailStop) SyncTimes() histogram.Histogram {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.times
}

// sync calls sync and measures its duration.
func (s *FailStop) sync(name string, sync func() error) {
	s.do("sync", name, func() error {
		s.syncs.Add(1)
		began := time.Now()
		err := sync()
		took := time.Since(began)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.times.Observe(took)
		return err
	})
}

// Unwrap returns the underlying file system.
func (s *FailStop) Unwrap() FS { return s.FS }

// do calls change, unless the file system has stopped.
func (s *FailStop) do(op, name string, change func() error) {
	if s.Err() != nil {
		return
	}
	if err := change(); err != nil {
		s.Fail(fmt.Errorf("%s %s: %w", op, name, err))
	}
}

// open calls change, which opens a file for writing. If the file system has stopped, it
// returns a file that drops all writes.
func (s *FailStop) open(op, name string, change func() (File, error)) (File, error) {
	var f File
	s.do(op, name, func() (err error) {
		f, err = change()
		return err
	})
	if f == nil {
		f = droppedFile{name: s.PathBase(name)}
	}
	return &failStopFile{File: f, fs: s, name: name}, nil
}

// Create implements FS.
func (s *FailStop) Create(name string, c Category) (File, error) {
	return s.open("create", name, func() (File, error) { return s.FS.Create(name, c) })
}

// OpenReadWrite implements FS.
func (s *FailStop) OpenReadWrite(name string, c Category, opts ...vfs.OpenOption) (File, error) {
	return s.open("open", name, func() (File, error) { return s.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite implements FS.
func (s *FailStop) ReuseForWrite(oldname, newname string, c Category) (File, error) {
	return s.open("reuse", newname, func() (File, error) { return s.FS.ReuseForWrite(oldname, newname, c) })
}

// OpenDir implements FS.
func (s *FailStop) OpenDir(name string) (File, error) {
	f, err := s.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &failStopFile{File: f, fs: s, name: name}, nil
}

// Link implements FS.
func (s *FailStop) Link(oldname, newname string) error {
	s.do("link", newname, func() error { return s.FS.Link(oldname, newname) })
	return nil
}

// Rename implements FS.
func (s *FailStop) Rename(oldname, newname string) error {
	s.do("rename", newname, func() error { return s.FS.Rename(oldname, newname) })
	return nil
}

// MkdirAll implements FS. Only this user can use the folder, because it has the data of clients. Engines may ask for
// more.
func (s *FailStop) MkdirAll(name string, perm os.FileMode) error {
	s.do("mkdir", name, func() error { return s.FS.MkdirAll(name, perm&0o700) })
	return nil
}

// Remove implements FS. It returns errors to the caller, and the file system continues
// to work, because no data is lost when a file cannot be removed.
func (s *FailStop) Remove(name string) error {
	if s.Err() != nil {
		return nil //nolint:nilerr // the caller learns of the failure from Err
	}
	return s.FS.Remove(name)
}

// RemoveAll implements FS, like Remove.
func (s *FailStop) RemoveAll(name string) error {
	if s.Err() != nil {
		return nil //nolint:nilerr // the caller learns of the failure from Err
	}
	return s.FS.RemoveAll(name)
}

// failStopFile is a file that is open for writing, or a directory.
type failStopFile struct {
	vfs.File
	fs   *FailStop
	name string
}

func (f *failStopFile) Write(p []byte) (int, error) {
	n := len(p)
	f.fs.do("write", f.name, func() error {
		_, err := f.File.Write(p)
		return err
	})
	return n, nil
}

func (f *failStopFile) WriteAt(p []byte, off int64) (int, error) {
	n := len(p)
	f.fs.do("write", f.name, func() error {
		_, err := f.File.WriteAt(p, off)
		return err
	})
	return n, nil
}

// Preallocate implements File. It is only a hint, so the file system continues to work
// if it fails.
func (f *failStopFile) Preallocate(off, length int64) error {
	if f.fs.Err() != nil {
		return nil //nolint:nilerr // it is only a hint
	}
	return f.File.Preallocate(off, length)
}

func (f *failStopFile) Sync() error {
	f.fs.sync(f.name, f.File.Sync)
	return nil
}

func (f *failStopFile) SyncData() error {
	f.fs.sync(f.name, f.File.SyncData)
	return nil
}

func (f *failStopFile) SyncTo(length int64) (fullSync bool, err error) {
	f.fs.do("sync", f.name, func() (err error) {
		fullSync, err = f.File.SyncTo(length)
		return err
	})
	return fullSync, nil
}

// Close always closes the underlying file, so that a stopped file system leaks none. An
// error counts as a failure, because it may come from a delayed write.
func (f *failStopFile) Close() error {
	if err := f.File.Close(); err != nil {
		f.fs.Fail(fmt.Errorf("close %s: %w", f.name, err))
	}
	return nil
}

// droppedFile is returned instead of a new file after a failure. It is empty and drops
// all writes.
type droppedFile struct{ name string }

func (droppedFile) Read([]byte) (int, error)                { return 0, io.EOF }
func (droppedFile) ReadAt([]byte, int64) (int, error)       { return 0, io.EOF }
func (droppedFile) Write(p []byte) (int, error)             { return len(p), nil }
func (droppedFile) WriteAt(p []byte, _ int64) (int, error)  { return len(p), nil }
func (droppedFile) Preallocate(_, _ int64) error            { return nil }
func (droppedFile) Prefetch(_, _ int64) error               { return nil }
func (droppedFile) Sync() error                             { return nil }
func (droppedFile) SyncData() error                         { return nil }
func (droppedFile) SyncTo(int64) (fullSync bool, err error) { return false, nil }
func (droppedFile) Fd() uintptr                             { return vfs.InvalidFd }
func (droppedFile) Close() error                            { return nil }
func (d droppedFile) Stat() (vfs.FileInfo, error)           { return droppedInfo(d), nil }

// droppedInfo describes a droppedFile.
type droppedInfo struct{ name string }

func (i droppedInfo) Name() string         { return i.name }
func (droppedInfo) Size() int64            { return 0 }
func (droppedInfo) Mode() fs.FileMode      { return 0 }
func (droppedInfo) ModTime() time.Time     { return time.Time{} }
func (droppedInfo) IsDir() bool            { return false }
func (droppedInfo) Sys() any               { return nil }
func (droppedInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
