package benchmark

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/clitest"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// simulateLoad simulates the writing of three keys and a run of three seconds.
func simulateLoad(p *cli.Progress) {
	load, last := ofLoad(p, "load"), bench.Point{Rate: 1000, P50: 1.5, P99: 12, Errors: 1}
	for i := range uint64(3) {
		load(bench.Progress{Done: i + 1, Total: 3, Last: last})
	}
	run := ofLoad(p, "run")
	for i := range time.Duration(3) {
		run(bench.Progress{Elapsed: (i + 1) * time.Second, Duration: 3 * time.Second, Last: last})
	}
}

func TestProgress(t *testing.T) {
	const want = `load: 1 of 3, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
load: 2 of 3, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
load: 3 of 3, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
run: 1s of 3s, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
run: 2s of 3s, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
run: 3s of 3s, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors
`
	if got := clitest.Progress(t, false, simulateLoad); got != want {
		t.Errorf("it says\n%s\nwant\n%s", got, want)
	}
	bar := clitest.Progress(t, true, simulateLoad)
	if n := strings.Count(bar, "\r"); n != 9 || strings.Contains(bar, "\n") {
		t.Errorf("the bar is drawn %d times: %q", n, bar)
	}
	for _, want := range []string{"load", "[########################] run: 3s of 3s, 1000 operations/s, p50 1.50 ms, p99 12.00 ms, 1 errors"} {
		if !strings.Contains(bar, "\x1b[?7l"+want+"\x1b[K") {
			t.Errorf("%q is not drawn: %q", want, bar)
		}
	}
}

// TestProgressFlag checks the values of --progress without a terminal.
func TestProgressFlag(t *testing.T) {
	for how, want := range map[string]string{"auto": "", "off": "", "lines": "fill\n"} {
		var out strings.Builder
		p := cli.FlaggedProgress(&out, how)
		p.Show(0, "fill")
		p.End()
		if got := out.String(); got != want {
			t.Errorf("%s: the output is %q, want %q", how, got, want)
		}
		if told := ofLoad(p, "run") != nil; told != (how == "lines") {
			t.Errorf("%s: the progress of a load is shown: %v", how, told)
		}
	}
}
