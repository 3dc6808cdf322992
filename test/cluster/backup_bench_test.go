//go:build long && linux

package cluster

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/enginebench"
)

// BenchmarkBackup measures `dynamo backup`, and `dynamo restore` into an empty cluster. Both clusters have three
// nodes as processes on loopback, without a limit for background work. The values of 1 KiB do not compress.
//
//	…-MB/s       bytes of the values a second
//	…-MiB        highest memory of the command
//	…-nodes-MiB  memory of the largest node afterwards; filled-nodes-MiB: before the backup
//	engine       restored keys a second, as a part of the synced puts a second of the engine alone, divided by N
func BenchmarkBackup(b *testing.B) {
	const replicas = 3
	alone := engineAlone(b)
	for _, keys := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			var out, in transfer
			filled := int64(0)
			for b.Loop() {
				file := filepath.Join(b.TempDir(), "full.bak")
				from := startThreeWorkers(b, workerSpec{Engine: "pebble", Unlimited: true})
				for i, w := range from {
					w.begin(job{Op: "fill", Callers: 64, Ops: share(keys, i), ValueBytes: 1024})
				}
				for _, w := range from {
					w.end()
				}
				filled = max(filled, largest(from))
				out.measure(b, from, "backup", file)
				in.measure(b, startThreeWorkers(b, workerSpec{Engine: "pebble", Unlimited: true}), "restore", file)
			}
			b.ReportMetric(float64(filled>>20), "filled-nodes-MiB")
			out.report(b, "backup", keys)
			rate := in.report(b, "restore", keys)
			b.ReportMetric(rate/(alone/replicas), "engine")
		})
	}
}

// transfer is the sum of several backups or restorations.
type transfer struct {
	took          time.Duration
	memory, nodes int64 // bytes, the highest of all
}

// measure runs a command that transfers all data.
func (m *transfer) measure(b *testing.B, workers []*worker, args ...string) {
	b.Helper()
	program := mustBinary(b)
	cmd := exec.CommandContext(b.Context(), program, append(args, "--addr", workers[0].addr)...)
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	m.took += time.Since(began)
	if used, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		m.memory = max(m.memory, used.Maxrss<<10)
	}
	m.nodes = max(m.nodes, largest(workers))
}

// largest returns the memory of the largest node, in bytes.
func largest(workers []*worker) (size int64) {
	for _, w := range workers {
		size = max(size, w.do(job{Op: "usage"}).RSS)
	}
	return size
}

// report reports the figures, and returns the number of keys a second.
func (m *transfer) report(b *testing.B, name string, keys int) (rate float64) {
	b.Helper()
	rate = float64(b.N*keys) / m.took.Seconds()
	b.ReportMetric(rate*1024/1e6, name+"-MB/s")
	b.ReportMetric(float64(m.memory>>20), name+"-MiB")
	b.ReportMetric(float64(m.nodes>>20), name+"-nodes-MiB")
	return rate
}

// engineAlone returns the synced puts a second of the engine with 64 writers.
func engineAlone(b *testing.B) float64 {
	b.Helper()
	program := mustBinary(b)
	out, err := exec.CommandContext(b.Context(), program, "bench", "engines", "--dir", b.TempDir(), "--engine", "pebble", "--json").Output()
	var report struct{ Engines []enginebench.Report }
	if err == nil {
		err = json.Unmarshal(out, &report)
	}
	if err != nil {
		b.Fatal(err)
	}
	for _, load := range report.Engines[0].Loads {
		if load.Name == "synced put, 64 writers" {
			return load.Rate
		}
	}
	b.Fatalf("the engine was not measured: %s", out)
	return 0
}
