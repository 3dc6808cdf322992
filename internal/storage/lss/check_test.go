package lss_test

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// report collects what a check reports.
type report struct {
	faults      []storage.Fault
	notes       []string
	pairs       map[string]string
	done, total int64
}

func (r *report) Fault(f storage.Fault)      { r.faults = append(r.faults, f) }
func (r *report) Note(file, what string)     { r.notes = append(r.notes, file+": "+what) }
func (r *report) Progress(done, total int64) { r.done, r.total = done, total }

func (r *report) Pair(key, value []byte) {
	if _, ok := r.pairs[string(key)]; ok {
		panic(fmt.Sprintf("%q is shown twice", key))
	}
	r.pairs[string(key)] = string(value)
}

// lost returns the keys whose values are lost.
func (r *report) lost() (keys []string) {
	for _, f := range r.faults {
		if f.Cost == storage.CostRecord {
			keys = append(keys, string(f.Key))
		}
	}
	return keys
}

// differs reports whether r has other findings than the report of the undamaged store.
func (r *report) differs(than *report) bool {
	return len(r.faults) != len(than.faults) || !slices.Equal(r.notes, than.notes)
}

func check(t testing.TB, fs vfs.FS) *report {
	t.Helper()
	r := &report{pairs: make(map[string]string)}
	if err := lss.Check(vfs.ReadOnly(fs), "data", r); err != nil {
		t.Fatal(err)
	}
	return r
}

// allPairs opens a store and returns all its pairs.
func allPairs(t testing.TB, fs vfs.FS) map[string]string {
	t.Helper()
	e := mustOpen(t, options(fs, false))
	pairs := make(map[string]string)
	for from := []byte{}; from != nil; {
		next, err := e.Scan(from, nil, kvstore.Limit{Keys: 1 << 20, Bytes: 1 << 30}, func(k, v []byte) bool {
			pairs[string(k)] = string(v)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		from = next
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return pairs
}

// files returns the contents of all files of a store.
func files(t testing.TB, fs vfs.FS) map[string]string {
	t.Helper()
	all := make(map[string]string)
	for _, name := range names(t, fs) {
		all[name] = string(read(t, fs, "data/"+name))
	}
	return all
}

// copyStore returns a new disk with a copy of a store.
func copyStore(t testing.TB, from vfs.FS) vfs.FS {
	t.Helper()
	fs := faultfs.NewDisk().FS()
	if err := fs.MkdirAll("data", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, b := range files(t, from) {
		write(t, fs, "data/"+name, []byte(b))
	}
	return fs
}

// reusedStore returns a closed store whose segments were merged and whose files were reused.
func reusedStore(t testing.TB) vfs.FS {
	t.Helper()
	fs := faultfs.NewDisk().FS()
	o := options(fs, true)
	for start := range 3 {
		o.Create = start == 0
		e := mustOpen(t, o)
		for i := range 150 + 70*start {
			value := strings.Repeat(fmt.Sprintf("%d %d ", start, i), 40+i%60)
			mustCommit(t, e, set(fmt.Sprintf("key %d", i%20), value), set(fmt.Sprintf("and %d", i%7), "small"))
		}
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
	return fs
}

// TestCheckReturnsPairs checks intact stores. Check must report no faults, return the
// same pairs as the store, and change nothing.
func TestCheckReturnsPairs(t *testing.T) {
	crashed, closed := newStores(t)
	_, unsealed := newStores(t)
	lss.Unseal(t, unsealed.fs, "data")
	for name, fs := range map[string]vfs.FS{"crashed": crashed.fs, "closed": closed.fs, "unsealed": unsealed.fs, "reused": reusedStore(t)} {
		t.Run(name, func(t *testing.T) {
			before := files(t, fs)
			r := check(t, fs)
			if !maps.Equal(files(t, fs), before) {
				t.Error("Check has changed the store")
			}
			if len(r.faults) != 0 || len(r.notes) != 0 {
				t.Errorf("the store is intact, but Check reports %+v, %q", r.faults, r.notes)
			}
			if r.done != r.total || r.total == 0 {
				t.Errorf("%d of %d bytes were checked", r.done, r.total)
			}
			if want := allPairs(t, copyStore(t, fs)); !maps.Equal(r.pairs, want) || len(want) == 0 {
				t.Errorf("Check reports %d pairs, which differ from the %d of the store", len(r.pairs), len(want))
			}
		})
	}
}

// TestCheckFindsEveryByte flips each byte in use of some stores in turn. Check must
// report each one, except in the last batch before a crash, which then looks like a torn
// write.
func TestCheckFindsEveryByte(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	crashed, closed := newStores(t)
	for name, fs := range map[string]vfs.FS{"crashed": crashed.fs, "closed": closed.fs} {
		t.Run(name, func(t *testing.T) {
			original := check(t, fs)
			flips := flipBytes(t, fs, 1, func(file string, at int) {
				r := check(t, fs)
				_, hasLast := r.pairs["last"]
				switch {
				case !r.differs(original) && (hasLast || name == "closed"):
					t.Errorf("byte %d of %s was flipped, but Check reports nothing", at, file)
				case len(r.lost()) > 1:
					t.Errorf("byte %d of %s was flipped: the keys %q are lost, want one at most", at, file, r.lost())
				case len(r.pairs)+len(r.lost()) < len(original.pairs) && name == "closed":
					t.Errorf("byte %d of %s was flipped: %d pairs and %d lost keys, want %d together", at, file, len(r.pairs), len(r.lost()), len(original.pairs))
				}
			})
			t.Logf("%d bytes flipped", flips)
		})
	}
}

// TestCheckFindsBytesOfReusedFiles does the same to some bytes of a store whose files
// were reused.
func TestCheckFindsBytesOfReusedFiles(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	fs := reusedStore(t)
	original := check(t, fs)
	flips := flipBytes(t, fs, 31, func(file string, at int) {
		if !check(t, fs).differs(original) {
			t.Errorf("byte %d of %s was flipped, but Check reports nothing", at, file)
		}
	})
	t.Logf("%d bytes flipped", flips)
}

// flipBytes calls f with each byte in use of a store flipped in turn, or with only some
// bytes if step is more than 1.
func flipBytes(t *testing.T, fs vfs.FS, step int, f func(file string, at int)) (flips int) {
	t.Helper()
	for _, file := range names(t, fs) {
		original := read(t, fs, "data/"+file)
		end := len(original)
		switch path.Ext(file) {
		case ".free":
			continue
		case ".seg":
			end = lss.End(t, fs, "data", file)
		}
		for at := 0; at < end; at += max(step, stride(original, at)) {
			b := append([]byte(nil), original...)
			b[at] ^= 0x55
			write(t, fs, "data/"+file, b)
			f(file, at)
			flips++
		}
		write(t, fs, "data/"+file, original)
	}
	return flips
}
