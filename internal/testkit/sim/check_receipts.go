package sim

import (
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// An overwrite also covers the clock in its client's receipt, which has no amounts. If the overwrite does not find an increment
// that this clock covers, it has not seen that increment. The increment is removed together with its node's total, or stays with that
// total if the node has counted on: "Increments are excepted, because a node keeps only their total."

// noteNamedByReceipt records the increments that the latest mint covers by a receipt, and that its node has not stored.
func (k *keyHistory) noteNamedByReceipt(stored version.Clock) {
	wr := k.mints[len(k.mints)-1].write
	mayHaveCounter := k.isTyped() || k.mixed != nil
	if !mayHaveCounter || !wr.overwrite || wr.update != nil || !wr.remembers || wr.receipt == nil {
		return
	}
	named, _ := k.CoveredBy(wr.receipt.ForOverwrite())
	known, _ := k.CoveredBy(stored)
	k.namedByReceipt.AddAll(k.Closure(named).Minus(k.Closure(known)))
}

// incrementsNamedByReceipt returns the writes of a mixed key that add to a number, and that an overwrite has covered only by a receipt.
func (k *keyHistory) incrementsNamedByReceipt() (writes audit.Set) {
	for i, wr := range k.mixed.writes {
		if slices.ContainsFunc(wr.mints, k.namedByReceipt.Has) && wr.counts() {
			writes.Add(i)
		}
	}
	return writes
}

// acceptKeptTotals changes the expectation of a field to what it shows, if the increments that only receipts have named explain the difference.
func (k *keyHistory) acceptKeptTotals(e *expectation, field, shown string) {
	got, errGot := strconv.ParseInt(shown, 10, 64)
	want, errWant := strconv.ParseInt(e.fields[field], 10, 64)
	if got == want || errGot != nil || errWant != nil {
		return
	}
	differences := []int64{0}
	for _, node := range k.countingNodes(e.counted, field) {
		for _, sums := range k.mayBeKept(e, node, field) {
			before := differences
			for _, kept := range sums {
				for _, d := range before {
					differences = append(differences, d+kept)
				}
			}
		}
	}
	if slices.Contains(differences, got-want) {
		e.fields[field] = shown
	}
}

// countingNodes returns the nodes that have minted some increments of a field.
func (k *keyHistory) countingNodes(increments audit.Set, field string) (nodes []id.Node) {
	increments.Each(func(i int) {
		if m := &k.mints[i]; m.field() == field && !slices.Contains(nodes, m.dot.Actor.Node) {
			nodes = append(nodes, m.dot.Actor.Node)
		}
	})
	return nodes
}

// mayBeKept returns, for each total of a node, the sums of its latest removed increments, back to the first one that a removal has certainly
// seen. Other owners may have told the overwrite of any state of the total, so each of these sums is possible.
func (k *keyHistory) mayBeKept(e *expectation, node id.Node, field string) (totals [][]int64) {
	var sums []int64
	var sum int64
	var seen *mint // the increment of the present total that a removal has certainly seen
	for i := len(k.mints) - 1; i >= 0; i-- {
		switch m := &k.mints[i]; {
		case m.dot.Actor.Node != node || m.field() != field:
		case seen != nil && e.counted.Has(i) && m.dot.Actor != seen.dot.Actor:
			// The later start has not had this increment, or the removal would have seen it too. So the earlier start has a total of its own.
			totals, sums, sum, seen = append(totals, sums), nil, 0, nil
		case seen != nil || !e.removed.Has(i):
		case k.namedByReceipt.Has(i):
			sum += m.change().Number
			sums = append(sums, sum)
		default:
			seen = m
		}
	}
	return append(totals, sums)
}
