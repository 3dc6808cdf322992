package main

import (
	"strings"
	"testing"
)

func TestJobsTableAveragesOnlyJobsWithAGoal(t *testing.T) {
	all := rounds{}
	for op, ours := range map[string]float64{"set": 900, "login": 200, "counter": 800} {
		all.add(figures{Store: thisTree, Op: op, Rate: ours, Servers: 50}, 100)
		all.add(figures{Store: jobsPeer, Op: op, Rate: 1000, Servers: 10}, 100)
	}
	want := `| set | 900 |  | 1000 | 50 |  | 10 |  | 0.90 × |  |
| login | 200 |  | 1000 | 50 |  | 10 |  | 0.20 × | ≥ 0.6 |
| counter | 800 |  | 1000 | 50 |  | 10 |  | 0.80 × | ≥ 1.0 |
| geometric mean of the 2 jobs with a goal | | | | | | |  | 0.40 × | ≥ 0.8 |
`
	if got := all.compareJobs(); !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%s\nwant the rows\n%s", got, want)
	}
}
