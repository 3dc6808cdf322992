package lss_test

import (
	"errors"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// openDirectory opens a data directory on fs as a node does. Segments are small, so
// that they are sealed, merged and reused.
func openDirectory(fs vfs.FS) (storage.Engine, storage.Identity, error) {
	driver := lss.Driver()
	driver.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		o.Background = admitAll{}
		o.ScrubInterval = time.Millisecond // scrubs all the time, to provoke races
		return lss.Open(lss.Options{Options: o, Folder: dir, Create: create, SegmentBytes: smallSegment})
	}
	return storage.Open(storage.Options{
		Engine: lss.Name,
		Dir:    "var/data",
		Node:   "n1",
		FS:     fs,
	}, driver)
}

// TestCrashEverywhere cuts the power at each operation. The script seals, merges and
// reuses segments.
func TestCrashEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	storagetest.CrashEverywhere(t, openDirectory, fileKind, "segment", "reused segment", "freed segment", "hint", "manifest", "identity")
}

// TestFailEverywhere makes each operation of the disk fail.
func TestFailEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	storagetest.FailEverywhere(t, openDirectory)
}

// TestLieEverywhere makes each sync report success without syncing.
func TestLieEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	storagetest.LieEverywhere(t, openDirectory)
}

// TestReadFailEverywhere makes each read of the disk fail.
func TestReadFailEverywhere(t *testing.T) {
	race.Skip(t)
	storagetest.ReadFailEverywhere(t, openDirectory)
}

// TestCommitDoesNotWait delays the syncs of the disk.
func TestCommitDoesNotWait(t *testing.T) { storagetest.CommitDoesNotWait(t, openDirectory) }

// TestReuseAfterManifest checks that the manifest on the disk no longer lists a segment when
// its file is renamed or removed. The write of a manifest yields to other goroutines,
// so that one which does not wait for the manifest is caught.
func TestReuseAfterManifest(t *testing.T) {
	disk := faultfs.NewDisk()
	var released atomic.Int64
	fs := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		name := path.Base(op.Path)
		switch {
		case op.Kind == errorfs.OpCreate && name == "MANIFEST.tmp":
			for range 1000 {
				runtime.Gosched()
			}
		case (op.Kind == errorfs.OpRename || op.Kind == errorfs.OpRemove) && lss.Names(t, disk.PowerCut(nil, 0).FS(), "data", name):
			t.Errorf("%v of %s, which the manifest on the disk still lists", op.Kind, name)
		case op.Kind == errorfs.OpRename && strings.HasSuffix(name, ".seg"):
			released.Add(1)
		}
		return nil
	})
	e := mustOpen(t, options(fs, true))
	churn(t, e, 1500) // dozens of merges, so that some happen while the fileManager is idle
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if released.Load() == 0 {
		t.Error("no segment was merged and freed")
	}
}

// TestFullDisk fills the disk at each operation of a first start. The start must return
// an error that says what to do, and close all files. The next start has space and must
// succeed.
func TestFullDisk(t *testing.T) {
	for at := int64(1); ; at++ {
		disk := faultfs.NewDisk()
		var count, open atomic.Int64
		full := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Mutates(op) && count.Add(1) >= at {
				return syscall.ENOSPC
			}
			return nil
		})
		e, _, err := openDirectory(openFiles{full, &open})
		reached := count.Load() >= at
		switch {
		case !reached && err != nil:
			t.Fatalf("no operation failed, but the start did: %v", err)
		case err == nil:
			// The failing operation was in the background, or will be in Close.
			_ = e.Close()
		case !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "the disk is full: free some disk space"):
			t.Errorf("operation %d: %v; want an error that says to free space", at, err)
		}
		if n := open.Load(); n != 0 {
			t.Errorf("operation %d: %d files are left open", at, n)
		}
		if !reached {
			t.Logf("the disk was full from each of %d operations on", at-1)
			return
		}
		e, _, err = openDirectory(disk.FS())
		if err != nil {
			t.Fatalf("operation %d: start with free space: %v", at, err)
		}
		mustCommit(t, e, set("key", "value"))
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// openFiles counts open files.
type openFiles struct {
	vfs.FS
	n *atomic.Int64
}

func (o openFiles) count(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	o.n.Add(1)
	return openFile{f, o.n}, nil
}

func (o openFiles) Create(name string, c vfs.Category) (vfs.File, error) {
	return o.count(o.FS.Create(name, c))
}

