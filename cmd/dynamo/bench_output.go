package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/bench"
	"github.com/dynamo-kv/dynamo/internal/bench/plot"
	"github.com/dynamo-kv/dynamo/internal/bench/usage"
	"github.com/dynamo-kv/dynamo/internal/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/self"
)

// watch runs a phase and adds its result to the report, with the resources that the nodes
// and this program have used. It asks the nodes at the end even if ctx has ended.
func (b *benchmark) watch(ctx context.Context, report *bench.Report, run func() (*bench.Result, error)) (err error) {
	nodes := usage.New(b.addrs, nodehttp.Options{TLS: b.secure, User: b.user})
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
	if err := b.printReport(cmd, r); err != nil || b.plot == "" {
		return err
	}
	image := plot.SVG(plot.Chart{Title: r.Title(), Points: r.Timeline, Marks: r.Marks})
	if err := os.WriteFile(b.plot, image, 0o644); err != nil { //nolint:gosec // an image may be read by anybody
		return exitf(exitUsage, "write the plot: %w", err)
	}
	return nil
}

func (b *benchmark) printReport(cmd *cobra.Command, r *bench.Report) error {
	if !b.json {
		return write(cmd, []byte(r.Table()))
	}
	if b.timeline {
		return printJSON(cmd, struct {
			*bench.Report
			Timeline []bench.Point `json:"timeline"`
		}{r, r.Timeline})
	}
	return printJSON(cmd, r)
}
