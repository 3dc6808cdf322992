package pebble_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// openKeeping opens a store, and returns its kept tables or nil.
func openKeeping(t *testing.T, o pebble.Options) (e *pebble.Engine, kept *storage.Kept) {
	t.Helper()
	o.OnKept = func(k *storage.Kept) error {
		kept = k
		return nil
	}
	e = mustOpen(t, o)
	return e, kept
}

// checkKept checks that the kept tables of twoLayers have each discarded key, and no other. At most mostOlder keys may have
// the value of the first layer.
func checkKept(t *testing.T, kept *storage.Kept, mostOlder int) {
	t.Helper()
	values, older := map[string][]byte{}, 0
	err := kept.Each([]byte("k"), []byte("l"), func(key, value []byte) error {
		values[string(key)] = value
		return nil
	})
	for i := range layeredKeys {
		switch got := values[string(layeredKey(i))]; {
		case !kept.Lost.Has(layeredKey(i)):
			if got != nil {
				t.Errorf("key %d is kept, but was not discarded", i)
			}
		case bytes.Equal(got, layeredValue(1, i)):
			older++
		case !bytes.Equal(got, layeredValue(2, i)):
			t.Errorf("key %d is kept with %d wrong bytes", i, len(got))
		}
	}
	if err != nil || len(values) == 0 || older > mostOlder {
		t.Errorf("%d of %d kept values are older, want at most %d: %v", older, len(values), mostOlder, err)
	}
}

// TestKeptTables harms the newer table. What can be read of the discarded keys outlasts compactions and starts, until it is removed.
func TestKeptTables(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for name, c := range map[string]struct {
		harm      func(t *testing.T, fs vfs.FS, table string)
		mostOlder int // a block has nine keys
	}{
		"one block":  {func(t *testing.T, fs vfs.FS, table string) { t.Helper(); flip(t, fs, table, 180_000) }, 9},
		"two blocks": {func(t *testing.T, fs vfs.FS, table string) { t.Helper(); flip(t, fs, table, 10, 20_000) }, 18},
		"footer":     {func(t *testing.T, fs vfs.FS, table string) { t.Helper(); flip(t, fs, table, -20) }, layeredKeys},
		"truncated": {func(t *testing.T, fs vfs.FS, table string) {
			t.Helper()
			write(t, fs, table, read(t, fs, table)[:9000])
		}, layeredKeys},
		"missing": {func(_ *testing.T, fs vfs.FS, table string) { _ = fs.Remove(table) }, layeredKeys},
	} {
		t.Run(name, func(t *testing.T) {
			disk, table := twoLayers(t)
			c.harm(t, disk.FS(), table)
			var lost kvstore.Lost
			o := discarding(disk.FS(), &lost)
			if err := readAll(o); !errors.Is(err, storage.ErrReopen) || !strings.Contains(err.Error(), table) {
				t.Fatalf("reading the damage: %v", err)
			}
			mustClose(t, mustOpen(t, o))
			synctest.Test(t, func(t *testing.T) { compactAway(t, disk.FS(), table, lost) })
			e, kept := openKeeping(t, o)
			checkKept(t, kept, c.mostOlder)
			if err := errors.Join(kept.Remove(), e.Close()); err != nil {
				t.Fatal(err)
			}
			if e, kept = openKeeping(t, o); kept != nil {
				t.Error("the tables are kept after their removal")
			}
			mustClose(t, e)
		})
	}
}

// TestSalvageOfBadSector checks that only an operator can give up blocks whose reads fail.
func TestSalvageOfBadSector(t *testing.T) {
	disk, table := twoLayers(t)
	var lost kvstore.Lost
	o := discarding(withBadSector(disk.FS(), table), &lost)
	o.Salvage = func(_, _ int) error { return nil }
	e, kept := openKeeping(t, o)
	checkLayers(t, e, lost)
	checkKept(t, kept, 27)
	mustClose(t, e)
	o.Salvage = nil
	e, kept = openKeeping(t, o)
	if err := kept.Each([]byte("k"), []byte("l"), func(_, _ []byte) error { return nil }); !errors.Is(err, syscall.EIO) {
		t.Errorf("a node reads the kept tables with the result %v", err)
	}
	mustClose(t, e)
}

// TestTruncatedWhileOpen checks that the error names the table.
func TestTruncatedWhileOpen(t *testing.T) {
	disk, table := twoLayers(t)
	var truncated atomic.Bool
	e := mustOpen(t, discarding(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && op.Path == table && truncated.Load() {
			return io.EOF
		}
		return nil
	}), nil))
	truncated.Store(true)
	_, _ = e.Get(layeredKey(201)) // Close returns the failure
	if err := e.Close(); !errors.Is(err, storage.ErrReopen) || !strings.Contains(err.Error(), table+": the file is truncated") {
		t.Errorf("the engine fails with %v", err)
	}
}
