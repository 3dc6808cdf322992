//go:build long || race

package engines_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
)

// forEachDurable runs a test for every durable engine.
func forEachDurable(t *testing.T, test func(t *testing.T, d storage.Driver)) {
	for _, driver := range engines.Drivers() {
		if driver.Durable {
			t.Run(driver.Name, func(t *testing.T) { test(t, driver) })
		}
	}
}

// newDirectory creates and closes a data directory with one pair.
func newDirectory(t *testing.T, engine string) storage.Options {
	t.Helper()
	o := storage.Options{Engine: engine, Dir: t.TempDir(), Node: "n1"}
	e, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	put(t, e, "key", "value")
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return o
}

// checkPair opens a directory that newDirectory has created, and checks the pair.
func checkPair(t *testing.T, o storage.Options) {
	t.Helper()
	e, _, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := e.Get([]byte("key")); err != nil || string(v) != "value" {
		t.Errorf("the key reads %q, %v", v, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// fileHashes returns the hashes of all files in a directory except the lock.
func fileHashes(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	found := make(map[string][sha256.Size]byte)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" && filepath.Dir(path) == dir {
			return err
		}
		b, err := os.ReadFile(path)
		found[path] = sha256.Sum256(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// checkRefused checks that Open fails with the error want and with all the texts, and
// that no file changes.
func checkRefused(t *testing.T, o storage.Options, want error, says ...string) {
	t.Helper()
	before := fileHashes(t, o.Dir)
	e, _, err := engines.Open(o)
	if err == nil {
		t.Fatalf("Open succeeded; close: %v", e.Close())
	}
	if !errors.Is(err, want) {
		t.Errorf("%v, want %v", err, want)
	}
	for _, text := range append(says, o.Dir) {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("error %v does not contain %q", err, text)
		}
	}
	if after := fileHashes(t, o.Dir); !maps.Equal(before, after) {
		t.Errorf("Open failed with %v, but has changed the files", err)
	}
}

// TestRefused opens directories with the wrong engine, the wrong node and a newer
// format.
func TestRefused(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		o := newDirectory(t, d.Name)
		forEachDurable(t, func(t *testing.T, other storage.Driver) {
			if other.Name == d.Name {
				return
			}
			wrong := o
			wrong.Engine = other.Name
			checkRefused(t, wrong, storage.ErrForeign,
				fmt.Sprintf("written by the engine %q, and %q is configured; configure that engine, or another directory", d.Name, other.Name))
		})
		wrong := o
		wrong.Node = "n2"
		checkRefused(t, wrong, storage.ErrForeign, `belongs to the node "n1", and this is "n2"; start the node under that ID, or give it another directory`)
		path := filepath.Join(o.Dir, "identity.json")
		identity, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		newer := regexp.MustCompile(`"format": \d`).ReplaceAllString(string(identity), `"format": 6`)
		if err := os.WriteFile(path, []byte(newer), 0o600); err != nil {
			t.Fatal(err)
		}
		checkRefused(t, o, storage.ErrForeign, "format 6, and this program supports up to 5; use the newer program")
		if err := os.WriteFile(path, identity, 0o600); err != nil {
			t.Fatal(err)
		}
		checkPair(t, o)
	})
}

// TestMissingFolder removes the engine's folder, and its content. Open must fail, and
// must not create a new store.
func TestMissingFolder(t *testing.T) {
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		o := newDirectory(t, d.Name)
		folder := filepath.Join(o.Dir, d.Name)
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
		checkRefused(t, o, storage.ErrDamaged, fmt.Sprintf("the engine's folder %q is missing; put it back", d.Name))
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if e, _, err := engines.Open(o); err == nil {
				t.Fatalf("Open succeeded with an empty folder; close: %v", e.Close())
			}
		}
	})
}

// If these variables are set, TestInUse is the second process.
const (
	inUseDir    = "DYNAMO_ENGINES_TEST_DIR"
	inUseEngine = "DYNAMO_ENGINES_TEST_ENGINE"
)

