package storage_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// fixedUsage is a file system that reports a fixed disk usage.
type fixedUsage struct {
	vfs.FS
	usage pebblevfs.DiskUsage
	err   error
}

func (m fixedUsage) GetDiskUsage(string) (pebblevfs.DiskUsage, error) { return m.usage, m.err }

func TestRoomOnADisk(t *testing.T) {
	driver := storage.Driver{Name: "some", Durable: true, Need: 7}
	room := func(fs vfs.FS) (kvstore.SpaceReport, error) {
		return storage.Room(storage.Options{Engine: "some", Dir: t.TempDir(), FS: fs}, nil, driver)
	}
	got, err := room(fixedUsage{usage: pebblevfs.DiskUsage{AvailBytes: 30, TotalBytes: 100, UsedBytes: 60}})
	if want := (kvstore.SpaceReport{Left: 30, Total: 100, Need: 7}); err != nil || got != want {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if got, err := room(nil); err != nil || got.Left > got.Total || got.Total == 0 {
		t.Errorf("disk of this machine: %+v, %v", got, err)
	}
	for _, unknown := range []fixedUsage{{}, {err: pebblevfs.ErrUnsupported}} {
		if _, err := room(unknown); !errors.Is(err, storage.ErrRoomUnknown) {
			t.Errorf("a file system that reports no usage: %v", err)
		}
	}
	if _, err := room(fixedUsage{err: fs.ErrPermission}); !errors.Is(err, fs.ErrPermission) || errors.Is(err, storage.ErrRoomUnknown) {
		t.Errorf("a file system that returns an error: %v", err)
	}
}

func TestRoomInMemory(t *testing.T) {
	o := storage.Options{Engine: memory.Name, Node: "n1", MemoryBytes: 1000}
	e, _, err := storage.Open(o, memory.Driver())
	if err != nil {
		t.Fatal(err)
	}
	e.Commit([]kvstore.Write{{Key: []byte("k"), Value: make([]byte, 99), Headroom: 50}}, kvstore.Sync, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	got, err := storage.Room(o, e, memory.Driver())
	if taken := uint64(e.Stats().MemoryBytes); err != nil || got != (kvstore.SpaceReport{Left: 1000 - taken - 50, Total: 1000, KeepsHeadroom: true}) {
		t.Errorf("%+v, %v with %d bytes in use", got, err, taken)
	}
	o.MemoryBytes = 0
	if _, err := storage.Room(o, e, memory.Driver()); !errors.Is(err, storage.ErrRoomUnknown) {
		t.Errorf("without a limit: %v", err)
	}
	o.MemoryBytes = -1
	if _, _, err := storage.Open(o, memory.Driver()); err == nil || !strings.Contains(err.Error(), "memory limit is -1 bytes") {
		t.Errorf("with a negative limit: %v", err)
	}
}
