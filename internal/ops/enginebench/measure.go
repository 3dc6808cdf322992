package enginebench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Figures are the results of a load.
type Figures struct {
	Name       string  `json:"name"`
	Operations int64   `json:"operations"`
	Rate       float64 `json:"ops_per_second"`
	CPU        float64 `json:"cpu_us_per_operation"` // includes the callers; 0 if unknown
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
}

// Report has the results of an engine.
type Report struct {
	Engine     string    `json:"engine"`
	Keys       uint64    `json:"keys"`
	ValueBytes int       `json:"value_bytes"`
	Loads      []Figures `json:"loads"`
	DiskBytes  int64     `json:"disk_bytes"`       // after the loads
	RSS        int64     `json:"rss_bytes"`        // of the process, after the loads
	PeakRSS    int64     `json:"peak_rss_bytes"`   // of the process, highest value
	Stalled    float64   `json:"stalled_seconds"`  // time for which the engine delayed puts
	Open       *Opened   `json:"reopen,omitempty"` // nil if the engine is not durable
}

// Opened has the cost of opening a store after its process was killed.
type Opened struct {
	Milliseconds float64 `json:"ms"`
	RSS          int64   `json:"rss_bytes"` // of the process, directly after opening
}

// load is a load on an engine.
type load struct {
	name    string
	workers int // number of concurrent workers
	// run runs one call of a worker and returns its number of operations.
	run func(w *worker) (int, error)
}

// loads returns the loads, in the order in which they run.
func loads() []load {
	return []load{
		{name: "synced put, 1 writer", workers: 1, run: put(kvstore.Sync)},
		{name: "synced put, 16 writers", workers: 16, run: put(kvstore.Sync)},
		{name: "synced put, 64 writers", workers: 64, run: put(kvstore.Sync)},
		{name: "unsynced put, 1 writer", workers: 1, run: put(kvstore.NoSync)},
		{name: "get, 1 reader", workers: 1, run: get},
		{name: "get, 16 readers", workers: 16, run: get},
		{name: "scan, pairs", workers: 1, run: scan},
	}
}

// worker calls an engine from one goroutine.
type worker struct {
	e        storage.Engine
	o        *Options
	rng      *rand.Rand
	pool     []byte // shared by all workers; read-only
	done     chan error
	callback func(error) // sends the result of a commit to done
	from     []byte      // first key of the next scan
}

func newWorker(e storage.Engine, o *Options, pool []byte, n uint64) *worker {
	w := &worker{e: e, o: o, rng: rand.New(rand.NewPCG(n, 1)), pool: pool, done: make(chan error, 1)}
	w.callback = func(err error) { w.done <- err }
	return w
}

// poolBytes is the number of offsets in the pool at which a value can begin. It is large, so
// that values in the same block of an engine rarely overlap. Otherwise the engine could compress
// them.
const poolBytes = 4 << 20

// newPool returns random bytes. Values are parts of them.
func newPool(valueBytes int) []byte {
	rng := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, 0, poolBytes+valueBytes+8)
	for len(b) < poolBytes+valueBytes {
		b = binary.LittleEndian.AppendUint64(b, rng.Uint64())
	}
	return b
}

// value returns an incompressible value. It is read-only.
func (w *worker) value() []byte {
	at := w.rng.IntN(poolBytes)
	return w.pool[at : at+w.o.ValueBytes : at+w.o.ValueBytes]
}

// commit commits a batch and waits for the result. Without a batch and with kvstore.Sync, it waits until all earlier
// commits are durable.
func (w *worker) commit(batch []kvstore.Write, d kvstore.Durability) error {
	w.e.Commit(batch, d, w.callback)
	return <-w.done
}

func put(d kvstore.Durability) func(*worker) (int, error) {
	return func(w *worker) (int, error) {
		return 1, w.commit([]kvstore.Write{{Key: key(w.rng.Uint64N(w.o.Keys)), Value: w.value()}}, d)
	}
}

func get(w *worker) (int, error) {
	_, err := w.e.Get(key(w.rng.Uint64N(w.o.Keys)))
	return 1, err
}

func scan(w *worker) (int, error) {
	pairs := 0
	next, err := w.e.Scan(w.from, nil, kvstore.Limit{Keys: 256, Bytes: 64 << 10}, func(_, _ []byte) bool {
		pairs++
		return true
	})
	w.from = next
	return pairs, err
}