// TestInUse opens a directory that is already open, from this process and from another
// one.
func TestInUse(t *testing.T) {
	if dir := os.Getenv(inUseDir); dir != "" {
		_, _, err := engines.Open(storage.Options{Engine: os.Getenv(inUseEngine), Dir: dir, Node: "n1"})
		fmt.Printf("in use: %v: %v\n", errors.Is(err, storage.ErrInUse), err)
		return
	}
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		o := newDirectory(t, d.Name)
		e, _, err := engines.Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if second, _, err := engines.Open(o); !errors.Is(err, storage.ErrInUse) {
			t.Errorf("opened again: %v, %v, want ErrInUse", second, err)
		}
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestInUse$")
		cmd.Env = append(os.Environ(), inUseDir+"="+o.Dir, inUseEngine+"="+d.Name)
		out, err := cmd.Output()
		if err != nil {
			t.Errorf("the second process: %v", err)
		}
		if !strings.Contains(string(out), "in use: true") || !strings.Contains(string(out), "stop that, or give this one another directory") {
			t.Errorf("the second process prints %q", out)
		}
		put(t, e, "after", "that")
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		checkPair(t, o)
	})
}

// TestFullDisk fills the disk at each operation of a first start. The start must return
// an error that says what to do, and the next start with free space must create the
// directory again. lss has a test of its own, because with its default options each
// start would write whole segments.
func TestFullDisk(t *testing.T) {
	for at := 1; ; at++ {
		disk := faultfs.NewDisk()
		var fault faultCounter
		o := storage.Options{Engine: "pebble", Dir: "data", Node: "n1", FS: fault.failFrom(disk.FS(), at, syscall.ENOSPC)}
		e, _, err := engines.Open(o)
		if !fault.reached(at) {
			if err != nil {
				t.Fatalf("no operation failed, but the start did: %v", err)
			}
			_ = e.Close() // may fail because of the full disk
			t.Logf("the disk was full from each of %d operations on", at-1)
			return
		}
		switch {
		case err == nil: // the failure was in the background, after the start
			if err = e.Close(); err == nil {
				t.Errorf("operation %d: the disk is full, but no error was returned", at)
			}
		case !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "the disk is full: free some disk space"):
			t.Errorf("operation %d: %v, want an error that says to free space", at, err)
		}
		o.FS = disk.FS()
		e, _, err = engines.Open(o)
		if err != nil {
			t.Fatalf("operation %d: start with free space: %v", at, err)
		}
		put(t, e, "key", "value")
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadOnlyDisk opens a store on a read-only disk.
func TestReadOnlyDisk(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	for _, engine := range []string{"pebble", "lss"} {
		t.Run(engine, func(t *testing.T) {
			disk := faultfs.NewDisk()
			o := storage.Options{Engine: engine, Dir: "data", Node: "n1", FS: disk.FS()}
			e, _, err := engines.Open(o)
			if err != nil {
				t.Fatal(err)
			}
			put(t, e, "key", "value")
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			var fault faultCounter
			o.FS = fault.failFrom(disk.FS(), 1, syscall.EROFS)
			if e, _, err := engines.Open(o); !errors.Is(err, syscall.EROFS) || !strings.Contains(err.Error(), "read-only: mount it for writing") {
				t.Errorf("%v, %v, want an error that says to mount the disk for writing", e, err)
			}
			o.FS = disk.FS()
			checkPair(t, o)
		})
	}
}

// TestUnsupportedFileSystem checks the error of engines that cannot use a disk in
// memory.
func TestUnsupportedFileSystem(t *testing.T) {
	for _, engine := range []string{"bolt", "badger"} {
		o := storage.Options{Engine: engine, Dir: "data", Node: "n1", FS: faultfs.NewDisk().FS()}
		if e, _, err := engines.Open(o); err == nil || !strings.Contains(err.Error(), "only the operating system's file system is supported") {
			t.Errorf("%s: %v, %v, want an error that names the supported file system", engine, e, err)
		}
	}
}
