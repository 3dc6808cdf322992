package pebble_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	library "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// beforeTables returns a file system that calls hook before a table takes disk space.
func beforeTables(fs vfs.FS, hook func() error) vfs.FS {
	return faultfs.Watch(fs, func(op faultfs.Op) error {
		if faultfs.Fills(op) && strings.HasSuffix(op.Path, ".sst") {
			return hook()
		}
		return nil
	})
}

// withIngestInLog returns a store as release 0.4 may leave it: its log has the keys a and c, and then an ingest of b.
func withIngestInLog(t *testing.T) vfs.FS {
	t.Helper()
	disk, mayFlush := faultfs.NewDisk(), make(chan struct{})
	if err := mustOpen(t, options(disk.FS(), true)).Close(); err != nil {
		t.Fatal(err)
	}
	db, err := library.Open("data", &library.Options{FS: beforeTables(disk.FS(), func() error {
		<-mayFlush
		return nil
	})})
	f, createErr := disk.FS().Create("table", "")
	if err := errors.Join(err, createErr); err != nil {
		t.Fatal(err)
	}
	a, b, c := []byte("a"), []byte("b"), []byte("c")
	table := sstable.NewWriter(objstorageprovider.NewFileWritable(f), library.DefaultOptions().MakeWriterOptions(0, db.TableFormat()))
	err = errors.Join(db.Set(a, a, nil), db.Set(b, nil, nil), db.Set(c, c, nil), table.Set(b, b), table.Close())
	_, ingestErr := db.IngestAndExcise(t.Context(), []string{"table"}, nil, nil, library.KeyRange{Start: b, End: c})
	crashed := disk.PowerCut(nil, 0)
	close(mayFlush)
	if err := errors.Join(err, ingestErr, db.Close()); err != nil {
		t.Fatal(err)
	}
	return crashed.FS()
}

// TestIngestInLogOnFullDisk starts on a full disk with an ingest in the log. The start must fail, and the next one with free
// space must have all data. The test runs in a process of its own, because the failed start leaves goroutines behind.
func TestIngestInLogOnFullDisk(t *testing.T) {
	const child, success = "DYNAMO_TEST_INGEST_IN_LOG", "all data is there"
	if os.Getenv(child) == "" {
		_, output := storagetest.Spawn(t, []string{child + "=1"}, func(line string, kill func()) bool {
			if line == success {
				kill()
			}
			return false
		})
		if !strings.Contains(output, success) {
			t.Error(output)
		}
		return
	}
	fs := withIngestInLog(t)
	full := beforeTables(fs, func() error { return syscall.ENOSPC })
	if _, err := pebble.Open(options(full, false)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("a start on a full disk: %v, want ENOSPC", err)
	}
	got, err := pairsOf(mustOpen(t, options(fs, false)))
	if want := map[string]string{"a": "a", "b": "b", "c": "c"}; err != nil || !maps.Equal(got, want) {
		t.Fatalf("the next start has %v, %v; want %v", got, err, want)
	}
	fmt.Println(success)
}

// TestFolderCannotBeOpened fails each opening of the folder from the first table of a start on. The start must end.
func TestFolderCannotBeOpened(t *testing.T) {
	disk := faultfs.NewDisk()
	e := mustOpen(t, options(disk.FS(), true))
	mustCommit(t, e, "k", nil, kvstore.Sync)
	mustClose(t, e)
	var flushes atomic.Bool
	fs := faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if strings.HasSuffix(op.Path, ".sst") {
			flushes.Store(true)
		}
		if op.Kind == errorfs.OpOpenDir && flushes.Load() {
			return syscall.EIO
		}
		return nil
	})
	if _, err := pebble.Open(options(fs, false)); !errors.Is(err, syscall.EIO) {
		t.Errorf("the start ends with %v, want EIO", err)
	}
}
