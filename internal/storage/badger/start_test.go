package badger

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// TestStartAfterSweep compacts a store whose last transactions have only deleted a key. A start must not miss them.
func TestStartAfterSweep(t *testing.T) {
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), nil, nil)
	e := mustOpen(t, o)
	mustCommit(t, e, kvstore.Write{Key: []byte("key"), Delete: true})
	step, scanErr := e.library.scanTombstones(nil)
	dropped, err := e.library.deleteTombstoned(step.obsolete)
	if err := errors.Join(scanErr, err); err != nil || dropped != 1 {
		t.Errorf("%d tombstones are removed, want 1: %v", dropped, err)
	}
	if err := compactAndReopen(t, e, o).Close(); err != nil {
		t.Fatal(err)
	}
}

// TestStartAfterReplacedValue replaces a large value within its transaction. A start must not miss it in the value log.
func TestStartAfterReplacedValue(t *testing.T) {
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), nil, nil)
	e := mustOpen(t, o)
	key := []byte("key")
	err := storage.Commit(e, kvstore.Sync, kvstore.Write{Key: key, Value: make([]byte, valueThreshold)}, kvstore.Write{Key: key})
	if err := errors.Join(err, reopen(t, e, o).Close()); err != nil {
		t.Fatal(err)
	}
}

// TestStartBudget damages the first block of a table. A start must read it only within its budget.
func TestStartBudget(t *testing.T) {
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), nil, nil)
	e := mustOpen(t, o)
	for key := range byte(10) {
		mustCommit(t, e, kvstore.Write{Key: []byte{key}, Value: make([]byte, valueThreshold-1)})
	}
	closeErr := e.Close()
	path := filepath.Join(o.Folder, "000001.sst")
	b, err := os.ReadFile(path)
	if err := errors.Join(closeErr, err); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	for budget, want := range map[int64]error{0: nil, 1: storage.ErrDamaged} {
		if _, err := checkStart(o.Folder, budget, o.LogNote); !errors.Is(err, want) {
			t.Errorf("with a budget of %d bytes: %v, want %v", budget, err, want)
		}
	}
}
