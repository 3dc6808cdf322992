package lss_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// commit commits a batch and waits for its completion.
func commit(e storage.Engine, d kvstore.Durability, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	e.Commit(batch, d, func(err error) { done <- err })
	return <-done
}

func set(key, value string) kvstore.Write {
	return kvstore.Write{Key: []byte(key), Value: []byte(value)}
}

func mustCommit(t testing.TB, e storage.Engine, batch ...kvstore.Write) {
	t.Helper()
	if err := commit(e, kvstore.Sync, batch...); err != nil {
		t.Fatal(err)
	}
}

func read(t testing.TB, fs vfs.FS, path string) []byte {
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

func write(t testing.TB, fs vfs.FS, path string, b []byte) {
	t.Helper()
	f, err := fs.Create(path, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(append([]byte(nil), b...))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

func names(t testing.TB, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List("data")
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// damageBatches is the number of batches in the stores of the damage tests.
const damageBatches = 6

// ownValue returns the value of the key that only batch i writes.
func ownValue(i int) string { return strings.Repeat(fmt.Sprint(i), 800) }

// store is a store whose bytes the tests flip.
type store struct {
	fs   vfs.FS
	want map[string]string // its pairs
	torn bool              // damage of the last batch, with the key "last", looks like a torn write
}

// deletedKey is a key that was written and deleted in each store.
const deletedKey = "gone"

// newStores creates a store. Each batch writes the key "shared" and a key of its own. It
// returns the store after a crash, and after a clean shutdown.
func newStores(t *testing.T) (crashed, closed store) {
	t.Helper()
	disk := faultfs.NewDisk()
	o := options(disk.FS(), true)
	o.SegmentBytes = 4 << 10
	o.Background = &manualAdmission{}
	e := mustOpen(t, o)
	want := map[string]string{"shared": fmt.Sprintf("shared %d", damageBatches-1), "last": "last"}
	mustCommit(t, e, set(deletedKey, "must not come back"))
	for i := range damageBatches {
		key := fmt.Sprintf("own %d", i)
		want[key] = ownValue(i)
		mustCommit(t, e, set("shared", fmt.Sprintf("shared %d", i)), set(key, want[key]))
		if i == 1 {
			mustCommit(t, e, kvstore.Write{Key: []byte(deletedKey), Delete: true})
		}
	}
	// The frame of this batch says that all earlier ones were durable.
	mustCommit(t, e, set("last", "last"))
	lss.Settle(e)
	crashed = store{fs: disk.PowerCut(nil, 0).FS(), want: want, torn: true}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return crashed, store{fs: disk.FS(), want: want}
}

// mergedStore creates a store whose segments were merged. Live records were copied, and
// the reused files have records of former segments.
func mergedStore(t *testing.T) store {
	t.Helper()
	s := store{fs: faultfs.NewDisk().FS(), want: make(map[string]string)}
	o := options(s.fs, true)
	o.SegmentBytes = 4 << 10
	e := mustOpen(t, o)
	mustCommit(t, e, set(deletedKey, "must not come back"))
	for i := range 3 * damageBatches {
		key := fmt.Sprintf("own %d", i%damageBatches)
		if i%damageBatches == 0 && i > 0 {
			key = "own 1" // keeps the first record live, so that it is copied
		}
		s.want[key] = strings.Repeat(fmt.Sprint(i%10), 800+i)
		mustCommit(t, e, set(key, s.want[key]))
		if i == 1 {
			mustCommit(t, e, kvstore.Write{Key: []byte(deletedKey), Delete: true})
		}
	}
	for s := e.Stats(); s.Compactions == 0 || s.CompactionDebt > 0; s = e.Stats() {
		mustCommit(t, e) // wait for the merger
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestEveryByte flips each byte of a store in turn, and opens the store. At most one
// record may be lost, and the engine must count and log it. No key may return an older
// value, and no deleted key may return. After a crash, a damaged last batch looks like
// a torn write, so it may be missing.
func TestEveryByte(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	crashed, closed := newStores(t)
	_, unsealed := newStores(t)
	unsealed.torn = true
	if n := lss.Unseal(t, unsealed.fs, "data"); n < 2 {
		t.Fatalf("%d segments, want at least 2", n)
	}
	for name, s := range map[string]store{"crashed": crashed, "closed": closed, "unsealed": unsealed, "merged": mergedStore(t)} {
		t.Run(name, func(t *testing.T) {
			flips, lost := 0, 0
			for _, file := range names(t, s.fs) {
				original := read(t, s.fs, "data/"+file)
				for at := 0; at < len(original); at += stride(original, at) {
					b := append([]byte(nil), original...)
					b[at] ^= 0x55
					n, err := s.openDamaged(t, file, b)
					if err != nil {
						t.Fatalf("with byte %d of %s flipped: %v", at, file, err)
					}
					flips++
					lost += n
				}
			}
			t.Logf("%d bytes flipped, %d records lost", flips, lost)
			if lost == 0 {
				t.Error("no flip damaged a value")
			}
		})
	}
}

// stride returns the distance to the next byte to flip. It skips bytes inside of long
// runs of equal bytes, in values and unused space.
func stride(b []byte, at int) int {
	const same = 16
	if at+2*same < len(b) && bytes.Count(b[at:at+2*same], b[at:at+1]) == 2*same {
		return same
	}
	return 1
}

// openDamaged opens a copy of the store in which one file has the content b. It returns the
// number of lost keys.
func (s store) openDamaged(t *testing.T, file string, b []byte) (lost int, err error) {
	t.Helper()
	fs := faultfs.NewDisk().FS()
	if err := fs.MkdirAll("data", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range names(t, s.fs) {
		if name == file {
			write(t, fs, "data/"+name, b)
			continue
		}
		write(t, fs, "data/"+name, read(t, s.fs, "data/"+name))
	}
	report := check(t, fs)
	o := options(fs, false)
	o.SegmentBytes = 4 << 10
	var log bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	e, err := lss.Open(o)
	if err != nil {
		return 0, err
	}
	torn, err := s.compare(e, &lost)
	counted := e.Stats().Damaged
	if err = errors.Join(err, e.Close()); err != nil {
		return lost, err
	}
	switch {
	case lost+torn > 1:
		return lost, fmt.Errorf("%d records are lost", lost+torn)
	case lost > 0 && (counted == 0 || !strings.Contains(log.String(), "damaged")):
		return lost, fmt.Errorf("a record is lost, but the engine counts %d; its log: %s", counted, &log)
	case lost > 0 && !s.torn && len(report.lost()) != lost:
		return lost, fmt.Errorf("%d records are lost, but Check reports %q", lost, report.lost())
	}
	return lost + torn, nil
}

// compare compares the results of Get and Scan with s.want. It adds the damaged keys to
// lost, and returns 1 if the last batch is missing.
func (s store) compare(e storage.Engine, lost *int) (torn int, err error) {
	for key, value := range s.want {
		got, err := e.Get([]byte(key))
		switch {
		case errors.Is(err, kvstore.ErrDamaged):
			*lost++
		case s.torn && key == "last" && errors.Is(err, kvstore.ErrNotFound):
			torn++
		case err != nil:
			return torn, fmt.Errorf("%q: %w", key, err)
		case string(got) != value:
			return torn, fmt.Errorf("%q reads %q, want %q", key, got, value)
		}
	}
	if got, err := e.Get([]byte(deletedKey)); !errors.Is(err, kvstore.ErrNotFound) {
		return torn, fmt.Errorf("the deleted key reads %q, %w", got, err)
	}
	shown := 0
	_, err = e.Scan(nil, nil, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, func(k, v []byte) bool {
		if s.want[string(k)] == string(v) {
			shown++
		}
		return true
	})
	if n := len(s.want) - *lost - torn; err == nil && shown != n {
		err = fmt.Errorf("a scan returns %d correct pairs, want %d", shown, n)
	}
	return torn, err
}

// TestDamagedValue damages a value. Get must return an error for its key, scans must
// skip it, merging must not restore an older record, and a new write must repair it.
func TestDamagedValue(t *testing.T) {
	fs := faultfs.NewDisk().FS()
	o := options(fs, true)
	e := mustOpen(t, o)
	mustCommit(t, e, set("a", "old"), set("b", "b"))
	mustCommit(t, e, set("a", "the current value"))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	for _, name := range names(t, fs) {
		if b := read(t, fs, "data/"+name); strings.HasSuffix(name, ".seg") {
			write(t, fs, "data/"+name, []byte(strings.Replace(string(b), "the current value", "the curRent value", 1)))
		}
	}
	for start := range 3 {
		e = mustOpen(t, options(fs, false))
		if v, err := e.Get([]byte("a")); !errors.Is(err, kvstore.ErrDamaged) {
			t.Fatalf("start %d: the damaged key reads %q, %v; want ErrDamaged", start, v, err)
		}
		if v, err := e.Get([]byte("b")); err != nil || string(v) != "b" {
			t.Errorf("start %d: the other key reads %q, %v", start, v, err)
		}
		var shown []string
		if _, err := e.Scan(nil, nil, kvstore.Limit{Keys: 100, Bytes: 1 << 20}, func(k, _ []byte) bool {
			shown = append(shown, string(k))
			return true
		}); err != nil || len(shown) != 1 || shown[0] != "b" {
			t.Errorf("start %d: a scan returns %q, %v; want only b", start, shown, err)
		}
		if n := e.Stats().Damaged; start == 0 && n != 1 {
			t.Errorf("%d damaged records counted, want 1", n)
		}
		churn(t, e, 200) // has the segment merged
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	e = mustOpen(t, options(fs, false))
	mustCommit(t, e, set("a", "new"))
	if v, err := e.Get([]byte("a")); err != nil || string(v) != "new" {
		t.Errorf("after a new write the key reads %q, %v", v, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// churn writes ten keys n times in total, and deletes them. It does not wait for the merges that this causes.
func churn(t testing.TB, e storage.Engine, n int) {
	t.Helper()
	value := strings.Repeat("churn ", 200)
	for i := range n {
		mustCommit(t, e, set(fmt.Sprintf("churn %d", i%10), value))
	}
	for i := range 10 {
		mustCommit(t, e, kvstore.Write{Key: fmt.Appendf(nil, "churn %d", i), Delete: true})
	}
}

// TestOpenErrors opens an empty folder and a store without segments, and creates a store
// where there is one. All must fail.
func TestOpenErrors(t *testing.T) {
	fs := faultfs.NewDisk().FS()
	if e, err := lss.Open(options(fs, false)); err == nil {
		t.Errorf("opening an empty folder succeeded; close: %v", e.Close())
	}
	e := mustOpen(t, options(fs, true))
	mustCommit(t, e, set("a", "1"))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if e, err := lss.Open(options(fs, true)); err == nil {
		t.Errorf("creating a store over another succeeded; close: %v", e.Close())
	}
	for _, name := range names(t, fs) {
		if strings.HasSuffix(name, ".seg") {
			if err := fs.Remove("data/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := lss.Open(options(fs, false)); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("without its segments: %v, want ErrDamaged", err)
	}
}

// TestVirtualTime runs the engine with virtual time, as tests of whole nodes do. The engine
// must not block on anything outside of the bubble.
func TestVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options(faultfs.NewDisk().FS(), true)
		o.Background = nil
		e := mustOpen(t, o)
		churn(t, e, 200)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	})
}
