package enginebench

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Table returns a table with a column for each report.
func Table(reports []Report) string {
	if len(reports) == 0 {
		return ""
	}
	t := table{reports: reports}
	t.loads("operations a second", func(r *Report) string { return r.Engine }, func(f *Figures) string { return fmt.Sprintf("%.0f", f.Rate) })
	t.loads("CPU of an operation, µs", noHeading, func(f *Figures) string { return fmt.Sprintf("%.1f", f.CPU) })
	t.loads("99 of 100 take at most, ms", noHeading, func(f *Figures) string { return fmt.Sprintf("%.2f", f.P99) })
	t.section("the store", noHeading)
	t.row("  opened after a kill, ms", func(r *Report) string {
		return r.opened(func(o *Opened) string { return fmt.Sprintf("%.0f", o.Milliseconds) })
	})
	t.row("  memory after that, MiB", func(r *Report) string {
		return r.opened(func(o *Opened) string { return mebibytes(o.RSS) })
	})
	t.row("  memory after the loads, MiB", func(r *Report) string { return mebibytes(r.RSS) })
	t.row("  memory at most, MiB", func(r *Report) string { return mebibytes(r.PeakRSS) })
	t.row("  disk after the loads, MiB", func(r *Report) string { return mebibytes(r.DiskBytes) })
	t.row("  puts had to wait for it, s", func(r *Report) string { return fmt.Sprintf("%.1f", r.Stalled) })
	return fmt.Sprintf("%d keys, values of %d bytes that do not compress, random keys\n", reports[0].Keys, reports[0].ValueBytes) + t.text()
}

// table is an unfinished table. It consists of sections with a title and rows.
type table struct {
	reports []Report
	rows    [][]string // the first cell of a row is its label; an empty row is a blank line
}

func (t *table) row(label string, cell func(*Report) string) {
	cells := []string{label}
	for i := range t.reports {
		cells = append(cells, cell(&t.reports[i]))
	}
	t.rows = append(t.rows, cells)
}

// loads adds a section with a row for each load.
func (t *table) loads(title string, head func(*Report) string, cell func(*Figures) string) {
	t.section(title, head)
	for _, l := range loads() {
		t.row("  "+l.name, func(r *Report) string { return r.figures(l.name, cell) })
	}
}

func noHeading(*Report) string { return "" }

// section begins a section. head returns the heading of a column.
func (t *table) section(title string, head func(*Report) string) {
	t.rows = append(t.rows, nil)
	t.row(title, head)
}

// text returns the table with labels aligned to the left, and other cells to the right.
func (t *table) text() string {
	width := 0
	for _, cells := range t.rows {
		if len(cells) > 0 {
			width = max(width, utf8.RuneCountInString(cells[0]))
		}
	}
	var b strings.Builder
	for _, cells := range t.rows {
		line := ""
		for i, cell := range cells {
			if i == 0 {
				line = cell + strings.Repeat(" ", width-utf8.RuneCountInString(cell))
				continue
			}
			line += fmt.Sprintf("%11s", cell)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

// none is the text of a cell without a value.
const none = "-"

func (r *Report) figures(name string, cell func(*Figures) string) string {
	for i := range r.Loads {
		if r.Loads[i].Name == name {
			return cell(&r.Loads[i])
		}
	}
	return none
}

func (r *Report) opened(cell func(*Opened) string) string {
	if r.Open == nil {
		return none
	}
	return cell(r.Open)
}

func mebibytes(n int64) string {
	if n == 0 {
		return none
	}
	return fmt.Sprint((n + 1<<19) >> 20)
}
