package pebble_test

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// commit commits a batch and waits for its completion.
func commit(e storage.Engine, d kvstore.Durability, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	e.Commit(batch, d, func(err error) { done <- err })
	return <-done
}

// damage flips bits in the middle of all files with this suffix, and returns the number
// of these files.
func damage(t *testing.T, fs vfs.FS, ending string) (files int) {
	t.Helper()
	names, err := fs.List("data")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ending) {
			continue
		}
		path := fs.PathJoin("data", name)
		b := read(t, fs, path)
		if len(b) == 0 {
			continue
		}
		for i := len(b) / 3; i < 2*len(b)/3; i += 7 {
			b[i] ^= 0x55
		}
		write(t, fs, path, b)
		files++
	}
	return files
}

func read(t *testing.T, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return b
}

func write(t *testing.T, fs vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fs.Create(path, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// manyWrites writes enough data for several tables. The values hardly compress.
func manyWrites(t *testing.T, e storage.Engine) {
	t.Helper()
	for i := range 200 {
		value := make([]byte, 1000)
		for j := range value {
			value[j] = byte(i * j)
		}
		if err := commit(e, kvstore.Sync, kvstore.Write{Key: []byte{'k', byte(i)}, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDamagedTable reads from a damaged table. The engine must stop with an error, and
// never return a wrong value or skip a key.
func TestDamagedTable(t *testing.T) {
	fs := faultfs.NewDisk().FS()
	e := mustOpen(t, options(fs, true))
	manyWrites(t, e)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if damage(t, fs, ".sst") == 0 {
		t.Fatal("no table to damage")
	}
	var failures atomic.Int64
	o := options(fs, false)
	o.OnFailure = func(err error) {
		failures.Add(1)
		if !errors.Is(err, storage.ErrFailed) {
			t.Errorf("OnFailure got %v, want ErrFailed", err)
		}
	}
	e, err := pebble.Open(o)
	if err != nil {
		return // the start has already found the damage
	}
	var failure error
	for i := 0; i < 200 && failure == nil; i++ {
		_, failure = e.Get([]byte{'k', byte(i)})
	}
	if !errors.Is(failure, storage.ErrFailed) {
		t.Fatalf("reading a damaged table: %v, want ErrFailed", failure)
	}
	if err := commit(e, kvstore.NoSync, kvstore.Write{Key: []byte("k")}); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("commit after that: %v, want ErrFailed", err)
	}
	if _, err := e.Scan(nil, nil, kvstore.Limit{}, nil); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("scan after that: %v, want ErrFailed", err)
	}
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("close after that: %v, want ErrFailed", err)
	}
	if n := failures.Load(); n != 1 {
		t.Errorf("OnFailure was called %d times, want once", n)
	}
}

// TestDamagedLog damages the middle of a synced log. This is not a torn write, so the
// start must fail instead of dropping the data after the damage.
func TestDamagedLog(t *testing.T) {
	disk := faultfs.NewDisk()
	o := options(disk.FS(), true)
	o.MemTableBytes, o.MayLog = 1<<20, nil
	e := mustOpen(t, o)
	manyWrites(t, e)
	crashed := disk.PowerCut(nil, 0).FS()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if damage(t, crashed, ".log") == 0 {
		t.Fatal("no log to damage")
	}
	if e, err := pebble.Open(options(crashed, false)); err == nil {
		t.Errorf("a start with a damaged log succeeded; close: %v", e.Close())
	}
}

// TestVirtualTime runs the engine with virtual time, as tests of whole nodes do. The
// engine must not block on anything outside of the bubble.
func TestVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := mustOpen(t, options(faultfs.NewDisk().FS(), true))
		manyWrites(t, e)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// TestOpenErrors opens an empty folder, and creates a store where there is one. Both
// must fail.
func TestOpenErrors(t *testing.T) {
	fs := faultfs.NewDisk().FS()
	if e, err := pebble.Open(options(fs, false)); err == nil {
		t.Errorf("opening an empty folder succeeded; close: %v", e.Close())
	}
	e := mustOpen(t, options(fs, true))
	manyWrites(t, e)
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if e, err := pebble.Open(options(fs, true)); err == nil {
		t.Errorf("creating a store over another succeeded; close: %v", e.Close())
	}
}
