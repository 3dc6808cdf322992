package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// figures are the results of one phase: one operation with one number of callers.
type figures struct {
	Store   string    `json:"store"`
	Op      string    `json:"op"`
	Size    int       `json:"size"`
	Callers int       `json:"callers"`
	Ops     int       `json:"ops"`
	Errors  int       `json:"errors"`
	Error   string    `json:"error,omitempty"`
	Rate    float64   `json:"ops_s"`
	Thirds  []float64 `json:"ops_s_thirds"` // the rate in each third of the phase
	Mean    float64   `json:"mean_ms"`
	P50     float64   `json:"p50_ms"`
	P99     float64   `json:"p99_ms"`
	P999    float64   `json:"p999_ms"`
	Max     float64   `json:"max_ms"`
	Servers float64   `json:"cpu_us_servers"` // CPU time of all servers for each operation
	Client  float64   `json:"cpu_us_client"`
	IRQ     float64   `json:"irq_us"` // CPU time of interrupts for each operation; no process is charged for it
	Memory  []float64 `json:"memory_mib"`
	IdleKiB float64   `json:"idle_kib,omitempty"` // memory of the server for each idle connection
	Others  float64   `json:"others_percent"`     // share of the CPU time that other processes and the host used
}

// load is the load on a store.
type load struct {
	dir     string // parent of the data directories
	size    int
	callers []int
	ops     []string // empty: all operations of the store
	keys    int
	warm    time.Duration // load before each phase that is not measured
	phase   time.Duration
	rate    float64 // operations a second of all callers; 0: each begins its next one at once
}

const (
	maxWriters  = 512       // callers that write all keys before the first phase
	maxWriting  = 16 << 20  // bytes that they send at once; more would time out on a slow disk
	keysPerLine = 1_000_000 // of the progress of these writes
)

func keyOf(i int) string { return fmt.Sprintf("key-%08d", i) }

