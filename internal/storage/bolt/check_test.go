package bolt_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// report collects what a check reports.
type report struct {
	faults      []storage.Fault
	pairs       map[string]string
	done, total int64
}

func (r *report) Fault(f storage.Fault)      { r.faults = append(r.faults, f) }
func (r *report) Note(_, _ string)           {}
func (r *report) Progress(done, total int64) { r.done, r.total = done, total }
func (r *report) Pair(key, value []byte)     { r.pairs[string(key)] = string(value) }

func check(dir string) (*report, error) { return checkOn(vfs.OS(), dir) }

func checkOn(fs vfs.FS, dir string) (*report, error) {
	r := &report{pairs: make(map[string]string)}
	return r, bolt.Check(dir, storage.CheckOptions{FS: vfs.ReadOnly(fs)}, r)
}

// newStore creates and closes a store with several levels. Its values have different
// sizes, and some were replaced or deleted. It returns the remaining pairs.
func newStore(t testing.TB) (dir string, pairs map[string]string) {
	t.Helper()
	dir, pairs = filepath.Join(t.TempDir(), "bolt"), make(map[string]string)
	e := mustOpen(t, options(dir, true))
	for round := range 2 {
		var batch []kvstore.Write
		for i := range 30 {
			key := fmt.Sprintf("key %d", i)
			if i%7 == 6 && round == 1 {
				batch = append(batch, kvstore.Write{Key: []byte(key), Delete: true})
				delete(pairs, key)
				continue
			}
			value := strings.Repeat(fmt.Sprintf("%d/%d,", round, i), 1+i*i/12)
			batch = append(batch, kvstore.Write{Key: []byte(key), Value: []byte(value)})
			pairs[key] = value
		}
		batch = append(batch, kvstore.Write{Key: []byte("large"), Value: bytes.Repeat([]byte("l"), 10_000)}, kvstore.Write{Key: []byte{}})
		if err := commit(e, batch...); err != nil {
			t.Fatal(err)
		}
	}
	pairs["large"], pairs[""] = strings.Repeat("l", 10_000), ""
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, pairs
}

