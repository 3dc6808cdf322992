package jsonl

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// totalLabel matches the first cell of a row with totals.
var totalLabel = regexp.MustCompile(`(?i)^((grand |sub)?totals?|sum):?$`)

// sumTolerance is the share by which a total may differ from the sum of its rounded numbers.
const sumTolerance = 1e-3

// totals finds the rows in which a report adds up its columns.
type totals struct {
	numbered bool      // the first cell of the previous row was a number
	rows     int       // that were added
	sums     []float64 // of each column's numbers
}

// isTotal reports whether the next row has totals. The label alone does not show that, because a key can be named Total.
func (t *totals) isTotal(cells []string) bool {
	first, addsUp := trim(cells[0]), false
	for i, text := range cells {
		if i == len(t.sums) {
			t.sums = append(t.sums, 0)
		}
		if n, err := strconv.ParseFloat(strings.Replace(trim(text), ",", ".", 1), 64); err == nil {
			addsUp = addsUp || t.rows > 1 && math.Abs(n-t.sums[i]) < sumTolerance*math.Abs(n)
			t.sums[i] += n
		}
	}
	if (t.numbered || addsUp) && totalLabel.MatchString(first) {
		return true
	}
	t.numbered = decimal.MatchString(first)
	t.rows++
	return false
}
