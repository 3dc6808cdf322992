//go:build long || race

package engines_test

import (
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/ops/migrate"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// recordOf returns the record of a key with one value, as package replica writes it.
func recordOf(value []byte) []byte {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 7, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Timestamp: 1_700_000_000, Data: value})
	return set.AppendBinary([]byte{kvstore.RecordFormat, kvstore.EncodingRaw, 0})
}

// TestOlderDirectory uses the directory of an older program, which has format 1. New records in it
// must not be compressed, so that the older program can read them. A migration compresses them.
func TestOlderDirectory(t *testing.T) {
	long.Only(t)
	o := storage.Options{Engine: lss.Name, Dir: t.TempDir(), Node: "n1"}
	key, record := kvstore.NewKey("k").Data(), recordOf(make([]byte, 10_000))
	older := func() *checkResult { // what the older program sees
		found := &checkResult{pairs: make(map[string]string)}
		if _, err := storage.Check(o, found, lss.Driver()); err != nil {
			t.Fatal(err)
		}
		return found
	}
	e, identity, err := storage.Open(o, lss.Driver())
	if err != nil || identity.Format != storage.FormatPlain {
		t.Fatalf("%+v, %v", identity, err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if e, identity, err = engines.Open(o); err != nil || identity.Format != storage.FormatPlain {
		t.Fatalf("%+v, %v", identity, err)
	}
	put(t, e, string(key), string(record))
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	if got := older().pairs[string(key)]; got != string(record) {
		t.Errorf("the older program reads a record of %d bytes, want the %d that were written", len(got), len(record))
	}
	for _, engine := range []string{"pebble", "lss"} {
		result, err := migrate.Run(t.Context(), migrate.Options{Dir: o.Dir, To: engine}, engines.Drivers()...)
		if err != nil || (result.Identity.Format == storage.FormatPlain) != (engine == "pebble") {
			t.Fatalf("migrated to %s: %+v, %v", engine, result, err)
		}
	}
	if got := older().pairs[string(key)]; len(got) > len(record)/10 {
		t.Errorf("the record has %d bytes after a migration, so it is not compressed", len(got))
	}
	if e, _, err = engines.Open(o); err != nil {
		t.Fatal(err)
	}
	if v, err := e.Get(key); err != nil || string(v) != string(record) {
		t.Errorf("the record has %d bytes, %v; want %d", len(v), err, len(record))
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestFencedOlderDirectory checks that a directory of format 1 keeps its uncompressed records after a fence. No older program
// opens it again, so new records are compressed from the next start on.
func TestFencedOlderDirectory(t *testing.T) {
	long.Only(t)
	var fence func() error
	o := storage.Options{Engine: bolt.Name, Dir: t.TempDir(), Node: "n1", OnFence: func(f func() error) { fence = f }}
	record := string(recordOf(make([]byte, 10_000)))
	oldKey, newKey := string(kvstore.NewKey("old").Data()), string(kvstore.NewKey("new").Data())
	e, identity, err := storage.Open(o, bolt.Driver())
	if err != nil || identity.Format != storage.FormatPlain {
		t.Fatalf("%+v, %v", identity, err)
	}
	put(t, e, oldKey, record)
	if err := errors.Join(fence(), e.Close()); err != nil {
		t.Fatal(err)
	}

	if e, identity, err = engines.Open(o); err != nil || identity.Format != storage.FormatFenced {
		t.Fatalf("%+v, %v", identity, err)
	}
	put(t, e, newKey, record)
	for _, key := range []string{oldKey, newKey} {
		if v, err := e.Get([]byte(key)); err != nil || string(v) != record {
			t.Errorf("the record %q has %d bytes, %v; want %d", key, len(v), err, len(record))
		}
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}

	stored := &checkResult{pairs: make(map[string]string)}
	if _, err := storage.Check(o, stored, bolt.Driver()); err != nil {
		t.Fatal(err)
	}
	if size := len(stored.pairs[newKey]); stored.pairs[oldKey] != record || size == 0 || size > len(record)/10 {
		t.Errorf("the old record is stored in %d bytes and the new one in %d; want only the new one compressed", len(stored.pairs[oldKey]), size)
	}
}
