package compressed

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/memory"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/storagetest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func open(t testing.TB) storage.Engine {
	e, err := Add(memory.Driver()).Open("", true, storage.Options{Compress: true})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestEngine(t *testing.T) { storagetest.Run(t, open) }

func TestModel(t *testing.T) { storagetest.Model(t, open) }

// TestScanLimit scans records that are much smaller in the engine. The limit is for the records
// themselves, or a scan could need any amount of memory.
func TestScanLimit(t *testing.T) {
	e := open(t)
	defer func() { _ = e.Close() }() // it is in memory
	record := stored(make([]byte, 100_000))
	for i := range 20 {
		e.Commit([]kvstore.Write{{Key: kvstore.NewKey(fmt.Sprint(i)).Data(), Value: record}}, kvstore.Sync, func(err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	if n := e.Stats().MemoryBytes; n > 20_000 {
		t.Errorf("the engine needs %d bytes, so the records are not compressed", n)
	}
	from, to := kvstore.AllData()
	scans, found := 0, 0
	for from != nil {
		var err error
		if from, err = e.Scan(from, to, kvstore.Limit{Keys: 100, Bytes: 350_000}, func(_, value []byte) bool {
			if found++; !bytes.Equal(value, record) {
				t.Error("a record has changed")
			}
			return true
		}); err != nil {
			t.Fatal(err)
		}
		scans++
	}
	if scans != 5 || found != 20 {
		t.Errorf("%d records in %d scans, want 20 in 5", found, scans)
	}
}
