package badger_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
)

func commit(e storage.Engine, batch ...kvstore.Write) error {
	done := make(chan error, 1)
	e.Commit(batch, kvstore.Sync, func(err error) { done <- err })
	return <-done
}

const secret = "a text that is easily found"

// newStore creates and closes a store with values in its tables and in its value log.
func newStore(t *testing.T) badger.Options {
	t.Helper()
	o := options(filepath.Join(t.TempDir(), "badger"), true)
	e := mustOpen(t, o)
	for i := range 20 {
		if err := commit(e,
			kvstore.Write{Key: []byte(fmt.Sprintf("small %d", i)), Value: []byte(secret)},
			kvstore.Write{Key: []byte(fmt.Sprintf("large %d", i)), Value: bytes.Repeat([]byte(secret), 200)},
		); err != nil {
			t.Fatal(err)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	o.Create = false
	return o
}

// contents returns the content of all files of a store.
func contents(t *testing.T, dir string) []byte {
	t.Helper()
	var all []byte
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		b, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all
}

// TestOpenErrors opens folders without a complete store, and creates one that exists.
// All must fail, although badger would create a new store.
func TestOpenErrors(t *testing.T) {
	dir := t.TempDir()
	if e, err := badger.Open(options(filepath.Join(dir, "absent"), false)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a folder that does not exist: %v, %v", e, err)
	}
	if e, err := badger.Open(options(dir, false)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an empty folder: %v, %v", e, err)
	}
	if e, err := badger.Open(options(dir, true)); !errors.Is(err, fs.ErrExist) {
		t.Errorf("creating a folder that exists: %v, %v", e, err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("the empty folder has %v, %v", entries, err)
	}
}

// TestEmptyLogs opens a store whose process ended while it created its next logs.
func TestEmptyLogs(t *testing.T) {
	o := newStore(t)
	for _, name := range []string{"000099.vlog", "00099.mem"} {
		if err := os.WriteFile(filepath.Join(o.Folder, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	e := mustOpen(t, o)
	for _, key := range []string{"small 7", "large 7"} {
		if v, err := e.Get([]byte(key)); err != nil || !bytes.Contains(v, []byte(secret)) {
			t.Errorf("%q reads %d bytes, %v", key, len(v), err)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestDamagedValue damages a value in the value log. badger only logs this, and returns
// an empty value. The engine must return ErrFailed.
func TestDamagedValue(t *testing.T) {
	o := newStore(t)
	path := filepath.Join(o.Folder, "000001.vlog")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range b[100:] { // past the header
		b[100+i] ^= 0x55
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	reported := make(chan error, 1)
	o.OnFailure = func(err error) { reported <- err }
	e, err := badger.Open(o)
	if err != nil {
		t.Logf("Open has found the damage: %v", err)
		return
	}
	v, err := e.Get([]byte("large 3"))
	if !errors.Is(err, storage.ErrFailed) {
		t.Errorf("get: %d bytes, %v, want ErrFailed", len(v), err)
	}
	if err := <-reported; !errors.Is(err, storage.ErrFailed) {
		t.Errorf("OnFailure got %v, want ErrFailed", err)
	}
	if err := commit(e, kvstore.Write{Key: []byte("key")}); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("commit: %v, want ErrFailed", err)
	}
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("close: %v, want ErrFailed", err)
	}
}

// TestBatchTooLarge commits a batch that does not fit into a transaction. A larger
// batch fits if its values go to the value log.
func TestBatchTooLarge(t *testing.T) {
	e := open(t)
	var large, small []kvstore.Write
	for i := range 8 {
		large = append(large, kvstore.Write{Key: []byte{byte(i)}, Value: make([]byte, smallMemTable)})
	}
	for i := range 1000 {
		small = append(small, kvstore.Write{Key: []byte(fmt.Sprint(i)), Value: make([]byte, 1000)})
	}
	if err := commit(e, large...); err != nil {
		t.Errorf("a batch of large values: %v", err)
	}
	err := commit(e, small...)
	if !errors.Is(err, storage.ErrFailed) || !strings.Contains(err.Error(), "a batch of") {
		t.Errorf("a batch that is too large: %v, want ErrFailed and \"a batch of\"", err)
	}
	if err := e.Close(); !errors.Is(err, storage.ErrFailed) {
		t.Errorf("close: %v, want ErrFailed", err)
	}
}

// TestDamagedManifest damages a length in the manifest. badger would treat this as a
// torn write, and remove the tables that are listed after it. The engine must not open
// the store, and must not change it.
func TestDamagedManifest(t *testing.T) {
	o := newStore(t)
	e := mustOpen(t, o)
	if err := commit(e, kvstore.Write{Key: []byte("later"), Value: []byte("in a table of its own")}); err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(o.Folder, "MANIFEST")
	original, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const magic, head = 8, 8 // header sizes of the file, and of each record
	last := magic
	for at := magic; at < len(original); at += head + int(binary.BigEndian.Uint32(original[at:])) {
		last = at
	}
	b := bytes.Clone(original)
	b[last+3] += 3 // longer than the file
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	before := contents(t, o.Folder)
	e, err = badger.Open(o)
	if !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), "MANIFEST") {
		t.Errorf("%v, %v, want ErrDamaged and the name of the file", e, err)
	}
	if !bytes.Equal(contents(t, o.Folder), before) {
		t.Error("the files have changed")
	}
	if err := os.WriteFile(path, original, 0o600); err != nil {
		t.Fatal(err)
	}
	e = mustOpen(t, o)
	for key, want := range map[string]string{"small 7": secret, "later": "in a table of its own"} {
		if v, err := e.Get([]byte(key)); err != nil || string(v) != want {
			t.Errorf("with the original manifest, %q reads %q, %v", key, v, err)
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}
