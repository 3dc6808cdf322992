package version

import (
	"encoding/binary"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
)

// Change is what a write or a merge has done to the versions of a key. It is immutable.
type Change struct {
	Added   []Version // sorted by dot
	Removed []Dot
}

// ChangeOf returns the change from one state of a key to a later one.
func ChangeOf(before, after Siblings) (c Change) {
	for w := walkMerge(before, after); w.more(); {
		switch v, _, from := w.next(); from {
		case onlyA:
			c.Removed = append(c.Removed, v.Dot)
		case onlyB:
			c.Added = append(c.Added, *v)
		case both:
		}
	}
	return c
}

// IsEmpty reports whether the change adds and removes nothing.
func (c *Change) IsEmpty() bool { return len(c.Added)+len(c.Removed) == 0 }

// AppendBinary appends the encoding of the change with a clock that covers all its dots: the clock and the added versions as a
// sibling set, the number of removed dots, and for each the index of its actor and its counter. The removed dots must be sorted.
func (c *Change) AppendBinary(b []byte, clock Clock) []byte {
	b = Siblings{Clock: clock, Versions: c.Added}.append(b, nil)
	b = binary.AppendUvarint(b, uint64(len(c.Removed)))
	w := walkTable(clock)
	for _, d := range c.Removed {
		w.seek(d.Actor)
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(w.index)), d.Counter)
	}
	return b
}

// DecodeChange decodes the change at the start of b. It uses the memory of b, as DecodeSiblings does.
func DecodeChange(b []byte) (c Change, clock Clock, rest []byte, err error) {
	d := decoder{decode.NewReader(b)}
	d.format()
	clock, table := d.table()
	c.Added = d.versions(clock, table)
	at := uint64(0)
	for i := range d.count(minDotBytes, "number of removed dots") {
		var dot Dot
		dot, at = d.entry(table, at)
		dot.Counter = d.ShortestUvarint(MaxCounter, "counter of a removed dot")
		if !clock.Covers(dot) || i > 0 && c.Removed[i-1].Compare(dot) >= 0 {
			d.Failf("the removed dot %s is out of order, or the clock does not cover it", dot)
			break
		}
		c.Removed = append(c.Removed, dot)
	}
	if d.Err() != nil {
		return Change{}, Clock{}, nil, fmt.Errorf("%w change: %w", ErrMalformed, d.Err())
	}
	return c, clock, d.Rest(), nil
}
