package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// phaseOf identifies a phase over several rounds.
type phaseOf struct {
	store, op     string
	size, callers int
}

type rounds map[phaseOf][]figures

// add adds the results of a phase. It returns false if it leaves them out, because other processes used more than
// quiet per cent of the CPU time.
func (r rounds) add(f figures, quiet float64) bool {
	if f.Store == "" || f.Others > quiet {
		return false
	}
	p := phaseOf{f.Store, f.Op, f.Size, f.Callers}
	r[p] = append(r[p], f)
	return true
}

// readRounds reads a file that -out has written.
func readRounds(file string, quiet float64) (rounds, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	all := rounds{}
	n := 0
	for line := range strings.Lines(string(b)) {
		n++
		if strings.TrimSpace(line) == "" {
			continue
		}
		var f figures
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", file, n, err)
		}
		all.add(f, quiet)
	}
	return all, nil
}

// sorted returns one figure of all rounds of a phase in ascending order.
func (r rounds) sorted(p phaseOf, figure func(figures) float64) []float64 {
	var v []float64
	for _, f := range r[p] {
		v = append(v, figure(f))
	}
	slices.Sort(v)
	return v
}

// median returns the median of a figure over the rounds, or 0 if there are none.
func (r rounds) median(p phaseOf, figure func(figures) float64) float64 {
	return medianOf(r.sorted(p, figure))
}

// medianOf returns the median of sorted values, or 0 if there are none.
func medianOf(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// errors returns the number of errors in all rounds of a phase.
func (r rounds) errors(p phaseOf) (n int) {
	for _, f := range r[p] {
		n += f.Errors
	}
	return n
}

func rate(f figures) float64        { return f.Rate }
func p50(f figures) float64         { return f.P50 }
func p99(f figures) float64         { return f.P99 }
func p999(f figures) float64        { return f.P999 }
func serverTime(f figures) float64  { return f.Servers }
func othersShare(f figures) float64 { return f.Others }

// writeMedians prints the medians of all phases as a Markdown table.
func (r rounds) writeMedians(out *strings.Builder) {
	fmt.Fprintln(out, "| bytes | op | callers | store | rounds | ops/s | lowest to highest | p50 ms | p99 ms | p99.9 ms | errors | server CPU µs | client CPU µs | memory MiB | others' CPU |")
	fmt.Fprintln(out, "|--:|---|--:|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|--:|")
	phases := slices.SortedFunc(maps.Keys(r), func(a, b phaseOf) int {
		return cmp.Or(cmp.Compare(a.size, b.size), cmp.Compare(b.op, a.op),
			cmp.Compare(a.callers, b.callers), cmp.Compare(a.store, b.store))
	})
	for _, p := range phases {
		rates := r.sorted(p, rate)
		fmt.Fprintf(out, "| %d | %s | %d | `%s` | %d | %.0f | %.0f to %.0f | %.2f | %.2f | %.2f | %d | %.0f | %.0f | %.0f | %.0f %% |\n",
			p.size, p.op, p.callers, p.store, len(r[p]), r.median(p, rate), rates[0], rates[len(rates)-1],
			r.median(p, p50), r.median(p, p99), r.median(p, p999), r.errors(p), r.median(p, serverTime),
			r.median(p, func(f figures) float64 { return f.Client }), r[p][len(r[p])-1].Memory,
			r.median(p, othersShare))
	}
}
