//go:build unix && long

package pebble

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// BenchmarkVolume shows what zstd costs and saves in stores of sessions. The disks only differ in the free space that they report.
// With -benchtime 1x it takes about ten minutes and 10 GB of disk.
func BenchmarkVolume(b *testing.B) {
	const small, ample = 1 << 10, 1 << 50
	for _, keys := range []int{100_000, 1_000_000, 10_000_000} {
		b.Run(fmt.Sprintf("%dMB/zstd", keys/1000), func(b *testing.B) { benchVolume(b, keys, small) })
		b.Run(fmt.Sprintf("%dMB/fast", keys/1000), func(b *testing.B) { benchVolume(b, keys, ample) })
	}
}

func benchVolume(b *testing.B, keys int, freeBytes uint64) {
	const gets, overwrites = 100_000, 500_000
	e, err := Open(Options{
		FS: diskOfSize{vfs.OS(), freeBytes}, CacheBytes: 64 << 20, MayLog: func() bool { return true },
		Folder: b.TempDir(), Create: true,
		MemTableBytes: memTableBytes, // otherwise the small disk would get a smaller log
	})
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := e.Close(); err != nil {
			b.Error(err)
		}
	}()
	s := sessionStore{b: b, engine: e, keys: keys, random: rand.New(rand.NewPCG(1, 1))}
	b.ReportMetric(perOp(b, keys, s.ingestAll), "cpu-µs/ingest")
	b.ReportMetric(float64(e.db.Metrics().Total().TablesSize)/float64(keys), "disk-B/key")
	b.ReportMetric(perOp(b, gets, func() { s.read(gets) }), "cpu-µs/get")
	b.ReportMetric(perOp(b, overwrites, func() { s.overwrite(overwrites) }), "cpu-µs/put")
}

// sessionStore is an engine with numbered sessions of 1 KiB.
type sessionStore struct {
	b      *testing.B
	engine *Engine
	keys   int
	random *rand.Rand
}

// sessionKey returns keys in the order of their numbers.
func sessionKey(n int) []byte { return binary.BigEndian.AppendUint64([]byte("session:"), uint64(n)) }

// ingestAll writes the sessions as a refill does.
func (s sessionStore) ingestAll() {
	const batch = 10_000
	for first := 0; first < s.keys; first += batch {
		s.commit(batch, kvstore.Bulk, func(i int) int { return first + i })
	}
}

func (s sessionStore) read(count int) {
	for range count {
		if _, err := s.engine.Get(sessionKey(s.random.IntN(s.keys))); err != nil {
			s.b.Fatal(err)
		}
	}
}

// overwrite writes random sessions, and waits for the compactions that follow.
func (s sessionStore) overwrite(count int) {
	const batch = 16
	for range count / batch {
		s.commit(batch, kvstore.Sync, func(int) int { return s.random.IntN(s.keys) })
	}
	s.engine.ingester.await(nil, func(m *pebble.Metrics) bool { return m.Compact.NumInProgress == 0 })
}

func (s sessionStore) commit(count int, d kvstore.Durability, number func(i int) int) {
	const size = 1 << 10
	writes := make([]kvstore.Write, count)
	for i := range writes {
		writes[i] = kvstore.Write{Key: sessionKey(number(i)), Value: bench.AppendSession(make([]byte, 0, 2*size), size, s.random)}
	}
	done := make(chan error, 1)
	s.engine.Commit(writes, d, func(err error) { done <- err })
	if err := <-done; err != nil {
		s.b.Fatal(err)
	}
}
