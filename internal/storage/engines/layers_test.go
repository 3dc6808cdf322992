//go:build (long || race) && unix

package engines_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/badger"
	"github.com/dynamo-kv/dynamo/internal/storage/bolt"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/lss"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
)

// layerKeys is the number of keys in BenchmarkLayers.
const layerKeys = 32_000

// shoppingCart returns JSON of about 1 KiB.
func shoppingCart(n uint64) []byte {
	type item struct {
		Product  string  `json:"product"`
		Quantity int     `json:"quantity"`
		Price    float64 `json:"price"`
		Added    string  `json:"added"`
	}
	rng := rand.New(rand.NewPCG(n, 2))
	var items []item
	for {
		added := time.Unix(1_700_000_000+rng.Int64N(1e8), 0).UTC().Format(time.RFC3339)
		items = append(items, item{fmt.Sprintf("product-%08x", rng.Uint32()), 1 + rng.IntN(9), float64(rng.IntN(1e5)) / 100, added})
		doc, err := json.Marshal(map[string]any{"customer": fmt.Sprint("customer-", n), "items": items})
		if err != nil {
			panic(err) // all fields can be encoded
		}
		if len(doc) >= 1<<10 {
			return doc
		}
	}
}

func randomKiB(n uint64) []byte {
	rng := rand.New(rand.NewPCG(n, 4))
	b := make([]byte, 1<<10)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// folderBytes returns the size of all files in a directory, without the zeros at their ends, which
// the engines write in advance.
func folderBytes(b *testing.B, dir string) (n int) {
	b.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		n += len(bytes.TrimRight(content, "\x00"))
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return n
}

// BenchmarkLayers measures what compression and encryption cost: the CPU time of a put and of a
// get, and the disk space of a key after a restart, which removes old logs. bare is the engine without them. Run it with
// -benchtime=1x.
func BenchmarkLayers(b *testing.B) {
	for _, bare := range []storage.Driver{pebble.Driver(), lss.Driver(), bolt.Driver(), badger.Driver()} {
		for name, value := range map[string]func(uint64) []byte{"json": shoppingCart, "random": randomKiB} {
			values := make([][]byte, 1000)
			for i := range values {
				values[i] = recordOf(value(uint64(i)))
			}
			for _, layers := range []struct {
				name    string
				drivers []storage.Driver
				keyFile string
			}{{"bare", []storage.Driver{bare}, ""}, {"plain", engines.Drivers(), ""}, {"encrypted", engines.Drivers(), keyFile}} {
				b.Run(bare.Name+"/"+name+"/"+layers.name, func(b *testing.B) {
					for b.Loop() {
						o := storage.Options{Engine: bare.Name, Dir: b.TempDir(), Node: "n1", KeyFile: layers.keyFile}
						measureLayers(b, o, layers.drivers, values)
					}
				})
			}
		}
	}
}

func measureLayers(b *testing.B, o storage.Options, drivers []storage.Driver, values [][]byte) {
	b.Helper()
	e, _, err := storage.Open(o, drivers...)
	if err != nil {
		b.Fatal(err)
	}
	const batch = 16
	began := cpuTime(b)
	done := make(chan error, 1)
	for first := 0; first < layerKeys; first += batch {
		writes := make([]kvstore.Write, batch)
		for i := range writes {
			writes[i] = kvstore.Write{Key: kvstore.NewKey(fmt.Sprint("user-", first+i)).Data(), Value: values[(first+i)%len(values)]}
		}
		e.Commit(writes, kvstore.NoSync, func(err error) { done <- err })
		if err := <-done; err != nil {
			b.Fatal(err)
		}
	}
	syncStore(b, e)
	puts := cpuTime(b) - began
	began = cpuTime(b)
	for i := range layerKeys {
		if _, err := e.Get(kvstore.NewKey(fmt.Sprint("user-", i*7919%layerKeys)).Data()); err != nil {
			b.Fatal(err)
		}
	}
	gets := cpuTime(b) - began
	if err := e.Close(); err != nil {
		b.Fatal(err)
	}
	if e, _, err = storage.Open(o, drivers...); err != nil {
		b.Fatal(err)
	}
	if err := e.Close(); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(puts.Nanoseconds())/1e3/layerKeys, "cpu-µs/put")
	b.ReportMetric(float64(gets.Nanoseconds())/1e3/layerKeys, "cpu-µs/get")
	b.ReportMetric(float64(folderBytes(b, o.Dir))/layerKeys, "disk-B/key")
}
