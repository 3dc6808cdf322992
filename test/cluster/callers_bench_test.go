//go:build long

package cluster

import (
	"encoding/json"
	"flag"
	"os/exec"
	"sort"
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

var callersProgram = flag.String("callers.program", "", "absolute path of the program for BenchmarkCallers; empty builds that of the working tree")

// BenchmarkCallers finds the highest number of callers that get no error, if each waits for its replies. Each try runs dynamo bench for
// five seconds on three new nodes with default settings, and writes values of 1 KiB. The result is one of the steps below, or 0.
func BenchmarkCallers(b *testing.B) {
	steps := []int{125, 250, 375, 500, 750, 1000, 1500, 2000, 3000, 4000, 6000, 8000, 10_000, 12_000, 16_000}
	program := *callersProgram
	if program == "" {
		program = mustBinary(b)
	}
	for _, way := range []struct {
		name  string
		flags []string
	}{
		{"redis", []string{"--job", "save"}},
		{"http", []string{"--op", "put", "--protocol", "http"}},
		{"client", []string{"--op", "put", "--protocol", "grpc"}},
	} {
		b.Run(way.name, func(b *testing.B) {
			most := 0
			if n := sort.Search(len(steps), func(i int) bool { return !servesCallers(b, program, steps[i], way.flags) }); n > 0 {
				most = steps[n-1]
			}
			b.ReportMetric(float64(most), "callers")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// servesCallers reports whether so many callers get no error, neither in the first burst, which writes the keys, nor afterwards.
func servesCallers(b *testing.B, program string, callers int, flags []string) bool {
	b.Helper()
	args := append([]string{"bench", "--self", "--json", "--keys", "20000", "--duration", "5s", "--concurrency", strconv.Itoa(callers)}, flags...)
	out, err := compiled.Output(exec.CommandContext(b.Context(), program, args...))
	var report bench.Report
	if json.Unmarshal([]byte(out), &report) != nil { // the keys could not be written
		b.Logf("%5d callers: %v", callers, err)
		return false
	}
	b.Logf("%5d callers: %.0f/s, p50 %.0f ms, slowest %.0f ms; errors in the first burst %v, afterwards %v",
		callers, report.Rate, report.Latency.P50, report.Latency.Max, report.Load.ErrorsByKind, report.ErrorsByKind)
	return report.Load.Errors+report.Errors == 0
}
