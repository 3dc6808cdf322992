package kinds

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A stored stream has streamFormat, the number of its rows as a varint, and the rows in the order of their names. Each has its name and its
// value, both behind their lengths. stream.go says what the rows mean.

// orderedRows is a map whose names are ordered. The ranks of its rows count from 0.
type orderedRows interface {
	// search returns the rank that a name has or would have.
	search(name []byte) (rank int, found bool)
	at(rank int) types.Field
	// put adds or replaces some rows with different names.
	put(rows ...types.Field)
	// remove removes the rows with some names, and returns how many there were.
	remove(names ...[]byte) int
	// removeBetween removes the rows from one rank up to, but not including, another.
	removeBetween(first, end int)
	encode() []byte
}

// rowRecord has all orderedRows in one value, whose memory it shares.
type rowRecord struct{ rows []types.Field }

func openRows(data []byte) (*rowRecord, error) {
	r := decode.NewReader(data)
	if r.Byte("format") != streamFormat {
		return nil, errors.New("the value is not a stream")
	}
	const spareRows = 4 // most commands add fewer
	count := r.Uvarint(uint64(len(data) / 2))
	rows := make([]types.Field, count, count+spareRows)
	for i := range rows {
		rows[i].Name = r.Bytes(uint64(len(data)))
		rows[i].Value = r.Bytes(uint64(len(data)))
	}
	return &rowRecord{rows}, r.End()
}

func (r *rowRecord) search(name []byte) (rank int, found bool) {
	return slices.BinarySearchFunc(r.rows, name, func(row types.Field, name []byte) int { return bytes.Compare(row.Name, name) })
}

func (r *rowRecord) at(rank int) types.Field { return r.rows[rank] }

func (r *rowRecord) put(rows ...types.Field) {
	var added []types.Field
	for _, row := range rows {
		if rank, found := r.search(row.Name); found {
			r.rows[rank] = row
		} else {
			added = append(added, row)
		}
	}
	added = SortFields(added)

	// Merging from the end moves each old row only once.
	old := len(r.rows)
	r.rows = append(r.rows, added...)
	for i, row := range slices.Backward(added) {
		rank, _ := (&rowRecord{r.rows[:old]}).search(row.Name)
		copy(r.rows[rank+i+1:], r.rows[rank:old])
		r.rows[rank+i] = row
		old = rank
	}
}

func (r *rowRecord) remove(names ...[]byte) int {
	var ranks []int
	for _, name := range names {
		if rank, found := r.search(name); found {
			ranks = append(ranks, rank)
		}
	}
	before := len(r.rows)
	for _, rank := range ranks {
		r.rows[rank].Name = nil
	}
	r.rows = slices.DeleteFunc(r.rows, func(row types.Field) bool { return row.Name == nil })
	return before - len(r.rows)
}

func (r *rowRecord) removeBetween(first, end int) { r.rows = slices.Delete(r.rows, first, end) }

func (r *rowRecord) encode() []byte {
	const lengthBytes = 4 // of a usual name and value together
	size := 1 + binary.MaxVarintLen32
	for i := range r.rows {
		size += lengthBytes + len(r.rows[i].Name) + len(r.rows[i].Value)
	}
	b := binary.AppendUvarint(append(make([]byte, 0, size), streamFormat), uint64(len(r.rows)))
	for i := range r.rows {
		b = appendStrings(b, r.rows[i].Name, r.rows[i].Value)
	}
	return b
}
