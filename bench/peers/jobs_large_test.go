package main

import (
	"math"
	"testing"
)

func TestLargeTableComparesWithTheFirstSize(t *testing.T) {
	costs := largeCosts{
		{store: thisTree, op: "multi", size: 20}:   {[3]float64{100, 400, 0.1}, 900, 0},
		{store: thisTree, op: "multi", size: 2000}: {[3]float64{250, 600, 80}, 298, 2},
		{store: jobsPeer, op: "multi", size: 20}:   {[3]float64{math.Inf(1), math.Inf(1), math.NaN()}, 0, 8},
		{store: jobsPeer, op: "multi", size: 2000}: {[3]float64{30, 200, 50}, 5000, 0},
	}
	want := `| request | entries | server CPU µs | against 20 | Redis | bytes between servers | against 20 | Redis |` +
		` bytes to disk | against 20 | Redis | errors | Redis |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
| transaction | 20 | 100 | 1.00 × |  | 400 | 1.00 × |  | 0 |  |  | 0 of 900 | 8 of 8 |
| transaction | 2000 | 250 | 2.50 × | 30 | 600 | 1.50 × | 200 | 80 |  | 50 | 2 of 300 | 0 of 5000 |
`
	if got := costs.table([]int{20, 200, 2000}); got != want {
		t.Errorf("the table is\n%s\nwant\n%s", got, want)
	}
}