// Measure fills a store and runs all loads. It calls progress at the start of each stage. The
// store stays open, so that the caller can kill the process and test [Reopen]. Otherwise the
// caller must call closer.
func Measure(ctx context.Context, o Options, progress func(stage string)) (r Report, closer func() error, err error) {
	r = Report{Engine: o.Engine, Keys: o.Keys, ValueBytes: o.ValueBytes}
	e, err := o.open()
	if err != nil {
		return r, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
	}()
	progress("writing the keys")
	pool := newPool(o.ValueBytes)
	w := newWorker(e, &o, pool, 0)
	if err := fill(ctx, w); err != nil {
		return r, nil, fmt.Errorf("writing the keys: %w", err)
	}
	for _, l := range loads() {
		progress(l.name)
		f, err := l.measure(ctx, e, &o, pool)
		if err != nil {
			return r, nil, fmt.Errorf("%s: %w", l.name, err)
		}
		r.Loads = append(r.Loads, f)
	}
	if err := w.commit(nil, kvstore.Sync); err != nil {
		return r, nil, err
	}
	r.Stalled = e.Stats().Stalled.Seconds()
	r.RSS, r.PeakRSS = self.Memory()
	if Durable(o.Engine) {
		r.DiskBytes = diskBytes(o.Dir)
	}
	return r, e.Close, nil
}

// fill writes each key once, in batches as large as those of a busy shard.
func fill(ctx context.Context, w *worker) error {
	const chunk = 256
	for first := uint64(0); first < w.o.Keys; first += chunk {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var batch []kvstore.Write
		for n := first; n < min(first+chunk, w.o.Keys); n++ {
			batch = append(batch, kvstore.Write{Key: key(n), Value: w.value()})
		}
		if err := w.commit(batch, kvstore.NoSync); err != nil {
			return err
		}
	}
	return w.commit(nil, kvstore.Sync)
}

// timedShare is the share of calls whose latency is measured: one in 16. Reading the clock for
// each call would slow down calls that take less than a microsecond.
const timedShare = 16

// measure runs the load for o.Length.
func (l *load) measure(ctx context.Context, e storage.Engine, o *Options, pool []byte) (Figures, error) {
	runCtx, cancel := context.WithTimeout(ctx, o.Length)
	defer cancel()
	var (
		mu      sync.Mutex // guards f, latencies and failed
		failed  error
		workers sync.WaitGroup
	)
	f, latencies := Figures{Name: l.name}, newHistogram()
	start, startCPU := time.Now(), self.CPU()
	for n := range l.workers {
		workers.Go(func() {
			n, own, err := l.work(runCtx, newWorker(e, o, pool, uint64(n)+1))
			mu.Lock()
			defer mu.Unlock()
			f.Operations += n
			latencies.Merge(own)
			failed = errors.Join(failed, err)
		})
	}
	workers.Wait()
	elapsed, cpu := time.Since(start), self.CPU()-startCPU
	f.Rate = float64(f.Operations) / elapsed.Seconds()
	f.P50, f.P99 = float64(latencies.ValueAtQuantile(50))/1e3, float64(latencies.ValueAtQuantile(99))/1e3
	if f.Operations > 0 {
		f.CPU = float64(cpu.Nanoseconds()) / 1e3 / float64(f.Operations)
	}
	return f, errors.Join(failed, ctx.Err())
}

// newHistogram returns a histogram for latencies up to a minute, in microseconds.
func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, time.Minute.Microseconds(), 2)
}

// work calls run until ctx ends, but at least once.
func (l *load) work(ctx context.Context, w *worker) (operations int64, latencies *hdrhistogram.Histogram, err error) {
	latencies = newHistogram()
	for i := 0; i == 0 || ctx.Err() == nil; i++ {
		timed := i%timedShare == 0
		start := time.Time{}
		if timed {
			start = time.Now()
		}
		n, err := l.run(w)
		if err != nil {
			return operations, latencies, err
		}
		if timed {
			_ = latencies.RecordValue(min(max(1, time.Since(start).Microseconds()), time.Minute.Microseconds())) // it only fails out of bounds
		}
		operations += int64(n)
	}
	return operations, latencies, nil
}

// Reopen opens the store of a killed process. It returns an error if one of every hundredth key
// is missing.
func Reopen(o Options) (Opened, error) {
	start := time.Now()
	e, err := o.open()
	if err != nil {
		return Opened{}, err
	}
	opened := Opened{Milliseconds: float64(time.Since(start).Microseconds()) / 1e3}
	opened.RSS, _ = self.Memory()
	for n := uint64(0); n < o.Keys && err == nil; n += 100 {
		if _, err = e.Get(key(n)); err != nil {
			err = fmt.Errorf("read key %q, which was durable: %w", key(n), err)
		}
	}
	return opened, errors.Join(err, e.Close())
}