// withServers starts the servers of a store for a number of callers, calls use, and removes the servers and their data.
func (l load) withServers(name string, s store, callers int, use func() error) error {
	dir, err := os.MkdirTemp(l.dir, "peer-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	defer s.stop()
	if err := s.start(dir, callers); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	return use()
}

// withKeys starts a store for at least n callers, writes all keys, and calls use.
func (l load) withKeys(name string, n int, use func(store, []caller) error) error {
	s, n := stores()[name], max(n, maxWriters)
	return l.withServers(name, s, n, func() error {
		callers := callersOf(s, n)
		if err := l.fill(callers); err != nil {
			return fmt.Errorf("write the keys of %s: %w", name, err)
		}
		if err := settle(s); err != nil {
			return err
		}
		return use(s, callers)
	})
}

func callersOf(s store, n int) []caller {
	callers := make([]caller, n)
	for i := range callers {
		callers[i] = s.caller(i)
	}
	return callers
}

// measure starts a store, writes all keys, and calls each with the results of each phase.
func (l load) measure(name string, each func(figures)) error {
	return l.withKeys(name, slices.Max(l.callers), func(s store, callers []caller) error {
		ops := l.ops
		if len(ops) == 0 {
			ops = s.ops()
		}
		for _, n := range l.callers {
			for _, op := range ops {
				f, err := l.measurePhase(s, callers, n, op)
				if err != nil {
					return err
				}
				f.Store = name
				each(f)
			}
		}
		return nil
	})
}

// measurePhase lets n callers do an operation.
func (l load) measurePhase(s store, callers []caller, n int, op string) (figures, error) {
	switch op {
	case opPaced:
		return l.measurePaced(s, callers, n)
	case opBesideIdle:
		return l.measureBesideIdle(s, callers[:n])
	}
	l.run(callers[:n], op, l.warm)
	return l.timed(s, callers[:n], op)
}

// value returns a random value.
func value(size int, rng *rand.Rand) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// fill writes all keys. If callers fail, it returns the error of one.
func (l load) fill(callers []caller) error { return l.fillFrom(0, callers) }

// fillFrom is fill without the keys before first.
func (l load) fillFrom(first int, callers []caller) error {
	callers = callers[:min(len(callers), maxWriters, max(maxWriting/l.size, 1))]
	errs := make([]error, len(callers))
	var all sync.WaitGroup
	for i, c := range callers {
		all.Go(func() {
			v := value(l.size, rand.New(rand.NewPCG(1, uint64(i))))
			for k := first + i; k < l.keys && errs[i] == nil; k += len(callers) {
				if k > 0 && k%keysPerLine == 0 {
					fmt.Fprintf(os.Stderr, "%d of %d keys are written\n", k, l.keys)
				}
				errs[i] = retry(10*time.Second, func(ctx context.Context) error {
					_, err := c.do(ctx, "put", keyOf(k), v)
					return err
				})
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// settle waits until the servers have finished the background work after the first writes, so
// that it does not slow down the first phase. That takes minutes if there are many keys.
func settle(s store) error {
	const (
		interval = 500 * time.Millisecond
		idle     = 0.05 // of a core
		longest  = 10 * time.Minute
	)
	last := -1.0
	for range longest / interval {
		used, err := cpuSeconds(s.pids()...)
		if err != nil {
			return err
		}
		if last >= 0 && used-last < idle*interval.Seconds() {
			return nil
		}
		last = used
		<-time.After(interval)
	}
	return nil
}

// done describes a successful operation: its end, since the start of the phase, and its duration.
type done struct{ at, took time.Duration }

type result struct {
	done   []done
	errors int
	err    error
	took   time.Duration
}

// run lets each caller do one operation after another until length has passed. With a rate, the time of an operation counts
// from when it was due.
func (l load) run(callers []caller, op string, length time.Duration) result {
	results := make([]result, len(callers))
	start := time.Now()
	ctx, cancel := context.WithDeadline(context.Background(), start.Add(length+10*time.Second))
	defer cancel()
	var all sync.WaitGroup
	var turns atomic.Int64
	for i, c := range callers {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(start.UnixNano()), uint64(i)))
			v := value(l.size, rng)
			for r := &results[i]; ; {
				begun := time.Now()
				if l.rate > 0 {
					begun = start.Add(time.Duration(float64(turns.Add(1)) / l.rate * float64(time.Second)))
					<-time.After(time.Until(begun))
				}
				if begun.Sub(start) >= length {
					return
				}
				n, err := c.do(ctx, op, keyOf(rng.IntN(l.keys)), v)
				took := time.Since(begun)
				if err == nil && (op == "get" || op == "sget") && n != l.size {
					err = fmt.Errorf("read %d bytes of %d", n, l.size)
				}
				if err != nil {
					r.errors, r.err = r.errors+1, err
					continue
				}
				r.done = append(r.done, done{begun.Sub(start) + took, took})
			}
		})
	}
	all.Wait()
	whole := result{took: time.Since(start)}
	for _, r := range results {
		whole.done = append(whole.done, r.done...)
		whole.errors += r.errors
		whole.err = cmp.Or(whole.err, r.err)
	}
	return whole
}

// timed runs a phase and measures the CPU time of the processes and of the machine.
func (l load) timed(s store, callers []caller, op string) (figures, error) {
	f := figures{Op: op, Size: l.size, Callers: len(callers)}
	before, err := readUsage(s.pids())
	if err != nil {
		return f, err
	}
	r := l.run(callers, op, l.phase)
	after, err := readUsage(s.pids())
	if err != nil {
		return f, err
	}
	for _, pid := range s.pids() {
		f.Memory = append(f.Memory, round(memoryMiB(pid)))
	}
	servers, client, each := after.servers-before.servers, after.client-before.client, 1e6/float64(max(len(r.done), 1))
	f.Servers, f.Client = round(servers*each), round(client*each)
	f.IRQ = round((after.interrupts - before.interrupts) * each)
	others := max(after.processes-before.processes-servers-client, 0) + after.stolen - before.stolen
	f.Others = round(100 * others / r.took.Seconds() / float64(runtime.NumCPU()))
	f.fill(r)
	return f, nil
}

// fill sets the rates and times that the callers measured.
func (f *figures) fill(r result) {
	f.Ops, f.Errors = len(r.done), r.errors
	if r.err != nil {
		f.Error = r.err.Error()
	}
	f.Rate = round(float64(f.Ops) / r.took.Seconds())
	f.Thirds = make([]float64, 3)
	times := make([]time.Duration, len(r.done))
	for i, d := range r.done {
		times[i] = d.took
		f.Mean += d.took.Seconds() * 1e3 / float64(len(r.done))
		f.Thirds[min(int(3*d.at/r.took), 2)]++
	}
	for i := range f.Thirds {
		f.Thirds[i] = round(f.Thirds[i] * 3 / r.took.Seconds())
	}
	at := func(part float64) float64 { return float64(percentile(times, part).Microseconds()) / 1e3 }
	f.P50, f.P99, f.P999, f.Max = at(.5), at(.99), at(.999), at(1)
}

// percentile sorts times, and returns the one that a part of them does not exceed.
func percentile(times []time.Duration, part float64) time.Duration {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[int(float64(len(times)-1)*part)].Round(time.Microsecond)
}

func round(f float64) float64 { return float64(int(f*10+.5)) / 10 }
