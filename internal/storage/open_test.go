package storage_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// durable returns a driver whose engine has one file in its folder. This is all that
// Open must know of a durable engine.
func durable(name string) storage.Driver {
	return storage.Driver{
		Name:    name,
		Durable: true,
		Open: func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			path := o.FS.PathJoin(dir, "store")
			if !create {
				_, err := o.FS.Stat(path)
				return memory.New(), err
			}
			if _, err := o.FS.Stat(path); err == nil {
				return nil, errors.New("the store exists")
			}
			if err := o.FS.MkdirAll(dir, 0o700); err != nil {
				return nil, err
			}
			f, err := o.FS.Create(path, "")
			if err != nil {
				return nil, err
			}
			if err := errors.Join(f.Sync(), f.Close(), syncDir(o.FS, dir)); err != nil {
				return nil, err
			}
			return memory.New(), nil
		},
	}
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// drivers returns the drivers of two durable engines and of one that is not.
func drivers() []storage.Driver {
	return []storage.Driver{durable("red"), durable("blue"), memory.Driver()}
}

func open(o storage.Options) (storage.Engine, storage.Identity, error) {
	return storage.Open(o, drivers()...)
}

// start opens and closes a data directory without error.
func start(t *testing.T, o storage.Options) storage.Identity {
	t.Helper()
	e, identity, err := open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	return identity
}

func TestOpen(t *testing.T) {
	o := storage.Options{Engine: "red", Node: "n1", Dir: filepath.Join(t.TempDir(), "deep", "down")}
	first := start(t, o)
	if want := (storage.Identity{Format: 1, Engine: "red", Node: "n1", Instance: first.Instance}); first != want {
		t.Errorf("the identity is %+v, want %+v", first, want)
	}
	if again := start(t, o); again != first {
		t.Errorf("the identity is %+v at the next start, want %+v as before", again, first)
	}
	o.Dir = t.TempDir()
	if other := start(t, o); other.Instance == first.Instance {
		t.Error("two directories have the same instance")
	}
}

func TestOpenMemory(t *testing.T) {
	o := storage.Options{Engine: "memory", Node: "n1", Dir: filepath.Join(t.TempDir(), "unused")}
	if a, b := start(t, o), start(t, o); a.Instance == b.Instance {
		t.Error("an engine that starts empty has the instance of the last start")
	}
	if _, err := os.Stat(o.Dir); !os.IsNotExist(err) {
		t.Errorf("an engine that needs no directory has created one: %v", err)
	}
}

// TestOptions checks that all invalid options are reported at once.
func TestOptions(t *testing.T) {
	_, _, err := open(storage.Options{Engine: "green", Node: "n~1", CacheBytes: -1})
	for _, want := range []string{`"green" is unknown; the engines are red, blue, memory`, `node ID "n~1"`, "cache size is -1 bytes"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v does not contain %q", err, want)
		}
	}
	_, _, err = open(storage.Options{Engine: "red", Node: "n1"})
	if err == nil || !strings.Contains(err.Error(), "needs a data directory") {
		t.Errorf("without a directory: %v", err)
	}
}

// TestRefused opens directories that do not belong to the node. Nothing in them may
// change.
func TestRefused(t *testing.T) {
	const newer = `{"format": 6}`
	const red = `{"format": 1, "engine": "red", "node": "n1", "instance": "000000000000002a"}`
	for _, test := range []struct {
		name  string
		files map[string]string
		want  error
		says  string
	}{
		{"another engine", map[string]string{"identity.json": strings.Replace(red, "red", "blue", 1), "blue/store": ""}, storage.ErrForeign, `engine "blue", and "red" is configured`},
		{"an unknown engine", map[string]string{"identity.json": strings.Replace(red, "red", "green", 1), "green/x": ""}, storage.ErrForeign, `engine "green"`},
		{"another node", map[string]string{"identity.json": strings.Replace(red, "n1", "n2", 1), "red/store": ""}, storage.ErrForeign, `node "n2", and this is "n1"`},
		{"a newer format", map[string]string{"identity.json": newer, "red/store": ""}, storage.ErrForeign, "format 6"},
		{"other files", map[string]string{"thesis.txt": "all of it"}, storage.ErrForeign, `"thesis.txt"`},
		{"a store without an identity", map[string]string{"red/store": ""}, storage.ErrDamaged, "no identity.json"},
		{"an identity without a store", map[string]string{"identity.json": red}, storage.ErrDamaged, `"red" is missing`},
		{"a damaged identity", map[string]string{"identity.json": red[:40], "red/store": ""}, storage.ErrDamaged, "identity"},
		{"an empty identity", map[string]string{"identity.json": "", "red/store": ""}, storage.ErrDamaged, "identity"},
		{"an incomplete store", map[string]string{"identity.json": red, "red/other": ""}, nil, "store"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			writeFiles(t, dir, test.files)
			e, _, err := open(storage.Options{Engine: "red", Node: "n1", Dir: dir})
			if err == nil {
				t.Fatalf("Open succeeded; close: %v", e.Close())
			}
			if test.want != nil && !errors.Is(err, test.want) {
				t.Errorf("%v, want %v", err, test.want)
			}
			if !strings.Contains(err.Error(), test.says) || !strings.Contains(err.Error(), dir) {
				t.Errorf("error %v does not contain %q and the directory", err, test.says)
			}
			checkFiles(t, dir, test.files)
		})
	}
}