// flipBytes calls f with each used byte of the file changed in turn. In a long run of
// equal bytes it changes only some of them; many says how many bytes one call stands
// for. Bytes of page headers are changed in several ways, to get numbers that are too
// large and too small.
func flipBytes(t *testing.T, path string, f func(at, many int)) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	write := func(at int, is byte) {
		if _, err := file.WriteAt([]byte{is}, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
	used := len(bytes.TrimRight(b, "\x00"))
	for at, many := 0, 1; at < used; at += many {
		const run = 64
		if many = 1; at > 0 && at+2*run < used && bytes.Count(b[at-1:at+2*run], b[at:at+1]) == 2*run+1 {
			many = run
		}
		changed := []byte{b[at] - 1}
		if at%os.Getpagesize() < 32 && b[at] > 1 {
			changed = append(changed, 0, b[at]^0x55)
		}
		for _, is := range changed {
			write(at, is)
			f(at, many)
		}
		write(at, b[at])
	}
}

// TestCheckFindsEveryByte changes each byte of a store in turn. Check must report it,
// unless the byte is unused and all pairs are intact.
func TestCheckFindsEveryByte(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	dir, pairs := newStore(t)
	original, err := check(dir)
	if err != nil || len(original.faults) > 0 || !maps.Equal(original.pairs, pairs) || original.done != original.total {
		t.Fatalf("an intact store: %v, %+v", err, original.faults)
	}
	stored := 0
	for k, v := range pairs {
		stored += len(k) + len(v)
	}
	flipped, found, silent := 0, 0, 0
	flipBytes(t, filepath.Join(dir, "data.bolt"), func(at, many int) {
		flipped++
		switch r, err := check(dir); {
		case err != nil || len(r.faults) > 0:
			found += many
		case maps.Equal(r.pairs, pairs):
			silent += many
		default:
			t.Errorf("byte %d was flipped, which changed the data, but Check reports nothing", at)
		}
	})
	t.Logf("%d flips: %d bytes were found, and %d are unused; the pairs have %d bytes", flipped, found, silent, stored)
	if found < stored {
		t.Errorf("Check found %d flipped bytes, but the pairs have %d", found, stored)
	}
}

// TestCheckInline checks a store that is so small that its pairs are in the page of the
// buckets.
func TestCheckInline(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bolt")
	e := mustOpen(t, options(dir, true))
	if err := errors.Join(commit(e, kvstore.Write{Key: []byte("key"), Value: []byte("value")}), e.Close()); err != nil {
		t.Fatal(err)
	}
	r, err := check(dir)
	if want := map[string]string{"key": "value"}; err != nil || len(r.faults) > 0 || !maps.Equal(r.pairs, want) {
		t.Errorf("%v, %+v, %q", err, r.faults, r.pairs)
	}
	overwrite(t, dir, "value", "worth")
	r, err = check(dir)
	if err != nil || len(r.faults) != 1 || string(r.faults[0].Key) != "key" || len(r.pairs) != 0 {
		t.Errorf("with a changed value: %v, %+v, %q; want a damaged key", err, r.faults, r.pairs)
	}
}

// overwrite replaces a text everywhere in a store's file.
func overwrite(t *testing.T, dir, text, by string) {
	t.Helper()
	path := filepath.Join(dir, "data.bolt")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(b, []byte(text)) || len(text) != len(by) {
		t.Fatalf("%q cannot be replaced by %q", text, by)
	}
	if err := os.WriteFile(path, bytes.ReplaceAll(b, []byte(text), []byte(by)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestFormats opens and checks stores of other formats, and one without a known bucket.
// The error must say what the store has, and the file must not change.
func TestFormats(t *testing.T) {
	for _, test := range []struct {
		bucket, says string
		want         error
	}{
		{"data", "format 1, without checksums, and this program supports 2 only; move the data", storage.ErrForeign},
		{"data3", "format 3, and this program supports 2; use the newer program", storage.ErrForeign},
		{"papers", `it has no bucket "data2"`, storage.ErrDamaged},
	} {
		dir := filepath.Join(t.TempDir(), "bolt")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "data.bolt")
		db, err := bbolt.Open(path, 0o600, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucket([]byte(test.bucket))
			return errors.Join(err, b.Put([]byte("kkey"), []byte("value")))
		}), db.Close()); err != nil {
			t.Fatal(err)
		}
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if e, err := bolt.Open(options(dir, false)); !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: %v, %v", test.bucket, e, err)
		}
		r, err := check(dir)
		if errors.Is(test.want, storage.ErrDamaged) {
			if len(r.faults) != 1 || !strings.Contains(r.faults[0].What, test.says) {
				t.Errorf("%s: Check reports %+v, %v", test.bucket, r.faults, err)
			}
		} else if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: Check: %+v, %v", test.bucket, r.faults, err)
		}
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
			t.Errorf("%s: the file has changed, %v", test.bucket, err)
		}
	}
}

// FuzzCheck overwrites a part of a store. Check must end, and must not report pairs
// that were never stored.
func FuzzCheck(f *testing.F) {
	if corpus, err := os.ReadDir(filepath.Join("testdata", "fuzz", "FuzzCheck")); err != nil || len(corpus) == 0 {
		f.Fatalf("no committed corpus: %v", err)
	}
	dir, pairs := newStore(f)
	original, err := os.ReadFile(filepath.Join(dir, "data.bolt"))
	if err != nil {
		f.Fatal(err)
	}
	original = bytes.TrimRight(original, "\x00")
	original = append(original, make([]byte, os.Getpagesize()-len(original)%os.Getpagesize())...)
	f.Fuzz(func(t *testing.T, at uint32, patch []byte) {
		b := bytes.Clone(original)
		copy(b[int(at)%len(b):], patch)
		fs := faultfs.NewDisk().FS()
		file, err := fs.Create("data.bolt", "")
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.Write(b)
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		r, err := checkOn(fs, "")
		if err != nil && !errors.Is(err, storage.ErrForeign) {
			t.Errorf("Check: %v", err)
		}
		older := slices.ContainsFunc(r.faults, func(f storage.Fault) bool { return strings.Contains(f.What, "the next start uses the other") })
		for key, value := range r.pairs {
			if pairs[key] != value && !older {
				t.Errorf("Check reports %q with the value %.40q, which was never stored", key, value)
			}
		}
		if len(r.pairs) < len(pairs) && len(r.faults) == 0 && err == nil {
			t.Errorf("Check reports %d of %d pairs, but no fault", len(r.pairs), len(pairs))
		}
	})
}