func (o openFiles) Open(name string, opts ...pebblevfs.OpenOption) (vfs.File, error) {
	return o.count(o.FS.Open(name, opts...))
}

func (o openFiles) OpenReadWrite(name string, c vfs.Category, opts ...pebblevfs.OpenOption) (vfs.File, error) {
	return o.count(o.FS.OpenReadWrite(name, c, opts...))
}

func (o openFiles) OpenDir(name string) (vfs.File, error) { return o.count(o.FS.OpenDir(name)) }

type openFile struct {
	vfs.File
	n *atomic.Int64
}

func (f openFile) Close() error {
	f.n.Add(-1)
	return f.File.Close()
}

// fileKind returns the kind of file that an operation changes.
func fileKind(op faultfs.Op) string {
	name := path.Base(op.Path)
	switch {
	case op.Kind == errorfs.OpRename && strings.HasSuffix(name, ".free"):
		return "reused segment"
	case op.Kind == errorfs.OpRename && strings.HasSuffix(name, ".seg"):
		return "freed segment"
	case strings.HasSuffix(name, ".seg"):
		return "segment"
	case strings.Contains(name, ".hint"):
		return "hint"
	case strings.HasPrefix(name, "MANIFEST"):
		return "manifest"
	case strings.HasPrefix(name, "identity"):
		return "identity"
	default:
		return "other"
	}
}

// lossySyncFS simulates how Linux treats a failed sync: it marks the unwritten pages as
// clean. Reads return their content, but no later sync writes them to the disk, unless
// they are written again.
type lossySyncFS struct {
	vfs.FS
	fails atomic.Bool
	dirty *sync.Map // names of files with dirty pages
}

type lossySyncFile struct {
	vfs.File
	fs   *lossySyncFS
	name string
}

func (c *lossySyncFS) file(f vfs.File, err error, name string) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return lossySyncFile{f, c, name}, nil
}

func (c *lossySyncFS) Create(name string, k vfs.Category) (vfs.File, error) {
	f, err := c.FS.Create(name, k)
	return c.file(f, err, name)
}

func (c *lossySyncFS) OpenReadWrite(name string, k vfs.Category, opts ...pebblevfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.OpenReadWrite(name, k, opts...)
	return c.file(f, err, name)
}

func (f lossySyncFile) Write(b []byte) (int, error) {
	f.fs.dirty.Store(f.name, true)
	return f.File.Write(b)
}

func (f lossySyncFile) WriteAt(b []byte, off int64) (int, error) {
	f.fs.dirty.Store(f.name, true)
	return f.File.WriteAt(b, off)
}

func (f lossySyncFile) Sync() error     { return f.sync(f.File.Sync) }
func (f lossySyncFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f lossySyncFile) sync(sync func() error) error {
	if _, dirty := f.fs.dirty.LoadAndDelete(f.name); !dirty {
		return nil
	}
	if f.fs.fails.Load() {
		return syscall.EIO
	}
	return sync()
}

// TestFailedSyncIsNotBelieved lets a sync fail, which stops the engine. The next start
// finds data in the page cache that the disk does not have. A power cut after that
// start must not remove anything that the engine returned.
func TestFailedSyncIsNotBelieved(t *testing.T) {
	disk := faultfs.NewDisk()
	fs := &lossySyncFS{FS: disk.FS(), dirty: new(sync.Map)}
	e := mustOpen(t, options(fs, true))
	lss.Settle(e)
	mustCommit(t, e, set("before", "1"))
	fs.fails.Store(true)
	if err := commit(e, kvstore.Sync, set("failed", "2")); !errors.Is(err, storage.ErrFailed) {
		t.Fatalf("commit with a failing sync: %v, want ErrFailed", err)
	}
	_ = e.Close()
	fs.fails.Store(false)
	e = mustOpen(t, options(fs, false))
	shown, err := e.Get([]byte("failed"))
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
		t.Fatal(err)
	}
	cut := disk.PowerCut(nil, 0)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = mustOpen(t, options(cut.FS(), false))
	defer func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	}()
	if after, err := e.Get([]byte("failed")); err != nil && shown != nil || string(after) != string(shown) {
		t.Errorf("the start returned %q, but after a power cut Get returns %q, %v", shown, after, err)
	}
	if v, err := e.Get([]byte("before")); err != nil || string(v) != "1" {
		t.Errorf("the key that was durable before reads %q, %v", v, err)
	}
}