// writeFiles writes files in dir. The keys are paths below dir.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkFiles checks that dir has exactly these files, and maybe a lock file.
func checkFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	found := 0
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == "LOCK" {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		b, err := os.ReadFile(path)
		if want, ok := files[filepath.ToSlash(name)]; err != nil || !ok || string(b) != want {
			t.Errorf("%s has changed: %q, %v", name, b, err)
		}
		found++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if found != len(files) {
		t.Errorf("found %d files, want %d", found, len(files))
	}
}

// TestForeignDirectoryUnchanged checks that Open does not even create a lock file in a
// foreign directory.
func TestForeignDirectoryUnchanged(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"thesis.txt": "all of it"})
	if _, _, err := open(storage.Options{Engine: "red", Node: "n1", Dir: dir}); !errors.Is(err, storage.ErrForeign) {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "LOCK")); !os.IsNotExist(err) {
		t.Errorf("Open has created a lock file: %v", err)
	}
}

func TestNotADirectory(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"file": "text"})
	for _, path := range []string{"file", "file/below"} {
		_, _, err := open(storage.Options{Engine: "red", Node: "n1", Dir: filepath.Join(dir, path)})
		if err == nil || !strings.Contains(err.Error(), "not a directory") {
			t.Errorf("%s: %v, want an error with \"not a directory\"", path, err)
		}
	}
	checkFiles(t, dir, map[string]string{"file": "text"})
}

// TestRootOfFileSystem checks that the data directory may be the root of a file system,
// where the system keeps entries of its own.
func TestRootOfFileSystem(t *testing.T) {
	dir := t.TempDir()
	entries := map[string]string{
		"lost+found/1": "a", ".snapshot/daily": "b", ".zfs/shares": "c", ".DS_Store": "d", "System Volume Information/log": "e", "$Recycle.Bin/1": "f",
	}
	writeFiles(t, dir, entries)
	start(t, storage.Options{Engine: "red", Node: "n1", Dir: dir})
	for name, want := range entries {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s has %q after the start: %v", name, got, err)
		}
	}
}

// TestUnfinishedStart starts with another engine and node ID after a first start that
// did not finish.
func TestUnfinishedStart(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"identity.json.tmp": `{"format": 1, "engine": "red", "node": "n1", "instance": "000000000000002a"}`,
		"red/store":         "",
	})
	if i := start(t, storage.Options{Engine: "blue", Node: "n2", Dir: dir}); i.Engine != "blue" || i.Node != "n2" {
		t.Errorf("the identity is %+v", i)
	}
	if _, err := os.Stat(filepath.Join(dir, "red")); !os.IsNotExist(err) {
		t.Errorf("the folder of the unfinished start still exists: %v", err)
	}
}

func TestInUse(t *testing.T) {
	dir := t.TempDir()
	o := storage.Options{Engine: "red", Node: "n1", Dir: filepath.Join(dir, "data")}
	e, _, err := open(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(o.Dir, filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"data", "data/../data/.", "link"} {
		o.Dir = dir + string(filepath.Separator) + filepath.FromSlash(path)
		if e, _, err := open(o); !errors.Is(err, storage.ErrInUse) {
			t.Errorf("opened again as %s: %v, %v, want ErrInUse", path, e, err)
		}
	}
	if err := errors.Join(e.Close(), e.Close()); err != nil {
		t.Fatal(err)
	}
	start(t, o)
}

// TestReadOnly opens directories on a file system that refuses all changes.
func TestReadOnly(t *testing.T) {
	for _, refusal := range []error{syscall.EROFS, syscall.EACCES} {
		disk := faultfs.NewDisk()
		o := storage.Options{Engine: "red", Node: "n1", Dir: "data", FS: disk.FS()}
		start(t, o)
		o.FS = faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Mutates(op) || strings.HasSuffix(op.Path, "LOCK") {
				return &os.PathError{Op: "open", Path: op.Path, Err: refusal}
			}
			return nil
		})
		_, _, err := open(o)
		if !errors.Is(err, refusal) || !strings.Contains(err.Error(), "cannot be written to") {
			t.Errorf("%v: %v, want an error with \"cannot be written to\"", refusal, err)
		}
		o.Dir = "fresh"
		if _, _, err := open(o); !errors.Is(err, refusal) {
			t.Errorf("%v, with a new directory: %v", refusal, err)
		}
	}
}

// TestStartFailures makes each file operation of a first start fail, and then cuts the
// power. The next start must create the directory again or continue with it.
func TestStartFailures(t *testing.T) {
	for at := int64(1); ; at++ {
		disk := faultfs.NewDisk()
		var count atomic.Int64
		o := storage.Options{Engine: "red", Node: "n1", Dir: "var/lib/data"}
		o.FS = faultfs.SplitWrites(faultfs.Watch(disk.FS(), func(op faultfs.Op) error {
			if faultfs.Mutates(op) && count.Add(1) == at {
				return faultfs.ErrInjected
			}
			return nil
		}))
		e, _, err := open(o)
		if count.Load() < at {
			if err != nil {
				t.Fatalf("no operation failed, but the start did: %v", err)
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			t.Logf("each of %d operations failed once", at-1)
			return
		}
		if !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("operation %d failed, but the start returned %v", at, err)
		}
		for _, keep := range []int{0, 50, 100} {
			o.FS = disk.PowerCut(rand.New(rand.NewPCG(uint64(at), 9)), keep).FS()
			first := start(t, o)
			if again := start(t, o); again != first {
				t.Errorf("operation %d failed: the identity is %+v, want %+v as before", at, again, first)
			}
		}
	}
}
