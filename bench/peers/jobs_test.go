package main

import (
	"strings"
	"testing"
)

func TestJobsFailWithoutTheProgram(t *testing.T) {
	t.Setenv("DYNAMO", "")
	if _, err := new(command).chooseJobStores(); err == nil || !strings.Contains(err.Error(), "DYNAMO") {
		t.Errorf("the error is %v, want one that names DYNAMO", err)
	}
}

func TestJobsTableAveragesTheJobsThatWriteInEachSetup(t *testing.T) {
	all := rounds{}
	for op, ours := range map[string]float64{"set": 900, "login": 200, "counter": 800} {
		all.add(figures{Store: thisTree, Op: op, Callers: 64, Rate: ours, Servers: 50}, 100)
		all.add(figures{Store: jobsPeer, Op: op, Callers: 64, Rate: 1000, Servers: 10}, 100)
	}
	all.add(figures{Store: thisTree + tlsSuffix, Op: "login", Callers: 64, Rate: 100, Servers: 70}, 100)
	all.add(figures{Store: jobsPeer, Op: "login", Callers: 1000, Rate: 300, Servers: 40}, 100)
	all.add(figures{Store: guardedTree, Op: "login", Callers: 64, Rate: 180, Servers: 60}, 100)
	want := `| 64 | set | 900 |  | 1000 | 50 |  | 10 | 0.90 × |  |
| 64 | login | 200 | 180 | 1000 | 50 | 60 | 10 | 0.20 × | 0.90 × |
| 64 | counter | 800 |  | 1000 | 50 |  | 10 | 0.80 × |  |
| 64 | geometric mean of 2 jobs that write | 400 |  | 1000 | 50 |  | 10 | 0.40 × |  |
| 64+tls | login | 100 |  |  | 70 |  |  |  |  |
| 1000 | login |  |  | 300 |  |  | 40 |  |  |
`
	if got := all.compareJobs(); !strings.HasSuffix(got, want) {
		t.Errorf("the table is\n%s\nwant the rows\n%s", got, want)
	}
}
