package faultfs

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// ErrInjected is the error that tests make a file system return.
var ErrInjected = errors.New("injected disk error")

// Op is an operation on a file system or a file.
type Op = errorfs.Op

// Mutates reports whether op may change the content of the disk: a write or sync of a
// file, or a change of a directory.
func Mutates(op Op) bool {
	switch op.Kind {
	case errorfs.OpCreate, errorfs.OpLink, errorfs.OpRemove, errorfs.OpRemoveAll, errorfs.OpRename,
		errorfs.OpReuseForWrite, errorfs.OpMkdirAll, errorfs.OpFileWrite, errorfs.OpFileWriteAt,
		errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return true
	default:
		return false
	}
}

// Syncs reports whether op syncs a file or a directory.
func Syncs(op Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// Reads reports whether op reads from the disk: a file, the entries of a directory, or
// file attributes.
func Reads(op Op) bool {
	switch op.Kind {
	case errorfs.OpOpen, errorfs.OpOpenDir, errorfs.OpList, errorfs.OpStat,
		errorfs.OpFileRead, errorfs.OpFileReadAt, errorfs.OpFileStat:
		return true
	default:
		return false
	}
}

// Fills reports whether op needs free disk space.
func Fills(op Op) bool {
	switch op.Kind {
	case errorfs.OpCreate, errorfs.OpMkdirAll, errorfs.OpFileWrite, errorfs.OpFileWriteAt:
		return true
	default:
		return false
	}
}

// Watch returns a file system that calls hook before each operation. If hook returns an
// error, the operation is not executed and returns this error. hook may be called from
// any goroutine.
func Watch(fs vfs.FS, hook func(Op) error) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(hook))
}

// SplitWrites returns a file system that splits each write of more than one byte into
// two. So a test can crash or fail between them, which results in a torn write.
func SplitWrites(fs vfs.FS) vfs.FS {
	return wrapFS{fs, func(f vfs.File) vfs.File { return splitFile{f} }}
}

// wrapFS wraps each directory, and each file that is opened for writing.
type wrapFS struct {
	vfs.FS
	wrap func(vfs.File) vfs.File
}

func (w wrapFS) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return w.wrap(f), nil
}

func (w wrapFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return w.file(w.FS.Create(name, c))
}

func (w wrapFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return w.file(w.FS.OpenReadWrite(name, c, opts...))
}

func (w wrapFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return w.file(w.FS.ReuseForWrite(oldname, newname, c))
}

func (w wrapFS) OpenDir(name string) (vfs.File, error) { return w.file(w.FS.OpenDir(name)) }

// Unwrap returns the underlying file system.
func (w wrapFS) Unwrap() vfs.FS { return w.FS }

type splitFile struct{ vfs.File }

func (f splitFile) Write(p []byte) (int, error) {
	return writeHalves(p, func(half []byte, _ int) (int, error) { return f.File.Write(half) })
}

func (f splitFile) WriteAt(p []byte, off int64) (int, error) {
	return writeHalves(p, func(half []byte, at int) (int, error) { return f.File.WriteAt(half, off+int64(at)) })
}

// writeHalves calls write with each half of p and its offset in p.
func writeHalves(p []byte, write func(half []byte, at int) (int, error)) (n int, err error) {
	half := len(p) / 2
	if half > 0 {
		if n, err = write(p[:half], 0); err != nil {
			return n, err
		}
	}
	m, err := write(p[half:], n)
	return n + m, err
}

// LieAboutSyncs returns a file system whose syncs do nothing and report success while
// lies returns true. Disks with a volatile write cache behave like this.
func LieAboutSyncs(fs vfs.FS, lies func() bool) vfs.FS {
	return wrapFS{fs, func(f vfs.File) vfs.File { return lieFile{f, lies} }}
}

type lieFile struct {
	vfs.File
	lies func() bool
}

func (f lieFile) Sync() error {
	if f.lies() {
		return nil
	}
	return f.File.Sync()
}

func (f lieFile) SyncData() error {
	if f.lies() {
		return nil
	}
	return f.File.SyncData()
}

// SyncTo implements File. Without a full sync it promises nothing.
func (f lieFile) SyncTo(length int64) (fullSync bool, err error) {
	if f.lies() {
		return false, nil
	}
	return f.File.SyncTo(length)
}
