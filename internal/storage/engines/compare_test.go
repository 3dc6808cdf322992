//go:build (long || race) && unix

package engines_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// Data of the comparison. The values have the same size as in the other benchmarks. The keys
// are overwritten many times, so that the engines compact all the time.
const (
	compareKeys        = 100_000
	compareValueBytes  = 1 << 10
	compareRandomBytes = 4 << 20
)

// comparedEngines returns the engines to compare. Each measurement runs them one after
// the other, because the speed of a machine varies.
func comparedEngines() []string { return []string{"lss", "pebble"} }

func openCompared(b *testing.B, engine, dir string) storage.Engine {
	b.Helper()
	e, _, err := engines.Open(storage.Options{Engine: engine, Dir: dir, Node: "n1"})
	if err != nil {
		b.Fatal(err)
	}
	return e
}

// compareKey returns key n. The keys are spread over the whole key space. It does not
// use fmt, which would take 5 % of the measured time.
func compareKey(n uint64) []byte {
	b := make([]byte, 0, len("bench/")+16)
	b = append(b, "bench/"...)
	n *= 0x9e3779b97f4a7c15
	for shift := 60; shift >= 0; shift -= 4 {
		b = append(b, "0123456789abcdef"[n>>shift&15])
	}
	return b
}

// compareValues returns random bytes, of which each part can be a value. The values do
// not compress.
func compareValues() []byte {
	rng := rand.New(rand.NewPCG(1, 1))
	b := make([]byte, 0, compareRandomBytes+compareValueBytes)
	for len(b) < cap(b) {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64())
	}
	return b
}

// cpuTime returns the CPU time that the process has used.
func cpuTime(b *testing.B) time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// measure reports the rate and the CPU time of b.N operations.
func measure(b *testing.B, e storage.Engine, run func()) {
	runtime.GC()
	before, spent := e.Stats(), cpuTime(b)
	b.ResetTimer()
	run()
	b.StopTimer()
	spent = cpuTime(b) - spent
	after := e.Stats()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(float64(spent.Nanoseconds())/1e3/float64(b.N), "cpu-µs/op")
	b.ReportMetric(float64(after.Compactions-before.Compactions), "merges")
	b.ReportMetric(float64((after.Stalled - before.Stalled).Milliseconds()), "stalled-ms")
}

// putMany writes the keys 0 to n-1, or n random keys, from several goroutines.
func putMany(b *testing.B, e storage.Engine, d kvstore.Durability, writers, n int, random bool) {
	values := compareValues()
	var next atomic.Int64
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 2))
			done := make(chan error, 1)
			complete := func(err error) { done <- err }
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				k := uint64(i)
				if random {
					k = rng.Uint64N(compareKeys)
				}
				at := rng.IntN(compareRandomBytes)
				value := values[at : at+compareValueBytes : at+compareValueBytes]
				e.Commit([]kvstore.Write{{Key: compareKey(k), Value: value}}, d, complete)
				if err := <-done; err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func syncStore(b *testing.B, e storage.Engine) {
	b.Helper()
	done := make(chan error, 1)
	e.Commit(nil, kvstore.Sync, func(err error) { done <- err })
	if err := <-done; err != nil {
		b.Fatal(err)
	}
}

// BenchmarkCompare compares the engines with overwrites and gets in a store of 100 MiB.
func BenchmarkCompare(b *testing.B) {
	each := func(name string, run func(b *testing.B, e storage.Engine)) {
		for _, engine := range comparedEngines() {
			b.Run(name+"/"+engine, func(b *testing.B) {
				e := openCompared(b, engine, b.TempDir())
				putMany(b, e, kvstore.NoSync, 1, compareKeys, false)
				syncStore(b, e)
				measure(b, e, func() { run(b, e) })
				if err := e.Close(); err != nil {
					b.Fatal(err)
				}
			})
		}
	}
	for _, writers := range []int{1, 16, 64} {
		each(fmt.Sprintf("PutSync/%d", writers), func(b *testing.B, e storage.Engine) {
			putMany(b, e, kvstore.Sync, writers, b.N, true)
		})
	}
	each("PutNoSync", func(b *testing.B, e storage.Engine) { putMany(b, e, kvstore.NoSync, 1, b.N, true) })
	for _, readers := range []int{1, 16} {
		each(fmt.Sprintf("Get/%d", readers), func(b *testing.B, e storage.Engine) { getMany(b, e, readers) })
	}
}

func getMany(b *testing.B, e storage.Engine, readers int) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for r := range readers {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(r), 3))
			for next.Add(1) <= int64(b.N) {
				if _, err := e.Get(compareKey(rng.Uint64N(compareKeys))); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// BenchmarkReopen opens a store with a million keys of 1 KiB after a kill. It renames
// the engine's folder before Close, so that a clean shutdown has no effect. Run it with
// -benchtime=1x.
func BenchmarkReopen(b *testing.B) {
	const keys = 1_000_000
	for _, engine := range comparedEngines() {
		b.Run(engine, func(b *testing.B) {
			dir := b.TempDir()
			live, killed := filepath.Join(dir, "live"), filepath.Join(dir, "killed")
			e := openCompared(b, engine, live)
			putMany(b, e, kvstore.NoSync, 1, keys, false)
			syncStore(b, e)
			if err := os.Rename(live, killed); err != nil {
				b.Fatal(err)
			}
			_ = e.Close() // fails, because its files are gone
			spent := cpuTime(b)
			b.ResetTimer()
			e = openCompared(b, engine, killed)
			b.StopTimer()
			b.ReportMetric(float64((cpuTime(b) - spent).Milliseconds()), "cpu-ms/open")
			b.ReportMetric(b.Elapsed().Seconds()*1000, "ms/open")
			for range 1000 {
				if _, err := e.Get(compareKey(rand.Uint64N(keys))); err != nil {
					b.Fatal(err)
				}
			}
			if err := e.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}
