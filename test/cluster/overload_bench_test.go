//go:build long

package cluster

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// residentBytes returns the resident memory of this process.
func residentBytes() int64 {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(b))
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return 0
	}
	return pages * int64(os.Getpagesize())
}

const (
	// overloadRounds is the number of times that BenchmarkOverload measures each load. It
	// compares medians, because other programs on the machine affect single measurements.
	overloadRounds = 3
	// overloadLength is the duration of each load. It is many times what the nodes need to adapt
	// their limits.
	overloadLength = 3 * time.Second
)

// overload is the result of one load of BenchmarkOverload.
type overload struct {
	floodResult

	CPU time.Duration // CPU time of the nodes
	RSS int64         // memory of the nodes at the end, in bytes
}

// perCPU returns the successful requests for each second of the nodes' CPU time. It does not
// depend on the CPU time that other programs take.
func (o *overload) perCPU() float64 { return float64(o.OK) / o.CPU.Seconds() }

func (o *overload) String() string {
	return fmt.Sprintf("%.0f/s ok, %.1f µs CPU each, %.0f %% of the core, %v; %d MiB",
		o.goodput(), float64(o.CPU.Microseconds())/float64(o.OK), 100*o.CPU.Seconds()/o.Took.Seconds(), &o.floodResult, o.RSS>>20)
}

// BenchmarkOverload measures which part of the peak goodput remains if clients send several times
// as many requests. Three nodes with N=3, R=W=2 and the memory engine run as processes on one
// core, and this process sends the load from another core. It sends puts of 100 bytes through all
// nodes, at a fixed rate and with a timeout of half a second.
//
// The peak is the best goodput with callers that wait for each response.
func BenchmarkOverload(b *testing.B) {
	const size = 100
	var workers []*worker
	onCore(b, 0, func() { workers = startWorkers(b, "memory", size) })
	moveToCore(b, 1)
	var addrs []string
	for _, w := range workers {
		addrs = append(addrs, w.addr)
	}
	all := newFlooders(b, addrs, size)
	measure := func(name string, do func(f *flooder) error) overload {
		var o overload
		o.CPU = measureCPU(workers, func() {
			var err error
			if o.floodResult, err = flood(all, do); err != nil {
				b.Fatal(err)
			}
		})
		for _, w := range workers {
			o.RSS += w.do(job{Op: "usage"}).RSS
		}
		b.Logf("%-20s %v", name, &o)
		return o
	}
	times := []float64{1, 2, 3, 5}
	goodput, perCPU := make([][]float64, len(times)), make([][]float64, len(times))
	for range overloadRounds {
		peak, best := 0.0, 0.0
		for _, n := range []int64{32, 128} {
			o := measure(strconv.Itoa(len(all)*int(n))+" waiting callers", func(f *flooder) error { return f.keepPending(n, overloadLength) })
			peak, best = max(peak, o.goodput()), max(best, o.perCPU())
		}
		for i, x := range times {
			rate := x * peak / float64(len(all))
			o := measure(fmt.Sprintf("%g × the peak", x), func(f *flooder) error { return f.sendAtRate(rate, overloadLength) })
			goodput[i], perCPU[i] = append(goodput[i], o.goodput()/peak), append(perCPU[i], o.perCPU()/best)
		}
	}
	for i, x := range times {
		b.Logf("%g × the peak: %.0f %% of its goodput, %.0f %% of its goodput a CPU second (medians of %d)",
			x, 100*median(goodput[i]), 100*median(perCPU[i]), overloadRounds)
		b.ReportMetric(100*median(goodput[i]), fmt.Sprintf("%%-at-%gx", x))
	}
}

func median(all []float64) float64 {
	slices.Sort(all)
	return all[len(all)/2]
}
