package bolt_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// newLargeStore creates and closes a store with some large values, and returns its
// folder.
func newLargeStore(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "bolt")
	e := mustOpen(t, options(dir, true))
	var batch []kvstore.Write
	for i := range byte(100) {
		batch = append(batch, kvstore.Write{Key: []byte{i}, Value: make([]byte, 10_000)})
	}
	if err := errors.Join(commit(e, batch...), e.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

func commit(e storage.Engine, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
	return <-done
}

// TestMaxBytes fills a file up to its limit. The batch that exceeds it must stop the
// engine, and the next start must have everything that was durable.
func TestMaxBytes(t *testing.T) {
	dir := newLargeStore(t)
	o := options(dir, false)
	o.MaxBytes = 64 << 20
	e := mustOpen(t, o)
	durable := 0
	var err error
	for ; err == nil && durable < 20; durable++ {
		err = commit(e, kvstore.Write{Key: []byte{200, byte(durable)}, Value: make([]byte, 10<<20)})
	}
	durable--
	if durable < 1 || !errors.Is(err, storage.ErrFailed) {
		t.Errorf("after %d batches: %v, want ErrFailed after at least one", durable, err)
	}
	if err := commit(e); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("the batch after that: %v, want ErrFailed", err)
	}
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("close: %v, want ErrFailed", err)
	}
	e = mustOpen(t, options(dir, false))
	for i := range durable {
		if v, err := e.Get([]byte{200, byte(i)}); err != nil || len(v) != 10<<20 {
			t.Errorf("the durable batch %d has %d bytes, %v", i, len(v), err)
		}
	}
	if _, err := e.Get([]byte{200, byte(durable)}); !errors.Is(err, kvstore.ErrNotFound) {
		t.Errorf("the batch that failed: %v", err)
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
}

// TestOpenErrors opens folders without a complete store, and creates one that exists.
// All must fail, although bbolt would create a new store.
func TestOpenErrors(t *testing.T) {
	dir := t.TempDir()
	if e, err := bolt.Open(options(filepath.Join(dir, "absent"), false)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a folder that does not exist: %v, %v", e, err)
	}
	if e, err := bolt.Open(options(dir, false)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an empty folder: %v, %v", e, err)
	}
	if e, err := bolt.Open(options(dir, true)); !errors.Is(err, fs.ErrExist) {
		t.Errorf("creating a folder that exists: %v, %v", e, err)
	}
	path := filepath.Join(dir, "data.bolt")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e, err := bolt.Open(options(dir, false)); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("an empty file: %v, %v", e, err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != 0 {
		t.Errorf("the empty file was written to: %v, %v", info, err)
	}
}

// TestDamage overwrites pages or truncates the file of a closed store. bbolt panics or
// causes a fault, and the engine must return ErrFailed.
func TestDamage(t *testing.T) {
	for _, test := range []struct {
		name   string
		damage func(t *testing.T, path string)
	}{
		{"overwritten", func(t *testing.T, path string) {
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for i := 2 * os.Getpagesize(); i < len(b); i++ { // all except the two meta pages
				b[i] = 0xa5
			}
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}},
		{"cut", func(t *testing.T, path string) {
			if err := os.Truncate(path, int64(4*os.Getpagesize())); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := newLargeStore(t)
			test.damage(t, filepath.Join(dir, "data.bolt"))
			e, err := bolt.Open(options(dir, false))
			if errors.Is(err, storage.ErrDamaged) {
				return // Open has already found the damage
			}
			if err != nil {
				t.Fatal(err)
			}
			_, err = e.Scan(nil, nil, kvstore.Limit{Keys: 1000, Bytes: 1 << 30}, func(_, _ []byte) bool { return true })
			if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, storage.ErrDamaged) {
				t.Errorf("scan: %v, want ErrFailed and ErrDamaged", err)
			}
			if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
				t.Errorf("close: %v, want ErrFailed", err)
			}
		})
	}
}

