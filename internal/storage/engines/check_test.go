//go:build long || race

package engines_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// checkResult collects what a check reports.
type checkResult struct {
	pairs  map[string]string
	faults []storage.Fault
	notes  []string
}

func (l *checkResult) Fault(f storage.Fault)         { l.faults = append(l.faults, f) }
func (l *checkResult) Note(file, what string)        { l.notes = append(l.notes, file+": "+what) }
func (l *checkResult) Progress(int64, int64)         {}
func (l *checkResult) Pair(key, value []byte)        { l.pairs[string(key)] = string(value) }
func (l *checkResult) damaged() bool                 { return len(l.faults) > 0 || len(l.notes) > 0 }
func (l *checkResult) samePairs(o *checkResult) bool { return maps.Equal(l.pairs, o.pairs) }
func runCheck(dir string) (l *checkResult, err error) {
	l = &checkResult{pairs: make(map[string]string)}
	_, err = storage.Check(storage.Options{Dir: dir}, l, engines.Drivers()...)
	return l, err
}

// contents returns the modification time, mode and content of each file in a directory.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = fmt.Sprint(info.ModTime().UnixNano(), info.Mode(), string(b))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// newStore creates a data directory in which some pairs were replaced or deleted, and
// returns the remaining pairs.
func newStore(t *testing.T, engine, dir string) map[string]string {
	t.Helper()
	pairs := make(map[string]string)
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2 { // starts of the engine
		e, _, err := engines.Open(storage.Options{Engine: engine, Dir: dir, Node: "n1"})
		if err != nil {
			t.Fatal(err)
		}
		for range 150 {
			key := fmt.Sprintf("key %d", rng.IntN(60))
			value := make([]byte, rng.IntN(4000))
			for i := range value {
				value[i] = byte(rng.Uint32())
			}
			pairs[key] = string(value)
			put(t, e, key, string(value))
		}
		done := make(chan error, 1)
		e.Commit([]kvstore.Write{{Key: []byte("key 7"), Delete: true}}, kvstore.Sync, func(err error) { done <- err })
		delete(pairs, "key 7")
		if err := errors.Join(<-done, e.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return pairs
}

func durableEngines() (names []string) {
	for _, d := range engines.Drivers() {
		if d.Durable {
			names = append(names, d.Name)
		}
	}
	return names
}

// TestCheck checks an intact store of each engine. Check must report all pairs and no
// faults, and must not change any file, not even its modification time.
func TestCheck(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, engine := range durableEngines() {
		t.Run(engine, func(t *testing.T) {
			dir := t.TempDir()
			want := &checkResult{pairs: newStore(t, engine, dir)}
			before := contents(t, dir)
			got, err := runCheck(dir)
			if err != nil {
				t.Fatal(err)
			}
			if got.damaged() {
				t.Errorf("the store is intact, but Check reports %+v, %q", got.faults, got.notes)
			}
			if !got.samePairs(want) {
				t.Errorf("Check reports %d pairs, which differ from the %d that are stored", len(got.pairs), len(want.pairs))
			}
			if !maps.Equal(contents(t, dir), before) {
				t.Error("Check has changed the directory")
			}
		})
	}
}

// mayMiss reports whether Check may miss a changed byte in a file, because some of its
// bytes are unused.
func mayMiss(engine, file string) bool {
	switch engine {
	case "pebble":
		return strings.HasPrefix(file, "OPTIONS-")
	case "badger": // values that are no longer current are not checked
		return file == "DISCARD" || file == "KEYREGISTRY" || strings.HasSuffix(file, ".vlog")
	}
	return engine == "bolt" // its file has free pages
}

// TestCheckFindsFlippedBytes flips bytes in all files of the engines that use
// libraries. Check must report each flip, unless all pairs are intact. It must not
// change a damaged store.
func TestCheckFindsFlippedBytes(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, engine := range []string{"pebble", "bolt", "badger"} {
		t.Run(engine, func(t *testing.T) {
			f := byteFlipper{engine: engine, dir: t.TempDir()}
			newStore(t, engine, f.dir)
			var err error
			if f.original, err = runCheck(f.dir); err != nil {
				t.Fatal(err)
			}
			for file := range contents(t, filepath.Join(f.dir, engine)) {
				f.flip(t, file)
			}
			t.Logf("%d flips found, %d had no effect", f.found, f.silent)
			if f.found == 0 {
				t.Error("no flip was found")
			}
		})
	}
}

type byteFlipper struct {
	engine, dir   string
	original      *checkResult
	found, silent int
}

// flip flips some bytes of a file, one at a time.
func (f *byteFlipper) flip(t *testing.T, file string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Base(file)
	used := len(bytes.TrimRight(b, "\x00"))
	const flips = 10
	for i := range min(flips, used) {
		at := (used - 1) * i / min(flips, used)
		b[at] ^= 0x21
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		before := contents(t, f.dir)
		got, err := runCheck(f.dir)
		if !maps.Equal(contents(t, f.dir), before) {
			t.Fatalf("byte %d of %s was flipped: Check has changed the directory", at, name)
		}
		switch {
		case err != nil || got.damaged():
			f.found++
		case !mayMiss(f.engine, name):
			t.Errorf("byte %d of %s was flipped, but Check reports nothing", at, name)
		case got.samePairs(f.original):
			f.silent++
		default:
			t.Errorf("byte %d of %s was flipped, which changed the data, but Check reports nothing", at, name)
		}
		b[at] ^= 0x21
	}
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
