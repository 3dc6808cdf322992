package kinds

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// A stream consists of ordered rows. The first byte of a name says what the row is. An ID has 16 bytes, the highest first. Other numbers
// are varints, and a string stands behind its length.
//
//	name                            value
//	c, group as a string, consumer  seen time, active time
//	e, ID                           the names and values of the entry's fields, as strings
//	g, group                        ID of the last delivered entry, entries read
//	h                               last ID, highest deleted ID, entries added
//	p, group as a string, ID        delivery time, deliveries, consumer as a string
const (
	consumerRow = 'c'
	entryRow    = 'e'
	groupRow    = 'g'
	headRow     = 'h'
	pendingRow  = 'p'
)

// StreamHead is what a stream knows beside its entries and groups.
type StreamHead struct {
	LastID     StreamID // no later entry has a lower or equal one
	MaxDeleted StreamID // the highest ID that XDEL has removed
	Added      int64    // the number of all entries so far
}

// StreamEntry is an entry of a stream.
type StreamEntry struct {
	ID     StreamID
	Fields [][]byte // names and values in turns
}

// StoredStream reads and changes a stream. The ranks of its entries count from 0.
type StoredStream struct {
	StreamHead
	rows orderedRows
	err  error // of the first damaged row that was read
}

// NewStream returns an empty stream.
func NewStream() *StoredStream { return &StoredStream{rows: &rowRecord{}} }

// OpenStream returns a stored stream. It shares the memory of data, and never writes to it.
func OpenStream(data []byte) (*StoredStream, error) {
	rows, err := openRows(data)
	if err != nil {
		return nil, err
	}
	s := &StoredStream{rows: rows}
	hasHead := s.read([]byte{headRow}, func(r *decode.Reader) {
		s.StreamHead = StreamHead{LastID: readStreamID(r), MaxDeleted: readStreamID(r), Added: int64(r.Uvarint(math.MaxInt64))}
	})
	if !hasHead {
		return nil, errors.New("the stream has no head")
	}
	return s, s.err
}

// Err returns an error if a method has met a damaged row. Its result then means nothing.
func (s *StoredStream) Err() error { return s.err }

// Encode returns the stored form.
func (s *StoredStream) Encode() []byte {
	head := binary.AppendUvarint(s.MaxDeleted.appendTo(s.LastID.appendTo(nil)), uint64(s.Added))
	s.rows.put(types.Field{Name: []byte{headRow}, Value: head})
	return s.rows.encode()
}

// parse calls read, which must use up some bytes.
func (s *StoredStream) parse(b []byte, read func(*decode.Reader)) {
	r := decode.NewReader(b)
	read(&r)
	s.err = cmp.Or(s.err, r.End())
}

// read parses the value of the row with a name, and reports whether there is one.
func (s *StoredStream) read(name []byte, read func(*decode.Reader)) bool {
	rank, found := s.rows.search(name)
	if found {
		s.parse(s.rows.at(rank).Value, read)
	}
	return found
}

// ranksWith returns the ranks of the rows whose names begin with a prefix. Its first byte is that of their kind.
func (s *StoredStream) ranksWith(prefix ...byte) (first, end int) {
	first, _ = s.rows.search(prefix)
	for prefix[len(prefix)-1] == math.MaxUint8 {
		prefix = prefix[:len(prefix)-1]
	}
	last := len(prefix) - 1
	end, _ = s.rows.search(append(prefix[:last:last], prefix[last]+1))
	return first, end
}

// idOf returns the ID at the end of a row's name.
func (s *StoredStream) idOf(row types.Field) (id StreamID) {
	s.parse(row.Name[max(0, len(row.Name)-streamIDBytes):], func(r *decode.Reader) { id = readStreamID(r) })
	return id
}

func entryName(id StreamID) []byte { return id.appendTo([]byte{entryRow}) }

// Len returns the number of entries.
func (s *StoredStream) Len() int {
	first, end := s.ranksWith(entryRow)
	return end - first
}

// Search returns the rank that an entry has or would have.
func (s *StoredStream) Search(id StreamID) (rank int, found bool) {
	first, _ := s.rows.search([]byte{entryRow})
	rank, found = s.rows.search(entryName(id))
	return rank - first, found
}

// RankAfter returns the number of entries up to an ID.
func (s *StoredStream) RankAfter(id StreamID) int {
	rank, found := s.Search(id)
	if found {
		return rank + 1
	}
	return rank
}

// Entry returns the entry with a rank.
func (s *StoredStream) Entry(rank int) StreamEntry {
	first, _ := s.rows.search([]byte{entryRow})
	row := s.rows.at(first + rank)
	e := StreamEntry{ID: s.idOf(row)}
	s.parse(row.Value, func(r *decode.Reader) {
		for r.Len() > 0 {
			e.Fields = append(e.Fields, r.Bytes(uint64(len(row.Value))), r.Bytes(uint64(len(row.Value))))
		}
	})
	return e
}

// PutEntries adds entries with different IDs. It leaves the StreamHead as it is.
func (s *StoredStream) PutEntries(entries ...StreamEntry) {
	rows := make([]types.Field, len(entries))
	for i, e := range entries {
		rows[i] = types.Field{Name: entryName(e.ID), Value: appendStrings(nil, e.Fields...)}
	}
	s.rows.put(rows...)
}

// RemoveEntries removes the entries with some IDs, and returns how many there were.
func (s *StoredStream) RemoveEntries(ids ...StreamID) int {
	names := make([][]byte, len(ids))
	for i, id := range ids {
		names[i] = entryName(id)
	}
	return s.rows.remove(names...)
}

// Trim removes the first n entries.
func (s *StoredStream) Trim(n int) {
	first, _ := s.rows.search([]byte{entryRow})
	s.rows.removeBetween(first, first+n)
}