// TestTruncatedInUse truncates the file while it is open.
func TestTruncatedInUse(t *testing.T) {
	for name, test := range map[string]struct {
		pages int
		use   func(e storage.Engine) error
	}{
		"get": {4, func(e storage.Engine) error {
			_, err := e.Get([]byte{50})
			return err
		}},
		"scan": {0, func(e storage.Engine) error {
			_, err := e.Scan(nil, nil, kvstore.Limit{Keys: 1000, Bytes: 1 << 30}, func(_, _ []byte) bool { return true })
			return err
		}},
		"commit":      {0, func(e storage.Engine) error { return commit(e, kvstore.Write{Key: []byte("key")}) }},
		"commit late": {2, func(e storage.Engine) error { return commit(e, kvstore.Write{Key: []byte("key")}) }},
	} {
		t.Run(name, func(t *testing.T) {
			dir := newLargeStore(t)
			reported := make(chan error, 1)
			o := options(dir, false)
			o.OnFailure = func(err error) { reported <- err }
			e := mustOpen(t, o)
			if err := os.Truncate(filepath.Join(dir, "data.bolt"), int64(test.pages*os.Getpagesize())); err != nil {
				t.Fatal(err)
			}
			for _, err := range []error{test.use(e), <-reported, e.Close()} {
				if !errors.Is(err, storage.ErrFailed) {
					t.Errorf("error %v, want ErrFailed", err)
				}
			}
		})
	}
}

// TestDamagedValue reads a record with a damaged value. The engine must stop with an
// error, and never return a wrong value or skip the key.
func TestDamagedValue(t *testing.T) {
	const key, value = "the key", "a value that is not to change"
	for name, damage := range map[string]string{
		"value": value[:5] + "E" + value[6:],
		"ends":  value[:len(value)-1] + "\x00",
	} {
		t.Run(name, func(t *testing.T) {
			dir := newLargeStore(t)
			e := mustOpen(t, options(dir, false))
			if err := errors.Join(commit(e, kvstore.Write{Key: []byte(key), Value: []byte(value)}), e.Close()); err != nil {
				t.Fatal(err)
			}
			overwrite(t, dir, value, damage)
			for what, read := range map[string]func(storage.Engine) error{
				"get": func(e storage.Engine) error {
					_, err := e.Get([]byte(key))
					return err
				},
				"scan": func(e storage.Engine) error {
					_, err := e.Scan(nil, nil, kvstore.Limit{Keys: 1000, Bytes: 1 << 30}, func(_, _ []byte) bool { return true })
					return err
				},
			} {
				reported := make(chan error, 1)
				o := options(dir, false)
				o.OnFailure = func(err error) { reported <- err }
				e := mustOpen(t, o)
				if _, err := e.Get([]byte{50}); err != nil {
					t.Errorf("%s: reading another record: %v", what, err)
				}
				err := read(e)
				if !errors.Is(err, storage.ErrFailed) || !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), `"the key"`) {
					t.Errorf("%s: %v, want ErrFailed, ErrDamaged and the key", what, err)
				}
				if err := <-reported; !errors.Is(err, storage.ErrFailed) {
					t.Errorf("%s: OnFailure got %v, want ErrFailed", what, err)
				}
				if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
					t.Errorf("close: %v, want ErrFailed", err)
				}
			}
		})
	}
}

// TestDamagedKey changes a key so that the keys stay in order. A get must not report it as missing.
func TestDamagedKey(t *testing.T) {
	for _, damaged := range []string{"the kex", "the kez"} {
		dir := newLargeStore(t)
		e := mustOpen(t, options(dir, false))
		if err := errors.Join(commit(e, kvstore.Write{Key: []byte("the key")}), e.Close()); err != nil {
			t.Fatal(err)
		}
		overwrite(t, dir, "the key", damaged)
		e = mustOpen(t, options(dir, false))
		_, err := e.Get([]byte("the key"))
		if closeErr := e.Close(); !errors.Is(err, storage.ErrDamaged) || !errors.Is(closeErr, storage.ErrFailed) {
			t.Errorf("%s: Get returns %v, and Close %v; want ErrDamaged and ErrFailed", damaged, err, closeErr)
		}
	}
}

// TestDamagedMeta damages one of the two meta pages of a store that has no record of its syncs. bbolt uses the other one
// without an error, although the newer one may be lost. So the engine must log it.
func TestDamagedMeta(t *testing.T) {
	for page := range 2 {
		dir := newLargeStore(t)
		path := filepath.Join(dir, "data.bolt")
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b[page*os.Getpagesize()+20] ^= 1
		if err := errors.Join(os.WriteFile(path, b, 0o600), os.Remove(filepath.Join(dir, synced.FileName))); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		o := options(dir, false)
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		e := mustOpen(t, o)
		_, err = e.Get([]byte{50}) // written by the last transaction
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		says := "the older one of the two meta pages is damaged"
		if err != nil {
			says = "may lose the last transaction"
		}
		if !strings.Contains(log.String(), says) {
			t.Errorf("meta page %d is damaged, Get returns %v, and the log is %q; want %q in it", page, err, log.String(), says)
		}
	}
}
