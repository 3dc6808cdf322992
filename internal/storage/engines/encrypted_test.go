//go:build long || race

package engines_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/race"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

// Parts of all keys and of all values that the test below writes.
const (
	secretKey   = "customer/4711/"
	secretValue = "iban=DE02120300000000202051;"
)

// readable returns the files of a directory that show a secret key or value.
func readable(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := readWritten(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the engine has removed it
		}
		for _, secret := range []string{secretKey, secretValue} {
			if bytes.Contains(b, []byte(secret)) || strings.Contains(path, secret) {
				files = append(files, filepath.Base(path))
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// readWritten returns the content of a file. Badger creates its value logs with hundreds of megabytes of zeros, and
// fills them from the start. So these end at the first megabyte of zeros.
func readWritten(path string) (content []byte, err error) {
	if filepath.Ext(path) != ".vlog" {
		return os.ReadFile(path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for {
		part, err := io.ReadAll(io.LimitReader(f, 1<<20))
		if err != nil || bytes.Count(part, []byte{0}) == len(part) {
			return content, err
		}
		content = append(content, part...)
	}
}

// secretBatch returns writes to a key: its data, a hint, an entry of the due index that
// ends the value, and the removal of the last one.
func secretBatch(rng *rand.Rand, n int) []kvstore.Write {
	key := kvstore.NewKey(fmt.Sprint(secretKey, rng.IntN(100)))
	value := []byte(strings.Repeat(fmt.Sprint(secretValue, n), 1+rng.IntN(100)))
	return []kvstore.Write{
		{Key: key.Data(), Value: value},
		{Key: key.Hint(), Value: value},
		{Key: kvstore.DueKey(1, kvstore.DueDrop, int64(n), key.Data())},
		{Key: kvstore.DueKey(1, kvstore.DueDrop, int64(n-1), key.Data()), Delete: true},
	}
}

// secretDir is the directory of the process that TestNothingReadable kills.
const secretDir = "DYNAMO_ENGINES_TEST_SECRET_DIR"

// secretSeed selects options with which the engines compact after a few megabytes, without needing
// thousands of files: segments of 256 KiB, and memtables of 1 or 2 MiB.
const secretSeed = 9

// writeSecrets commits 2,000 batches, and then more until the engine has compacted, unless compacted
// is nil.
func writeSecrets(t *testing.T, e storage.Engine, compacted func() bool) {
	t.Helper()
	const round, most = 1000, 100_000
	rng := rand.New(rand.NewPCG(1, 2))
	for n := 0; n < 2*round || n%round != 0 || compacted != nil && !compacted(); n++ {
		if n == most {
			t.Fatal("the engine has not compacted")
		}
		e.Commit(secretBatch(rng, n), kvstore.NoSync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	put(t, e, "the", "end")
}

// compactedFunc returns a function that reports whether an engine has compacted, or nil for bolt,
// which never does.
func compactedFunc(name, dir string, e storage.Engine) func() bool {
	switch name {
	case "bolt":
		return nil
	case "badger": // it counts no compactions, but the first one removes its first table
		return func() bool {
			plain, _ := filepath.Glob(filepath.Join(dir, "*", "*.sst")) // the patterns are valid
			encrypted, _ := filepath.Glob(filepath.Join(dir, "*", "*", "*.sst"))
			tables := append(plain, encrypted...)
			return len(tables) > 0 && filepath.Base(tables[0]) != "000001.sst"
		}
	}
	return func() bool { return e.Stats().Compactions > 0 }
}

// TestNothingReadable searches all files of each engine for known keys and values: after a
// crash, while it runs, after a shutdown, and in data that was set aside. In a plain store the
// same search must find them.
func TestNothingReadable(t *testing.T) {
	long.Only(t)
	for _, s := range subjects() {
		if !s.Durable {
			continue
		}
		t.Run(s.Name, func(t *testing.T) {
			name, encrypted := storage.PlainName(s.Name)
			open := func(dir string) storage.Engine {
				e, err := s.Open(dir, vfs.OS(), rand.New(rand.NewPCG(secretSeed, secretSeed)))
				if err != nil {
					t.Fatal(err)
				}
				return e
			}
			if dir := os.Getenv(secretDir); dir != "" {
				e := open(dir)
				if writeSecrets(t, e, compactedFunc(name, dir, e)); t.Failed() {
					t.FailNow()
				}
				fmt.Println("written")
				select {} // until the process is killed
			}
			dir := t.TempDir()
			check := func(when string) {
				t.Helper()
				if found := readable(t, dir); (len(found) == 0) != encrypted {
					t.Errorf("%s, keys or values are readable in %d files: %.5q", when, len(found), found)
				}
			}
			state, output := storagetest.Spawn(t, []string{secretDir + "=" + dir}, func(line string, kill func()) bool {
				if line == "written" {
					kill()
				}
				return line == "written"
			})
			if state.ExitCode() != -1 { // -1 means that a signal ended the process
				t.Fatalf("the process was not killed: %v\n%s", state, output)
			}
			check("after a crash")
			e := open(dir)
			writeSecrets(t, e, nil)
			check("while the engine runs")
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
			check("after a shutdown")
			if _, err := engines.SetAside(storage.Options{Engine: name, Dir: dir, Node: "n1"}); err != nil {
				t.Fatal(err)
			}
			check("in data that was set aside")
		})
	}
}

// encryptedDirectory creates an encrypted data directory with one pair.
func encryptedDirectory(t *testing.T, engine string) storage.Options {
	t.Helper()
	o := storage.Options{Engine: engine, Dir: t.TempDir(), Node: "n1", KeyFile: keyFile}
	e, identity, err := engines.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if identity.Format != storage.FormatLayered { // earlier programs refuse it
		t.Errorf("the directory has format %d", identity.Format)
	}
	put(t, e, "key", "value")
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	checkPair(t, o)
	return o
}

// TestKeyFileRefused checks that a missing, a wrong or a needless key file is refused, and
// that no file changes.
func TestKeyFileRefused(t *testing.T) {
	long.Only(t)
	other := filepath.Join(t.TempDir(), "other.key")
	if err := os.WriteFile(other, []byte(strings.Repeat("01", 31)+"02\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		o := encryptedDirectory(t, d.Name)
		wrong := o
		wrong.KeyFile = ""
		checkRefused(t, wrong, storage.ErrKeyFile, "the data is encrypted, but there is no key file")
		wrong.KeyFile = other
		checkRefused(t, wrong, storage.ErrKeyFile, "the data needs the key with the ID", "the file has only the key")
		wrong = newDirectory(t, d.Name)
		wrong.KeyFile = keyFile
		checkRefused(t, wrong, storage.ErrKeyFile, "the data is not encrypted; encrypt it with dynamo migrate DIR --to "+d.Name)
		checkPair(t, o)
	})
	missing := storage.Options{Engine: "lss", Dir: filepath.Join(t.TempDir(), "new"), Node: "n1", KeyFile: "nowhere.key"}
	if _, _, err := engines.Open(missing); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "nowhere.key") {
		t.Errorf("a missing key file: %v", err)
	}
	if _, err := os.Stat(missing.Dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a start without its key file has created a directory: %v", err)
	}
}

// TestEncryptedAside reads encrypted data that was set aside.
func TestEncryptedAside(t *testing.T) {
	o := encryptedDirectory(t, "pebble")
	folder, err := engines.SetAside(o)
	if err != nil {
		t.Fatal(err)
	}
	e, err := engines.OpenAside(o, folder)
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

// TestCheckEncrypted checks an encrypted store, and one whose keys are damaged.
func TestCheckEncrypted(t *testing.T) {
	long.Only(t)
	race.Skip(t)
	forEachDurable(t, func(t *testing.T, d storage.Driver) {
		o := encryptedDirectory(t, d.Name)
		before := contents(t, o.Dir)
		got := &checkResult{pairs: make(map[string]string)}
		if _, err := storage.Check(o, got, engines.Drivers()...); err != nil || got.damaged() || got.pairs["key"] != "value" {
			t.Errorf("%v, %+v", err, got)
		}
		if _, err := runCheck(o.Dir); !errors.Is(err, storage.ErrKeyFile) {
			t.Errorf("without the key file: %v", err)
		}
		if len(contents(t, o.Dir)) != len(before) {
			t.Error("Check has changed the directory")
		}
		keys := filepath.Join(o.Dir, storage.EncryptedName(d.Name), "keys.json")
		if err := os.WriteFile(keys, []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := storage.Check(o, got, engines.Drivers()...); err != nil || len(got.faults) != 1 || got.faults[0].File != "keys.json" {
			t.Errorf("damaged keys: %v, %+v", err, got.faults)
		}
	})
}
