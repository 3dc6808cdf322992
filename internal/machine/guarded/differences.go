package guarded

import (
	"cmp"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// differences has the parts of a partition that catch-up must still compare with the other owners. It first compares sums of the
// hash trees over ever smaller spans. The sums of a span in which only one key differs show where that key is (merkle.Locate). Then it
// reads the states at these places, and in the spans that the trees cannot divide.
type differences struct {
	toDivide []core.TreeSpan // ascending; smaller spans come first, so that the list stays short
	toRead   []core.TreeSpan // ascending
	depth    uint8           // the lowest one among the trees; 0 before the first answers
}

// treeSums is an owner's answer to a Scan with parts.
type treeSums struct {
	cells []core.TreeCell
	depth uint8
}

func wholePartition() []core.TreeSpan { return []core.TreeSpan{{Last: math.MaxUint32}} }

func (d *differences) isEmpty() bool { return len(d.toDivide) == 0 && len(d.toRead) == 0 }

// next returns the Spans and the Parts of the next Scan. They stay the same until divide or finishReading is called.
func (d *differences) next() (spans []core.TreeSpan, parts int) {
	switch {
	case len(d.toRead) > 0:
		return d.toRead[:min(len(d.toRead), core.MaxBucketLeaves)], 0
	case d.depth == 0: // the partition is usually equal, which one sum shows
		return d.toDivide, 1
	}
	spans = d.toDivide[:min(len(d.toDivide), core.MaxBucketLeaves)]
	parts = core.MaxSpanParts
	for _, s := range spans {
		parts = min(parts, merkle.Span(s).Cells(d.depth))
	}
	return spans, max(1, parts)
}

// finishReading is called after the last states in the spans of next.
func (d *differences) finishReading() {
	spans, _ := d.next()
	d.toRead = d.toRead[len(spans):]
}

// divide replaces the spans of next by their parts in which another owner differs from this one.
func (d *differences) divide(own treeSums, others []treeSums) {
	spans, parts := d.next()
	d.toDivide = d.toDivide[len(spans):]
	depth := own.depth
	for _, sums := range append(slices.Clip(others), own) {
		if len(sums.cells) != len(spans)*parts || sums.depth == 0 {
			// An owner has no suitable tree, so any key may differ.
			d.toRead = spans
			return
		}
		depth = min(depth, sums.depth)
	}
	d.depth = depth
	var toDivide, toRead []core.TreeSpan
	for i, cell := range own.cells {
		part := merkle.Span(spans[i/parts]).Part(i%parts, parts)
		switch places, ok := locate(part, cell, others, i); {
		case ok:
			toRead = append(toRead, places...)
		case part.Cells(depth) > 1:
			toDivide = append(toDivide, core.TreeSpan(part))
		default:
			toRead = append(toRead, core.TreeSpan(part))
		}
	}
	d.toDivide, d.toRead = append(toDivide, d.toDivide...), toRead
}

// locate returns the places of the keys in which the i-th cells of other owners differ from this owner's cell. ok is false if
// an owner differs in several keys.
func locate(in merkle.Span, own core.TreeCell, others []treeSums, i int) (places []core.TreeSpan, ok bool) {
	for _, other := range others {
		if other.cells[i] == own {
			continue
		}
		offset, found := merkle.Locate(merkle.Cell(own), merkle.Cell(other.cells[i]), in)
		if !found {
			return nil, false
		}
		places = append(places, core.TreeSpan{First: offset, Last: offset})
	}
	slices.SortFunc(places, func(a, b core.TreeSpan) int { return cmp.Compare(a.First, b.First) })
	return slices.Compact(places), true
}

// sums returns this node's answer to a Scan with parts.
func (o *ownerRole) sums(p ring.Partition, spans []core.TreeSpan, parts int) (cells []core.TreeCell, depth uint8) {
	tree := o.trees.TrustedTree(p)
	if tree == nil {
		return nil, 0
	}
	for _, s := range spans {
		for i := range parts {
			sum, ok := tree.Sum(merkle.Span(s).Part(i, parts))
			if !ok {
				return nil, 0
			}
			cells = append(cells, core.TreeCell(sum))
		}
	}
	return cells, tree.Depth()
}
