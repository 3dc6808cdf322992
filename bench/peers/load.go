package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// figures are the results of one phase: one operation with one number of callers.
type figures struct {
	Store   string    `json:"store"`
	Op      string    `json:"op"`
	Size    int       `json:"size"`
	Callers int       `json:"callers"`
	Ops     int       `json:"ops"`
	Errors  int       `json:"errors"`
	Rate    float64   `json:"ops_s"`
	Mean    float64   `json:"mean_ms"`
	P50     float64   `json:"p50_ms"`
	P99     float64   `json:"p99_ms"`
	P999    float64   `json:"p999_ms"`
	Max     float64   `json:"max_ms"`
	Servers float64   `json:"cpu_us_servers"` // CPU time of all servers for each operation
	Client  float64   `json:"cpu_us_client"`
	IRQ     float64   `json:"irq_us"` // CPU time of interrupts for each operation; no process is charged for it
	Memory  []float64 `json:"memory_mib"`
	Others  float64   `json:"others_percent"` // share of the CPU time that other processes and the host used
}

// load is the load on a store.
type load struct {
	dir     string // parent of the data directories
	size    int
	json    bool // values are JSON documents, and not random bytes
	callers []int
	ops     []string // empty: all operations of the store
	keys    int
	warm    time.Duration // load before each phase that is not measured
	phase   time.Duration
}

const (
	maxWriters = 512 // callers that write all keys before the first phase
	opTimeout  = 10 * time.Second
)

func keyOf(i int) string { return bench.KeyName(uint64(i)) }

// numberOf returns the number of a key of keyOf.
func numberOf(key string) (int, error) {
	return strconv.Atoi(strings.TrimPrefix(key, bench.DefaultPrefix))
}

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
	f, err := l.timed(s, l.loadOf(callers[:n], op, 0))
	f.Op, f.Size, f.Callers = op, l.size, n
	return f, err
}

// complete returns the options with the keys of l, and with what all loads of this program share.
func (l load) complete(o bench.Options, callers int) bench.Options {
	o.Keys, o.Callers, o.Timeout, o.Seed, o.RetryFill = uint64(l.keys), callers, opTimeout, rand.Uint64(), true
	return o
}

// loadOf returns a load in which each caller does an operation on random keys. stored keys exist before its fill.
func (l load) loadOf(callers []caller, op string, stored int) *bench.Load {
	reads := op == "get"
	o := bench.Options{Stored: uint64(stored), ValueBytes: l.size, JSON: l.json && !reads}
	return bench.NewFunc(func(ctx context.Context, i int, key string, value []byte) error {
		n, err := callers[i].do(ctx, op, key, value)
		if err == nil && reads && n != l.size {
			return fmt.Errorf("read %d bytes of %d", n, l.size)
		}
		return err
	}, l.complete(o, len(callers)))
}

// fill writes all keys.
func (l load) fill(callers []caller) error { return l.fillFrom(0, callers) }

// fillFrom is fill without the keys before first.
func (l load) fillFrom(first int, callers []caller) error {
	_, err := l.loadOf(callers, "put", first).Fill(context.Background(), showFill)
	return err
}

// showFill prints the progress of a fill every ten seconds.
func showFill(p bench.Progress) {
	if int(p.Elapsed.Seconds())%10 == 9 {
		fmt.Fprintf(os.Stderr, "%d of %d keys are written\n", p.Done, p.Total)
	}
}

// showErrors prints an error of each kind that a run had.
func showErrors(r *bench.Result) {
	for _, kind := range r.Kinds() {
		fmt.Fprintf(os.Stderr, "%d errors, such as: %s\n", r.ErrorsByKind[kind], r.Examples[kind])
	}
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
		time.Sleep(interval) // real time: the interval in which CPU time is measured
	}
	return nil
}

// timed runs a load for the warm-up and for a phase. It measures the CPU time of the processes and of the machine in the phase.
func (l load) timed(s store, run *bench.Load) (f figures, err error) {
	if l.warm > 0 {
		if _, err := run.Run(context.Background(), bench.Plan{Duration: l.warm}); err != nil {
			return f, err
		}
	}
	began := time.Now()
	before, err := readUsage(s.pids())
	if err != nil {
		return f, err
	}
	r, err := run.Run(context.Background(), bench.Plan{Duration: l.phase})
	if err != nil {
		return f, err
	}
	after, err := readUsage(s.pids())
	if err != nil {
		return f, err
	}
	showErrors(r)
	f = figures{
		Ops: int(r.Operations), Errors: int(r.Errors), Rate: round(r.Rate),
		Mean: r.Latency.Mean, P50: r.Latency.P50, P99: r.Latency.P99, P999: r.Latency.P999, Max: r.Latency.Max,
	}
	for _, pid := range s.pids() {
		f.Memory = append(f.Memory, round(memoryMiB(pid)))
	}
	servers, client, each := after.servers-before.servers, after.client-before.client, 1e6/float64(max(f.Ops, 1))
	f.Servers, f.Client = round(servers*each), round(client*each)
	f.IRQ = round((after.interrupts - before.interrupts) * each)
	others := max(after.processes-before.processes-servers-client, 0) + after.stolen - before.stolen
	f.Others = min(100, round(100*others/time.Since(began).Seconds()/float64(runtime.NumCPU()))) // ticks are not exact
	return f, nil
}

func round(f float64) float64 { return float64(int(f*10+.5)) / 10 }
