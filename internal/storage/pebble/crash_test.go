package pebble_test

import (
	"path"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// openDirectory opens a data directory on fs as a node does. Memtables are small, so
// that they are flushed and compacted. The log begins in the middle of a script.
func openDirectory(fs vfs.FS) (storage.Engine, storage.Identity, error) {
	return openWithLog(fs, logAfter(16))
}

func openWithLog(fs vfs.FS, mayLog func() bool) (storage.Engine, storage.Identity, error) {
	driver := pebble.Driver()
	driver.Open = func(dir string, create bool, o storage.Options) (storage.Engine, error) {
		return pebble.Open(pebble.Options{Options: o, Folder: dir, Create: create, MemTableBytes: smallMemTable})
	}
	return storage.Open(storage.Options{
		Engine:     pebble.Name,
		Dir:        "var/data",
		Node:       "n1",
		CacheBytes: 1 << 20,
		FS:         fs,
		MayLog:     mayLog,
	}, driver)
}

// TestCrashEverywhere cuts the power at each operation. The script rotates and reuses
// logs, and flushes and compacts tables.
func TestCrashEverywhere(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	storagetest.CrashEverywhere(t, openDirectory, fileKind, "log", "segment", "table", "manifest", "identity")
	duringUpgrade := func(fs vfs.FS) (storage.Engine, storage.Identity, error) { return openWithLog(fs, nil) }
	storagetest.CrashEverywhere(t, duringUpgrade, fileKind, "log", "recycled log", "table", "manifest")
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
	long.Only(t)
	race.Skip(t)
	storagetest.ReadFailEverywhere(t, openDirectory)
}

// TestCommitDoesNotWait delays the syncs of the disk.
func TestCommitDoesNotWait(t *testing.T) { storagetest.CommitDoesNotWait(t, openDirectory) }

// fileKind returns the kind of file that an operation changes.
func fileKind(op faultfs.Op) string {
	name := path.Base(op.Path)
	switch {
	case op.Kind == errorfs.OpReuseForWrite:
		return "recycled log"
	case strings.HasSuffix(name, ".log"):
		return "log"
	case strings.HasSuffix(name, ".wal"):
		return "segment"
	case strings.HasSuffix(name, ".sst"):
		return "table"
	case strings.HasPrefix(name, "MANIFEST"), strings.HasPrefix(name, "marker.manifest"):
		return "manifest"
	case strings.HasPrefix(name, "identity"):
		return "identity"
	default:
		return "other"
	}
}
