package backup

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// cursor reads the records of a partition in order. It leaves damaged blocks out, and reports them.
type cursor struct {
	file      *file
	partition ring.Partition
	places    []place // of the next blocks
	keysOnly  bool
	damaged   func(Damage)
	records   []Record // of the present block, from the present record on
	part      part     // as far as it was read
	// hole is set if damaged blocks are between the key before and the present record. The state of the keys
	// between them is not known.
	hole   bool
	before Name
}

// newCursor returns a cursor at the first record behind a key; the zero name: at the first one. With
// keysOnly the records have no values.
func (f *file) newCursor(p ring.Partition, after Name, keysOnly bool, damaged func(Damage)) *cursor {
	c := &cursor{file: f, partition: p, places: f.part(p), keysOnly: keysOnly, damaged: damaged}
	c.load()
	for len(c.records) > 0 && c.records[0].Name().Compare(after) <= 0 {
		c.next()
	}
	return c
}

// next moves to the next record.
func (c *cursor) next() {
	c.hole = false
	c.records = c.records[1:]
	c.load()
}

// load reads blocks until there is a record, or the partition ends.
func (c *cursor) load() {
	for len(c.records) == 0 && len(c.places) > 0 {
		at := c.places[0]
		c.places = c.places[1:]
		b, err := c.file.read(at, c.keysOnly)
		if err == nil {
			err = c.part.add(b, c.partition, c.file.Partitions)
		}
		if err != nil {
			c.skip(at, err)
			continue
		}
		c.records = b.Records
	}
	if len(c.records) == 0 && !c.part.done && !c.hole {
		c.skip(place{}, fmt.Errorf("%w: the end of partition %d is missing", errMalformed, c.partition))
	}
}

// skip notes that a block cannot be read.
func (c *cursor) skip(at place, why error) {
	if !c.hole {
		c.hole, c.before = true, c.part.through
	}
	c.damaged(Damage{File: c.file.File, Offset: at.offset, Bytes: int64(at.size), Why: why.Error()})
}

// isAt reports whether the present record is that of a key.
func (c *cursor) isAt(key Name) bool {
	return len(c.records) > 0 && c.records[0].Name().Compare(key) == 0
}

// lacks reports whether the record of a key may be in a damaged block. The cursor must not be behind it.
func (c *cursor) lacks(key Name) bool {
	return c.hole && key.Compare(c.before) > 0 && (len(c.records) == 0 || key.Compare(c.records[0].Name()) < 0)
}
