package main

import "testing"

func TestReadingsTableComparesTheCosts(t *testing.T) {
	small := &readings{name: "0.1 GB", all: []reading{{"join", "10 MB/s", 0.1}, {"leave", "20 MB/s", 0.05}}}
	failed := &readings{name: "10 GB", all: []reading{{"join", "4 MB/s", 0.25}}}
	want := `|  | 0.1 GB | 10 GB | cost, last to first |
|---|--:|--:|--:|
| join | 10 MB/s | 4 MB/s | 2.50 × |
| leave | 20 MB/s |  |  |
`
	if got := readingsTable([]*readings{small, failed}); got != want {
		t.Errorf("the table is\n%s\nwant\n%s", got, want)
	}
}
