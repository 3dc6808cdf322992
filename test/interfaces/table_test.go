//go:build long

package interfaces

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"golang.org/x/sync/errgroup"
)

// workers is the number of cases that run at a time. Some of them only wait.
const workers = 8

// cell is a row of the table for one interface.
type cell struct {
	row  *row
	name string
}

// TestTable runs each case through each interface, and prints the table. It has no subtests, whose lines would bury that.
func TestTable(t *testing.T) {
	l, clusters := readList(t), startClusters(t)
	var (
		running errgroup.Group
		failed  sync.Map // has cells as keys
	)
	running.SetLimit(workers)
	for _, r := range slices.Backward(l.rows) { // those that wait are among the options
		if r.kind == "option" {
			running.Go(func() error { return clusters[r.cases[0].cluster].checkNeeded(t.Context(), r) })
		}
		for _, s := range r.cases {
			for _, name := range interfaces {
				running.Go(func() error {
					if err := clusters[s.cluster].runCase(t.Context(), s, name, ""); err != nil {
						failed.Store(cell{r, name}, true)
						t.Errorf("%s, %s, through %s:\n%v", r.name, s.name, name, err)
					}
					return nil
				})
			}
		}
	}
	if err := running.Wait(); err != nil {
		t.Error(err)
	}
	if testing.Verbose() {
		fmt.Print(table(l, &failed))
	}
}

// table returns the rows with a cell for each interface, and the reasons of gaps and differences below them.
func table(l *list, failed *sync.Map) string {
	var (
		out     strings.Builder
		reasons []string
		kind    string
	)
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, r := range l.rows {
		if r.kind != kind {
			kind = r.kind
			_, _ = fmt.Fprintf(w, "\n%s\tCASES\t%s\n", strings.ToUpper(kind), strings.ToUpper(strings.Join(interfaces, "\t")))
		}
		cells := []string{r.name, fmt.Sprint(len(r.cases))}
		for _, name := range interfaces {
			text := "yes"
			if _, gap := exceptionFor(name, r.gaps); gap {
				text = "no"
			}
			if _, fails := failed.Load(cell{r, name}); fails {
				text = "FAILS"
			}
			for _, reason := range r.reasons(name) {
				if !slices.Contains(reasons, reason) {
					reasons = append(reasons, reason)
				}
				text += fmt.Sprintf(" [%d]", slices.Index(reasons, reason)+1)
			}
			cells = append(cells, text)
		}
		_, _ = fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // a strings.Builder cannot fail
	out.WriteString("\nGaps (no), and differences in some cases (yes), with their reasons:\n")
	for i, reason := range reasons {
		fmt.Fprintf(&out, "[%d] %s\n", i+1, reason)
	}
	return out.String()
}

// reasons returns those of all gaps and differences of an interface, each once.
func (r *row) reasons(name string) (all []string) {
	for _, s := range r.cases {
		exceptions := slices.Clone(s.gaps)
		for _, step := range s.steps {
			exceptions = append(exceptions, step.differences...)
		}
		for _, e := range exceptions {
			if slices.Contains(e.interfaces, name) && !slices.Contains(all, e.reason) {
				all = append(all, e.reason)
			}
		}
	}
	return all
}
