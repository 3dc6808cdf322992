//go:build long

package cluster

import (
	"bytes"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// BenchmarkListKeys measures `dynamo keys` with three nodes as processes on loopback: 200,000 keys of 100
// bytes, with values of 100 bytes. They are as close to each other as a million keys in 1024 partitions.
// cpu-µs/key is the CPU time of the three nodes.
func BenchmarkListKeys(b *testing.B) {
	const keys = 200_000
	program := mustBinary(b)
	workers := startThreeWorkers(b, workerSpec{Engine: "pebble", Partitions: 256})
	for i, w := range workers {
		w.begin(job{Op: "fill", Callers: 64, Ops: share(keys, i), ValueBytes: 100})
	}
	for _, w := range workers {
		w.end()
	}
	for _, w := range workers { // a node that was busy gives background work less time for up to 40 s
		eventually.SucceedsWithin(b, time.Minute, time.Second, "the nodes to be idle", func() error {
			s, err := testclient.At(w.addr).Status(b.Context())
			if err != nil {
				return err
			}
			return unless(!s.Background.Throttled, "background work is reduced: %+v", s.Background)
		})
	}
	cpu := measureCPU(workers, func() {
		for b.Loop() {
			out, err := exec.CommandContext(b.Context(), program, "keys", "list-", "--addr", workers[0].addr).Output()
			if lines := bytes.Count(out, []byte("\n")); err != nil || lines != keys {
				b.Fatalf("%d keys of %d are listed: %v", lines, keys, err)
			}
		}
	})
	b.ReportMetric(float64(cpu.Nanoseconds())/1e3/float64(b.N*keys), "cpu-µs/key")
	b.ReportMetric(float64(b.N*keys)/b.Elapsed().Seconds(), "keys/s")
}

// listedBenchKey returns a key of 100 bytes that begins with the name of a node.
func listedBenchKey(node string, i int64) string {
	number := strconv.FormatInt(i, 10)
	return "list-" + node + string(bytes.Repeat([]byte("0"), 95-len(node)-len(number))) + number
}
