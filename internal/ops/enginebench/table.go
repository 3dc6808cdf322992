package enginebench

import (
	"fmt"
	"slices"
	"strings"
)

// none is the text of a cell without a value.
const none = "-"

// Table returns a table with a column for each report.
func Table(reports []Report) string {
	if len(reports) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d keys, values of %d bytes that do not compress, random keys\n\n", reports[0].Keys, reports[0].ValueBytes)
	row := func(label string, cell func(*Report) string) {
		fmt.Fprintf(&b, "%-29s", label) // the width of the longest label
		for i := range reports {
			fmt.Fprintf(&b, "%11s", cell(&reports[i]))
		}
		b.WriteByte('\n')
	}
	eachLoad := func(format string, figure func(Figures) float64) {
		for _, l := range loads() {
			row("  "+l.name, func(r *Report) string { return r.ofLoad(l.name, format, figure) })
		}
	}
	row("operations per second", func(r *Report) string { return r.Engine })
	eachLoad("%.0f", func(f Figures) float64 { return f.Rate })
	b.WriteString("\nCPU time per operation, µs\n")
	eachLoad("%.1f", func(f Figures) float64 { return f.CPU })
	b.WriteString("\np99 latency, ms\n")
	eachLoad("%.2f", func(f Figures) float64 { return f.P99 })
	b.WriteString("\nthe store\n")
	row("  opened after a kill, ms", opened(func(o *Opened) string { return fmt.Sprintf("%.0f", o.Milliseconds) }))
	row("  memory after that, MiB", opened(func(o *Opened) string { return mebibytes(o.RSS) }))
	row("  memory after the loads, MiB", func(r *Report) string { return mebibytes(r.RSS) })
	row("  peak memory, MiB", func(r *Report) string { return mebibytes(r.PeakRSS) })
	row("  disk after the loads, MiB", func(r *Report) string { return mebibytes(r.DiskBytes) })
	row("  puts had to wait for it, s", func(r *Report) string { return fmt.Sprintf("%.1f", r.Stalled) })
	return b.String()
}

// ofLoad returns the cell with a figure of the load with this name.
func (r *Report) ofLoad(name, format string, figure func(Figures) float64) string {
	if i := slices.IndexFunc(r.Loads, func(f Figures) bool { return f.Name == name }); i >= 0 {
		return fmt.Sprintf(format, figure(r.Loads[i]))
	}
	return none
}

// opened returns the cells of a row about opening the store, which only durable engines have.
func opened(cell func(*Opened) string) func(*Report) string {
	return func(r *Report) string {
		if r.Open == nil {
			return none
		}
		return cell(r.Open)
	}
}

func mebibytes(n int64) string {
	if n == 0 {
		return none
	}
	return fmt.Sprint((n + 1<<19) >> 20)
}
