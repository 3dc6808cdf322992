package storagetest

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// everything returns the limit of a scan that returns all data.
func everything() core.Limit { return core.Limit{Keys: math.MaxInt, Bytes: math.MaxInt} }

// pair is a key and its value.
type pair struct{ key, value string }

func set(key, value string) core.Write {
	return core.Write{Key: []byte(key), Value: []byte(value)}
}

func remove(key string) core.Write { return core.Write{Key: []byte(key), Delete: true} }

// put commits a batch without error.
func put(t testing.TB, e storage.Engine, batch ...core.Write) {
	t.Helper()
	if err := storage.Commit(e, core.Sync, batch...); err != nil {
		t.Fatalf("commit: %v", err)
	}
}

// get returns the value of a key, and whether it exists. Like the other helpers that
// read, any goroutine of a test may call it.
func get(t testing.TB, e storage.Engine, key string) (string, bool) {
	t.Helper()
	v, err := e.Get([]byte(key))
	if err == core.ErrNotFound { //nolint:errorlint // engines must not wrap it
		return "", false
	}
	if err != nil {
		t.Errorf("get %q: %v", key, err)
		return "", false
	}
	return string(v), true
}

// read returns the pairs of one scan, and its next key.
func read(e storage.Engine, from, to []byte, limit core.Limit) (found []pair, next []byte, err error) {
	next, err = e.Scan(from, to, limit, func(k, v []byte) bool {
		found = append(found, pair{string(k), string(v)})
		return true
	})
	return found, next, err
}

// readAll returns all pairs of the engine.
func readAll(e storage.Engine) ([]pair, error) {
	found, next, err := read(e, nil, nil, everything())
	if err == nil && next != nil {
		err = fmt.Errorf("a scan without a limit ended before %q", next)
	}
	return found, err
}

// scan is like read, but reports an error to the test.
func scan(t testing.TB, e storage.Engine, from, to []byte, limit core.Limit) ([]pair, []byte) {
	t.Helper()
	found, next, err := read(e, from, to, limit)
	if err != nil {
		t.Errorf("scan: %v", err)
	}
	return found, next
}

// all is like readAll, but reports an error to the test.
func all(t testing.TB, e storage.Engine) []pair {
	t.Helper()
	found, err := readAll(e)
	if err != nil {
		t.Errorf("scan: %v", err)
	}
	return found
}

// checkAll checks that the engine has exactly these pairs.
func checkAll(t testing.TB, e storage.Engine, want []pair) {
	t.Helper()
	if err := equal(all(t, e), want); err != nil {
		t.Error(err)
	}
}

// mustClose closes an engine that has not failed.
func mustClose(t testing.TB, e storage.Engine) {
	t.Helper()
	if err := e.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
}

// equal returns an error if the pairs differ.
func equal(got, want []pair) error {
	for i := range max(len(got), len(want)) {
		switch {
		case i >= len(got):
			return fmt.Errorf("%q is missing", want[i].key)
		case i >= len(want):
			return fmt.Errorf("%q exists, but should not", got[i].key)
		case got[i].key != want[i].key:
			return fmt.Errorf("key %d is %q, want %q", i, got[i].key, want[i].key)
		case got[i].value != want[i].value:
			return fmt.Errorf("%q has the value %s, want %s", got[i].key, quoteShort(got[i].value), quoteShort(want[i].value))
		}
	}
	return nil
}

// quoteShort quotes a value, and truncates a long one.
func quoteShort(v string) string {
	if len(v) > 40 {
		return fmt.Sprintf("%q… (%d bytes)", v[:40], len(v))
	}
	return fmt.Sprintf("%q", v)
}

// isClosed checks that err is ErrClosed.
func isClosed(t testing.TB, what string, err error) {
	t.Helper()
	if !errors.Is(err, storage.ErrClosed) {
		t.Errorf("%s of a closed engine: %v, want ErrClosed", what, err)
	}
}
