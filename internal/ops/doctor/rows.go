package doctor

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// maxPages limits the pages of rows that are kept for the comparison, which then needs about 300 MiB. They hold 100 million rows.
const maxPages = 4 << 20

// rowIndex has the shape of one partition's index of rows.
type rowIndex struct {
	records uint64 // rows and their hints
	pages   map[uint64]rowPage
	marked  bool // the node builds it again
}

type rowPage struct {
	rows     int
	children []uint64
}

func (c *checker) rowIndexOf(p ring.Partition) *rowIndex {
	if c.rowIndexes[p] == nil {
		c.rowIndexes[p] = &rowIndex{pages: make(map[uint64]rowPage)}
	}
	return c.rowIndexes[p]
}

// countRow counts a data record or hint record with a sibling set, if it is that of a row.
func (c *checker) countRow(key []byte) {
	if kvstore.IsRowRecord(key) {
		partitions := uint(kvstore.KeyAt(key).Collection().Partitions())
		c.rowIndexOf(ring.Partition(kvstore.DataPosition(key)>>(64-bits.TrailingZeros(partitions)))).records++
	}
}

// isRowIndex reports whether a record belongs to an index of rows, or is its mark.
func isRowIndex(key []byte) bool {
	_, _, _, ok := kvstore.ParseRowIndexKey(key)
	_, isMark := kvstore.ParseReindexKey(key)
	return ok || isMark
}

// checkRowIndex checks such a record.
func (c *checker) checkRowIndex(key, value []byte) error {
	if p, ok := kvstore.ParseReindexKey(key); ok {
		c.rowIndexOf(p).marked = true
		return nil
	}
	p, kind, number, _ := kvstore.ParseRowIndexKey(key)
	rows, children, err := replica.StoredRowIndex(kind, value)
	if kind == kvstore.RowPage && err == nil {
		if c.rowPages++; c.rowPages <= maxPages {
			c.rowIndexOf(p).pages[number] = rowPage{rows, children}
		}
	}
	return err
}

// count returns the rows below a page, and whether all its pages exist. It removes the pages, so that a circle ends.
func (x *rowIndex) count(number uint64) (rows uint64, whole bool) {
	page, whole := x.pages[number]
	delete(x.pages, number)
	rows = uint64(page.rows)
	for _, child := range page.children {
		n, ok := x.count(child)
		rows, whole = rows+n, whole && ok
	}
	return rows, whole
}

// compareRowIndexes checks that each index has all rows. More do no harm, because only the records say what a row has.
func (c *checker) compareRowIndexes() {
	if c.rowPages > maxPages {
		c.note("the row indexes have %d pages; they are compared with the rows only up to %d", c.rowPages, maxPages)
		return
	}
	for _, p := range slices.Sorted(maps.Keys(c.rowIndexes)) {
		x := c.rowIndexes[p]
		d := Damage{Record: recordName(kvstore.RowIndexKey(p, kvstore.RowCount)), Partition: new(uint32(p)), Cost: CostNothing}
		_, hasRoot := x.pages[0]
		switch rows, whole := x.count(0); {
		case x.marked:
		case hasRoot && !whole:
			d.What = "a page is missing; the node rebuilds the index when it needs that page"
			c.add(d)
		case rows < x.records:
			d.What, d.Cost = fmt.Sprintf("it has %d of %d rows, so ranges and watches at this node would miss the others", rows, x.records), CostStore
			c.add(d)
		}
	}
}
