package clouddisk

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The environment variables of Install.
const (
	CacheVariable  = "CLOUD_DISK_CACHE_BYTES" // the size of the page cache
	CountsVariable = "CLOUD_DISK_COUNTS"      // the folder in which each process keeps a file PID.json with its Counts
)

const (
	// readaheadBytes is how far the system reads ahead, unless a file was opened for random reads.
	readaheadBytes  = 256 << 10
	publishInterval = 100 * time.Millisecond
)

// Install puts the default file system on a volume for the rest of the process, if the environment asks for that.
func Install() {
	cacheBytes, err := strconv.Atoi(os.Getenv(CacheVariable))
	if err != nil {
		return
	}
	disk := &fileSystem{FS: vfs.Default, volume: newVolume(cacheBytes), began: time.Now()}
	vfs.Default = disk
	go disk.publish(filepath.Join(os.Getenv(CountsVariable), strconv.Itoa(os.Getpid())))
}

type fileSystem struct {
	vfs.FS
	volume *volume
	began  time.Time
}

func (d *fileSystem) publish(path string) {
	for range time.NewTicker(publishInterval).C {
		text, err := json.Marshal(d.volume.snapshot())
		if err = errors.Join(err, os.WriteFile(path, text, 0o600), os.Rename(path, path+".json")); err != nil {
			fmt.Fprintln(os.Stderr, "cannot publish the counts of the disk model:", err)
			return
		}
	}
}

func (d *fileSystem) now() time.Duration { return time.Since(d.began) }

// blockUntil blocks the thread, as a real disk does. Go's timers would free it, and are too coarse.
func (d *fileSystem) blockUntil(at time.Duration) {
	for d.now() < at {
		_ = syscall.Nanosleep(new(syscall.NsecToTimespec(int64(at-d.now()))), nil) // it is repeated after a signal
	}
}

func (d *fileSystem) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return d.wrap(f, err)
}

func (d *fileSystem) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, options...)
	return d.wrap(f, err, options...)
}

func (d *fileSystem) OpenReadWrite(name string, c vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, options...)
	return d.wrap(f, err, options...)
}

func (d *fileSystem) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	return d.wrap(f, err)
}

func (d *fileSystem) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.ReuseForWrite(old, name, c)
	return d.wrap(f, err)
}

func (d *fileSystem) wrap(f vfs.File, err error, options ...vfs.OpenOption) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	var stat syscall.Stat_t
	if err := syscall.Fstat(int(f.Fd()), &stat); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &file{File: f, disk: d, inode: int64(stat.Ino), size: stat.Size, random: slices.Contains(options, vfs.RandomReadsOption)}, nil
}

type file struct {
	vfs.File
	disk   *fileSystem
	inode  int64
	size   int64 // when it was opened; readaheads end there
	random bool

	position atomic.Int64 // of Read and Write
	readEnd  atomic.Int64 // of the latest read
	dirty    atomic.Int64 // bytes that are written and not flushed
}

func (f *file) Read(b []byte) (int, error) {
	n, err := f.File.Read(b)
	f.awaitRead(f.position.Add(int64(n))-int64(n), n)
	return n, err
}

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	f.awaitRead(offset, n)
	return n, err
}

func (f *file) awaitRead(from int64, n int) {
	d, to := f.disk, from+int64(n)
	sequential := f.readEnd.Swap(to) == from
	if sequential && !f.random {
		to = max(to, min(f.size, (to/readaheadBytes+1)*readaheadBytes))
	}
	now := d.now()
	if readyAt := d.volume.read(now, f.inode, from, to, !sequential); readyAt > now {
		d.volume.countWait(isInLoop())
		d.blockUntil(readyAt)
	}
}

// isInLoop reports whether the calling goroutine is running an event loop.
func isInLoop() bool {
	var callers [128]uintptr
	return slices.ContainsFunc(callers[:runtime.Callers(0, callers[:])], func(pc uintptr) bool {
		return strings.HasSuffix(runtime.FuncForPC(pc-1).Name(), "runtime.(*loop).drain")
	})
}

func (f *file) Prefetch(offset, length int64) error {
	f.disk.volume.read(f.disk.now(), f.inode, offset, min(f.size, offset+length), false)
	return f.File.Prefetch(offset, length)
}

func (f *file) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	f.noteWrite(f.position.Add(int64(n))-int64(n), n)
	return n, err
}

func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(b, offset)
	f.noteWrite(offset, n)
	return n, err
}

func (f *file) noteWrite(from int64, n int) {
	f.dirty.Add(int64(n))
	f.disk.volume.write(f.inode, from, from+int64(n))
}

func (f *file) flush() (durableAt time.Duration) {
	return f.disk.volume.flush(f.disk.now(), f.dirty.Swap(0))
}

func (f *file) Sync() error {
	defer f.disk.blockUntil(f.flush())
	return f.File.Sync()
}

func (f *file) SyncData() error {
	defer f.disk.blockUntil(f.flush())
	return f.File.SyncData()
}

// SyncTo only begins to write.
func (f *file) SyncTo(length int64) (fullSync bool, err error) {
	f.flush()
	return f.File.SyncTo(length)
}
