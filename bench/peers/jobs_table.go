package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// compareJobs returns the table of the jobs in Markdown.
func (r rounds) compareJobs() string {
	var counts []int
	for p := range r {
		counts = append(counts, p.callers)
	}
	slices.Sort(counts)
	var out strings.Builder
	out.WriteString("| callers | job | a second | guarded | Redis | server CPU µs | guarded | Redis | rate against Redis | guarded against ordinary |\n")
	out.WriteString("|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	for _, callers := range slices.Compact(counts) {
		r.writeJobs(&out, callers, "")
		r.writeJobs(&out, callers, tlsSuffix)
	}
	return out.String()
}

// The columns of a jobRow.
const (
	ordinaryColumn = iota
	guardedColumn
	redisColumn
	jobColumns
)

// jobRow has the figures of this tree, for both kinds of keys, and of Redis. A missing figure is 0.
type jobRow struct{ rates, times [jobColumns]float64 }

// writeJobs writes the rows of one setup, and the geometric mean of its jobs that write.
func (r rounds) writeJobs(out *strings.Builder, callers int, suffix string) {
	write := func(name string, row jobRow) {
		cells := []string{fmt.Sprintf("%d%s", callers, suffix), name}
		for _, n := range slices.Concat(row.rates[:], row.times[:]) {
			cells = append(cells, cell("%.0f", n))
		}
		ordinary := row.rates[ordinaryColumn]
		cells = append(cells, cell("%.2f ×", ordinary/row.rates[redisColumn]), cell("%.2f ×", row.rates[guardedColumn]/ordinary))
		fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
	}
	var writing []jobRow
	for _, name := range jobNames() {
		row := r.jobRow(name, callers, suffix)
		if row == (jobRow{}) {
			continue
		}
		write(name, row)
		if countsAsWrite(name) {
			writing = append(writing, row)
		}
	}
	if len(writing) > 1 {
		write(fmt.Sprintf("geometric mean of %d jobs that write", len(writing)), geometricMean(writing))
	}
}

// jobRow returns the medians of a job or of goPut.
func (r rounds) jobRow(name string, callers int, suffix string) (row jobRow) {
	stores := []string{ordinaryColumn: thisTree + suffix, guardedColumn: guardedTree + suffix, redisColumn: jobsPeer + suffix}
	for p := range r {
		if i := slices.Index(stores, p.store); i >= 0 && p.op == name && p.callers == callers {
			row.rates[i], row.times[i] = r.median(p, rate), r.median(p, serverTime)
		}
	}
	return row
}

// cell formats a number. It returns nothing for a missing figure, and for a ratio with one.
func cell(format string, n float64) string {
	if n == 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return ""
	}
	return fmt.Sprintf(format, n)
}

func geometricMean(rows []jobRow) jobRow {
	mean, exponent := jobRow{[jobColumns]float64{1, 1, 1}, [jobColumns]float64{1, 1, 1}}, 1/float64(len(rows))
	for _, row := range rows {
		for i := range row.rates {
			mean.rates[i] *= math.Pow(row.rates[i], exponent)
			mean.times[i] *= math.Pow(row.times[i], exponent)
		}
	}
	return mean
}
