package storagetest

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// everything returns the limit of a scan that returns all data.
func everything() kvstore.Limit { return kvstore.Limit{Keys: math.MaxInt, Bytes: math.MaxInt} }

// pair is a key and its value.
type pair struct{ key, value string }

func set(key, value string) kvstore.Write {
	return kvstore.Write{Key: []byte(key), Value: []byte(value)}
}

func remove(key string) kvstore.Write { return kvstore.Write{Key: []byte(key), Delete: true} }

// check reports an error to the test, which continues.
func check(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

// must ends the test after an error.
func must(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// numbered returns n pairs in order. The formats get the numbers from 0 to n-1.
func numbered(n int, keyFormat, valueFormat string) []pair {
	pairs := make([]pair, n)
	for i := range pairs {
		pairs[i] = pair{fmt.Sprintf(keyFormat, i), fmt.Sprintf(valueFormat, i)}
	}
	return pairs
}

// putPairs commits the pairs in one batch, and returns them.
func putPairs(t testing.TB, e storage.Engine, pairs []pair) []pair {
	t.Helper()
	batch := make([]kvstore.Write, len(pairs))
	for i, p := range pairs {
		batch[i] = set(p.key, p.value)
	}
	put(t, e, batch...)
	return pairs
}

// put commits a batch without error.
func put(t testing.TB, e storage.Engine, batch ...kvstore.Write) {
	t.Helper()
	must(t, "commit", storage.Commit(e, kvstore.Sync, batch...))
}

// get returns the value of a key, and whether it exists. Like the other helpers that
// read, any goroutine of a test may call it.
func get(t testing.TB, e storage.Engine, key string) (string, bool) {
	t.Helper()
	v, err := e.Get([]byte(key))
	if err == kvstore.ErrNotFound { //nolint:errorlint // engines must not wrap it
		return "", false
	}
	if err != nil {
		t.Errorf("get %q: %v", key, err)
		return "", false
	}
	return string(v), true
}

// read returns the pairs of one scan, and its next key.
func read(e storage.Engine, from, to []byte, limit kvstore.Limit) (found []pair, next []byte, err error) {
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

// readPages is like readAll, but scans in pages. It gives up after more than most pairs.
func readPages(e storage.Engine, limit kvstore.Limit, most int) (found []pair, err error) {
	for from, more := []byte(nil), true; more; {
		page, next, err := read(e, from, nil, limit)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 && (from != nil || next != nil) || len(found) > most {
			return nil, fmt.Errorf("a page from %q is empty, or the scan never ends; next is %q", from, next)
		}
		found, from, more = append(found, page...), next, next != nil
	}
	return found, nil
}

// checkPrefix checks that the pairs are the content after batch n, for an n between least and most,
// and returns n. Each batch writes its number to key. after returns the content after a batch.
func checkPrefix(found []pair, key string, least, most int, after func(n int) model) (n int, err error) {
	if last, ok := modelOf(found)[key]; ok {
		_, err = fmt.Sscan(last, &n)
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("a damaged value: %w", err)
	case n < least:
		return n, fmt.Errorf("the last batch is %d, but %d must exist", n, least)
	case n > most:
		return n, fmt.Errorf("the last batch is %d, but only %d were committed", n, most)
	}
	if err := equal(found, after(n).pairs(nil, nil)); err != nil {
		return n, fmt.Errorf("the data is not that of batches 1 to %d: %w", n, err)
	}
	return n, nil
}

// equalNext returns an error if a scan has returned another next key than it should.
func equalNext(got, want []byte) error {
	if string(got) != string(want) || (got == nil) != (want == nil) {
		return fmt.Errorf("next is %q (nil: %v), want %q", got, got == nil, want)
	}
	return nil
}

// scan is like read, but reports an error to the test.
func scan(t testing.TB, e storage.Engine, from, to []byte, limit kvstore.Limit) ([]pair, []byte) {
	t.Helper()
	found, next, err := read(e, from, to, limit)
	check(t, "scan", err)
	return found, next
}

// all is like readAll, but reports an error to the test.
func all(t testing.TB, e storage.Engine) []pair {
	t.Helper()
	found, err := readAll(e)
	check(t, "scan", err)
	return found
}

// checkAll checks that the engine has exactly these pairs.
func checkAll(t testing.TB, e storage.Engine, want []pair) {
	t.Helper()
	check(t, "content", equal(all(t, e), want))
}

// mustClose closes an engine that has not failed.
func mustClose(t testing.TB, e storage.Engine) {
	t.Helper()
	must(t, "close", e.Close())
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
