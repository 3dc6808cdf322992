//go:build unix

package pebble

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

var (
	sizeKeys  = flag.Int("size.keys", 100_000, "keys of 1 KiB in BenchmarkSize")
	sizeCache = flag.Int64("size.cache", 128<<20, "bytes of the cache in BenchmarkSize; the default is that of a node with 1 GiB")
)

// BenchmarkSize fills a store with values that do not compress, and then reads random keys. The CPU time of a new key
// includes the read that a node makes before it, and all flushes and compactions.
func BenchmarkSize(b *testing.B) {
	const gets = 200_000
	keys := *sizeKeys
	for range b.N {
		e, err := Open(Options{FS: vfs.OS(), CacheBytes: *sizeCache, Folder: b.TempDir(), Create: true})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(perOp(b, keys, func() { fill(b, e, keys) }), "cpu-µs/new-key")
		m := e.db.Metrics()
		total, bytes := m.Total(), float64(keys)*compressedBytes
		b.ReportMetric(float64(total.TableBytesFlushed+total.TableBytesCompacted+total.BlobBytesFlushed+total.BlobBytesCompacted)/bytes, "written-B/B")
		b.ReportMetric(float64(m.DiskSpaceUsage())/bytes, "disk-B/B")
		b.ReportMetric(float64(total.TablesCount), "tables")
		b.ReportMetric(perOp(b, gets, func() { getRandom(b, e, 0, keys, gets, nil) }), "cpu-µs/get")
		b.ReportMetric(perOp(b, gets, func() { getRandom(b, e, keys, keys, gets, kvstore.ErrNotFound) }), "cpu-µs/missing")
		if err := e.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// fill writes new keys. It lets compactions keep up, as they do in a node. If they fell behind, they would merge more tables
// at once, and write less.
func fill(b *testing.B, e *Engine, keys int) {
	const batch, batchesPerWait = 16, 64
	done := make(chan error, 1)
	for first := 0; first < keys; first += batch {
		writes := make([]kvstore.Write, 0, batch)
		for n := first; n < min(keys, first+batch); n++ {
			key := compressedKey(n)
			if _, err := e.Get(key); !errors.Is(err, kvstore.ErrNotFound) {
				b.Fatal(err)
			}
			writes = append(writes, kvstore.Write{Key: key, Value: randomValue(uint64(n))})
		}
		e.Commit(writes, kvstore.NoSync, func(err error) { done <- err })
		if err := <-done; err != nil {
			b.Fatal(err)
		}
		if first%(batch*batchesPerWait) == 0 {
			awaitCompactions(b, e)
		}
	}
	awaitCompactions(b, e)
}

// awaitCompactions looks rarely, because its CPU time counts in the result.
func awaitCompactions(b *testing.B, e *Engine) {
	eventually.SucceedsWithin(b, time.Hour, 100*time.Millisecond, "compactions and flushes to end", func() error {
		m := e.db.Metrics()
		if running := m.Compact.NumInProgress + m.Flush.NumInProgress; running > 0 {
			return fmt.Errorf("%d are running", running)
		}
		return nil
	})
}

// getRandom reads random ones of some keys, and expects the same error for each.
func getRandom(b *testing.B, e *Engine, first, keys, gets int, want error) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range gets {
		if _, err := e.Get(compressedKey(first + rng.IntN(keys))); !errors.Is(err, want) {
			b.Fatal(err)
		}
	}
}
