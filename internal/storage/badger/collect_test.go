package badger

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// A few rounds of these values fill a file of the value log.
const (
	collectKeys   = 50
	collectRounds = 6
	firstLog      = "000001.vlog"
)

func collectValue(round, key int) []byte {
	return bytes.Repeat([]byte(fmt.Sprintf("%d/%d,", round, key)), 2000)
}

// collectOptions returns the options of a store that collects garbage when it receives
// from ticks.
func collectOptions(dir string, ticks <-chan time.Time, work storage.Background) Options {
	return Options{
		CacheBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler), Background: work,
		Folder: dir, Create: true, MemTableBytes: 1 << 20, ValueLogBytes: 1 << 20, Collect: ticks,
	}
}

func mustOpen(t *testing.T, o Options) *Engine {
	t.Helper()
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// reopen closes and opens a store. This moves the data of memtables to tables of level
// 0.
func reopen(t *testing.T, e *Engine, o Options) *Engine {
	t.Helper()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	o.Create = false
	return mustOpen(t, o)
}

// compactAndReopen closes a store, compacts all its tables into the lowest level, and
// opens it again.
func compactAndReopen(t *testing.T, e *Engine, o Options) *Engine {
	t.Helper()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := badger.OpenManaged(o.badgerOptions(&badgerLogger{log: o.Logger}).WithCompactL0OnClose(true))
	if err != nil {
		t.Fatal(err)
	}
	db.SetDiscardTs(db.MaxVersion())
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	o.Create = false
	return mustOpen(t, o)
}

func mustCommit(t *testing.T, e *Engine, w kvstore.Write) {
	t.Helper()
	done := make(chan error, 1)
	e.Commit([]kvstore.Write{w}, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// replaceAll writes several rounds of values to the same keys.
func replaceAll(t *testing.T, e *Engine) {
	t.Helper()
	for round := range collectRounds {
		for key := range collectKeys {
			mustCommit(t, e, kvstore.Write{Key: []byte{byte(key)}, Value: collectValue(round, key)})
		}
	}
}

// checkLastRound checks that the store has the values of the last round.
func checkLastRound(t *testing.T, e *Engine) {
	t.Helper()
	for key := range collectKeys {
		if v, err := e.Get([]byte{byte(key)}); err != nil || !bytes.Equal(v, collectValue(collectRounds-1, key)) {
			t.Errorf("key %d reads %d bytes, %v", key, len(v), err)
		}
	}
}

// countingWork admits all background work and counts it.
type countingWork struct {
	t           *testing.T
	steps, done int // calls of Step and Done
}

func (w *countingWork) Step(bytes int, _ <-chan struct{}) bool {
	if bytes < 0 || bytes > sweepBytes && bytes != rewriteBytes {
		w.t.Errorf("step %d moves %d bytes", w.steps, bytes)
	}
	w.steps++
	return true
}

func (w *countingWork) Done() { w.done++ }

// TestCollect checks that files of the value log with much garbage are rewritten. Their
// space must be freed, no live value may be lost, and the work must be admitted.
func TestCollect(t *testing.T) {
	ticks := make(chan time.Time)
	work := &countingWork{t: t}
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), ticks, work)
	e := mustOpen(t, o)
	// This value is in the first file, together with garbage, so it must be moved.
	mustCommit(t, e, kvstore.Write{Key: []byte("kept"), Value: collectValue(0, 0)})
	replaceAll(t, e)
	e = compactAndReopen(t, e, o) // badger finds garbage when it compacts
	first := filepath.Join(o.Folder, firstLog)
	if _, err := os.Stat(first); err != nil {
		t.Fatalf("the first file of the value log: %v", err)
	}
	before := e.Stats().DiskBytes
	ticks <- time.Time{}
	ticks <- time.Time{} // accepted when the first collection has ended
	if _, err := os.Stat(first); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the first file of the value log is mostly garbage, but still exists: %v", err)
	}
	if after, least := e.Stats().DiskBytes, int64(1<<20); before-after < least {
		t.Errorf("%d bytes on the disk, and %d before; want at least %d less", after, before, least)
	}
	e = reopen(t, e, o)
	if work.done != 2 || work.steps < 3 {
		t.Errorf("%d steps were admitted, and Done was called %d times; want at least 3 steps and 2 calls", work.steps, work.done)
	}
	checkLastRound(t, e)
	if v, err := e.Get([]byte("kept")); err != nil || !bytes.Equal(v, collectValue(0, 0)) {
		t.Errorf("the moved value has %d bytes, %v", len(v), err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestDeletedStaysDeleted deletes a key whose value is then moved by garbage
// collection, which puts it above the tombstone. Then it compacts the levels below. The
// key must not return. It would return if the engine used badger's own deletes.
func TestDeletedStaysDeleted(t *testing.T) {
	ticks := make(chan time.Time)
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), ticks, &countingWork{t: t})
	e := mustOpen(t, o)
	mustCommit(t, e, kvstore.Write{Key: []byte("gone"), Value: collectValue(0, 0)})
	replaceAll(t, e)
	e = compactAndReopen(t, e, o)
	mustCommit(t, e, kvstore.Write{Key: []byte("gone"), Delete: true})
	e = reopen(t, e, o) // the tombstone is in a table of level 0
	ticks <- time.Time{}
	ticks <- time.Time{}
	if _, err := os.Stat(filepath.Join(o.Folder, firstLog)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the file with the value was not rewritten, so this test is useless: %v", err)
	}
	for _, when := range []string{"before", "after"} {
		if v, err := e.Get([]byte("gone")); !errors.Is(err, kvstore.ErrNotFound) {
			t.Errorf("%s a compaction the deleted key reads %d bytes, %v", when, len(v), err)
		}
		if err := e.library.db.Flatten(1); err != nil { // compacts all tables
			t.Fatal(err)
		}
	}
	e = reopen(t, e, o)
	if v, err := e.Get([]byte("gone")); !errors.Is(err, kvstore.ErrNotFound) {
		t.Errorf("after a start the deleted key reads %d bytes, %v", len(v), err)
	}
	checkLastRound(t, e)
	// When no older value is left, the tombstone is removed, and the key stays deleted.
	for range 2 {
		e = compactAndReopen(t, e, o)
		ticks <- time.Time{}
		ticks <- time.Time{}
	}
	e = compactAndReopen(t, e, o)
	if n := countEntries(t, e); n != collectKeys {
		t.Errorf("%d entries at the end, want one for each of %d keys", n, collectKeys)
	}
	if v, err := e.Get([]byte("gone")); !errors.Is(err, kvstore.ErrNotFound) {
		t.Errorf("at the end the deleted key reads %d bytes, %v", len(v), err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// countEntries returns the number of all entries in badger, including tombstones and
// old versions.
func countEntries(t *testing.T, e *Engine) (n int64) {
	t.Helper()
	for from := []byte(nil); ; {
		s, err := e.library.scanTombstones(from)
		if err != nil {
			t.Fatal(err)
		}
		n += s.entries
		if from = s.next; from == nil {
			return n
		}
	}
}

// TestSweep deletes most keys of a store. Their tombstones must be removed, and no
// other entries.
func TestSweep(t *testing.T) {
	ticks := make(chan time.Time)
	o := collectOptions(filepath.Join(t.TempDir(), "badger"), ticks, &countingWork{t: t})
	e := mustOpen(t, o)
	const keys, kept = 3 * sweepEntries / 2, 100
	key := func(i int) []byte { return []byte(fmt.Sprintf("%06d", i)) }
	all := func(change func(i int) kvstore.Write) {
		for from := 0; from < keys; from += 512 {
			var batch []kvstore.Write
			for i := from; i < from+512; i++ {
				batch = append(batch, change(i))
			}
			done := make(chan error, 1)
			e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
	}
	all(func(i int) kvstore.Write { return kvstore.Write{Key: key(i), Value: []byte("value")} })
	e = compactAndReopen(t, e, o)
	all(func(i int) kvstore.Write {
		return kvstore.Write{Key: key(i), Delete: i >= kept, Value: []byte("again")}
	})
	e = reopen(t, e, o)
	sweep := func() {
		ticks <- time.Time{}
		ticks <- time.Time{}
	}
	before := countEntries(t, e)
	if sweep(); countEntries(t, e) != before {
		t.Errorf("%d entries, and %d before: a sweep removed tombstones that are still needed", countEntries(t, e), before)
	}
	e = compactAndReopen(t, e, o)
	if n := countEntries(t, e); n != keys {
		t.Fatalf("%d entries after a compaction, want one for each of %d keys; this test is useless", n, keys)
	}
	sweep()
	mustCommit(t, e, kvstore.Write{Key: key(keys - 1), Value: []byte("back")})
	e = compactAndReopen(t, e, o)
	if n := countEntries(t, e); n != kept+1 {
		t.Errorf("%d entries after a sweep and a compaction, want one for each of %d keys", n, kept+1)
	}
	for i, want := range map[int]string{0: "again", kept - 1: "again", kept: "", keys - 2: "", keys - 1: "back"} {
		v, err := e.Get(key(i))
		if string(v) != want || (want == "") != errors.Is(err, kvstore.ErrNotFound) {
			t.Errorf("key %d reads %q, %v, want %q", i, v, err, want)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestSweepAndConcurrentWrite writes a key after the sweep has found its tombstone, and
// before it removes it. The new value must stay.
func TestSweepAndConcurrentWrite(t *testing.T) {
	e := mustOpen(t, collectOptions(filepath.Join(t.TempDir(), "badger"), make(chan time.Time), &countingWork{t: t}))
	for _, key := range []string{"back", "gone"} {
		mustCommit(t, e, kvstore.Write{Key: []byte(key), Delete: true})
	}
	s, err := e.library.scanTombstones(nil)
	if err != nil || len(s.obsolete) != 2 || s.tombstones != 2 {
		t.Fatalf("%+v, %v: want two obsolete tombstones", s, err)
	}
	mustCommit(t, e, kvstore.Write{Key: []byte("back"), Value: []byte("value")})
	if dropped, err := e.library.deleteTombstoned(s.obsolete); dropped != 1 || err != nil {
		t.Errorf("%d keys were deleted, %v, want only the one that was not written", dropped, err)
	}
	if v, err := e.Get([]byte("back")); err != nil || string(v) != "value" {
		t.Errorf("the written key reads %q, %v", v, err)
	}
	if s, err := e.library.scanTombstones(nil); err != nil || len(s.obsolete) != 0 {
		t.Errorf("%+v, %v: want no obsolete tombstone", s, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
