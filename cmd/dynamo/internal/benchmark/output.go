package benchmark

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/plot"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/usage"
	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

// watch runs a phase and adds its result to the report, with the resources that the nodes
// and this program have used. It asks the nodes at the end even if ctx has ended.
func (b *benchmark) watch(ctx context.Context, report *bench.Report, run func() (*bench.Result, error)) (err error) {
	nodes := usage.New(b.addrs, b.secure)
	nodes.Begin(ctx)
	own := self.CPU()
	if report.Result, err = run(); err != nil {
		return err
	}
	report.GeneratorCPU = (self.CPU() - own).Seconds()
	report.AddUsage(nodes.End(context.WithoutCancel(ctx)))
	return nil
}

// print prints the report and then writes the plot, so that the report is printed even if
// the plot fails.
func (b *benchmark) print(cmd *cobra.Command, r *bench.Report) error {
	var result any = r
	if b.timeline {
		result = struct {
			*bench.Report
			Timeline []bench.Point `json:"timeline"`
		}{r, r.Timeline}
	}
	if err := cli.PrintResult(cmd, b.asJSON, result, r.Table()); err != nil || b.plot == "" {
		return err
	}
	image := plot.SVG(plot.Chart{Title: r.Title(), Points: r.Timeline, Marks: r.Marks})
	if err := os.WriteFile(b.plot, image, 0o644); err != nil { //nolint:gosec // an image may be read by anybody
		return cli.Exitf(cli.ExitUsage, "write the plot: %w", err)
	}
	return nil
}

// ofLoad returns the function that shows the progress of a phase of dynamo bench, which
// calls it once a second. It returns nil if progress is off.
func ofLoad(p *cli.Progress, phase string) func(bench.Progress) {
	if p.Off {
		return nil
	}
	p.Begin(phase)
	return func(q bench.Progress) {
		share, far := cli.ShareOf(q.Elapsed, q.Duration), fmt.Sprintf("%v of %v", q.Elapsed.Round(time.Second), q.Duration)
		if q.Total > 0 {
			share, far = cli.ShareOf(q.Done, q.Total), fmt.Sprintf("%d of %d", q.Done, q.Total)
		}
		p.Show(share, fmt.Sprintf("%s: %s, %.0f operations/s, p50 %.2f ms, p99 %.2f ms, %d errors",
			phase, far, q.Last.Rate, q.Last.P50, q.Last.P99, q.Last.Errors))
	}
}
