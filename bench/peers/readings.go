package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// reading is one cell of a table.
type reading struct {
	row  string
	text string
	cost float64 // for a byte or an operation, in any unit; it shows what gets slower with more data
}

// readings are the results of one run.
type readings struct {
	name string // heading of their column
	all  []reading
}

// add adds a result. It prints it at once, because a run takes long.
func (r *readings) add(row string, cost float64, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.all = append(r.all, reading{row, text, cost})
	fmt.Fprintf(os.Stderr, "%s: %s: %s\n", r.name, row, text)
}

// addRequests adds the rate and the CPU time of requests.
func (r *readings) addRequests(row string, f figures) { r.add(row, f.Servers, "%s", describeRate(f)) }

// find returns the result of a row. It is empty if the run has failed before this row.
func (r *readings) find(row string) reading {
	i := slices.IndexFunc(r.all, func(x reading) bool { return x.row == row })
	if i < 0 {
		return reading{}
	}
	return r.all[i]
}

func printReadings(columns ...*readings) error {
	_, err := fmt.Printf("\nMeasured on %s.\n\n%s", machineName(), readingsTable(columns))
	return err
}

// readingsTable returns a Markdown table with a column for each run. If there are several, a further column
// compares the costs of the last and the first.
func readingsTable(columns []*readings) string {
	if len(columns) == 0 {
		return ""
	}
	var out strings.Builder
	head := []string{""}
	for _, c := range columns {
		head = append(head, c.name)
	}
	if len(columns) > 1 {
		head = append(head, "cost, last to first")
	}
	fmt.Fprintf(&out, "| %s |\n|---|%s\n", strings.Join(head, " | "), strings.Repeat("--:|", len(head)-1))
	for _, first := range columns[0].all {
		cells, last := []string{first.row}, first
		for _, c := range columns {
			last = c.find(first.row)
			cells = append(cells, last.text)
		}
		if len(columns) > 1 {
			cells = append(cells, cell("%.2f ×", last.cost/first.cost))
		}
		fmt.Fprintf(&out, "| %s |\n", strings.Join(cells, " | "))
	}
	return out.String()
}
