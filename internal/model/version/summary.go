package version

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Summary stands for a large sibling set in a message. A receiver with a similar set infers the sender's versions from the
// recent writes that only one of both has, and checks the result against the sum. So it gets exactly the merge of the whole
// sets, or notices that it needs the whole set. The sender must not have dropped any data.
type Summary struct {
	Clock  Clock
	Sum    uint64     // of the hashes of the dots of all versions
	Writes []*Written // those that the receiver may not have heard of
}

// Written is the change that one write has made at its coordinator. It is immutable.
type Written struct {
	change  Change
	encoded []byte
}

// NewWritten returns the Written for a change, which must add a version.
func NewWritten(c *Change) *Written {
	clock := DotsOf(c.Added).Join(dotsClock(c.Removed))
	return &Written{change: *c, encoded: c.AppendBinary(make([]byte, 0, usualWrittenBytes), clock)}
}

// usualWrittenBytes is enough for the change of one short field.
const usualWrittenBytes = 128

// dot names the write. A set has seen the write if its clock covers this dot.
func (w *Written) dot() Dot { return w.change.Added[0].Dot }

// Size returns the length of the encoding, or 0 if s is nil.
func (s *Summary) Size() int {
	if s == nil {
		return 0
	}
	size := 8 + s.Clock.tableSize()
	for _, w := range s.Writes {
		size += uvarintLen(uint64(len(w.encoded))) + len(w.encoded)
	}
	return size
}

// AppendBinary appends the encoding: the sum (8 bytes), the table of the clock, and for each write its length and its Change.
func (s *Summary) AppendBinary(b []byte) []byte {
	b = s.Clock.appendTable(binary.LittleEndian.AppendUint64(b, s.Sum))
	for _, w := range s.Writes {
		b = append(binary.AppendUvarint(b, uint64(len(w.encoded))), w.encoded...)
	}
	return b
}

// DecodeSummary decodes all of b, and shares no memory with it. The error wraps ErrMalformed.
func DecodeSummary(b []byte) (*Summary, error) {
	d := decoder{decode.NewReader(b)}
	s := &Summary{Sum: d.LittleEndian64("sum")}
	s.Clock, _ = d.table()
	for d.Err() == nil && d.Len() > 0 {
		encoded := bytes.Clone(d.Take(d.ShortestUvarint(math.MaxInt64, "length of a write"), "write"))
		c, _, rest, err := DecodeChange(encoded)
		d.Check(err)
		if len(rest) > 0 || len(c.Added) == 0 {
			d.Failf("a write has no version, or has bytes after its end")
		}
		s.Writes = append(s.Writes, &Written{change: c, encoded: encoded})
	}
	if d.Err() != nil {
		return nil, fmt.Errorf("%w summary: %w", ErrMalformed, d.Err())
	}
	return s, nil
}

// For returns the summary without the writes that a node has coordinated itself.
func (s *Summary) For(n id.Node) *Summary {
	writes := slices.DeleteFunc(slices.Clone(s.Writes), func(w *Written) bool { return w.dot().Actor.Node == n })
	return &Summary{Clock: s.Clock, Sum: s.Sum, Writes: writes}
}

// Summary returns the summary of the set with some writes.
func (m *Mutable) Summary(writes []*Written) *Summary {
	return &Summary{Clock: m.clock, Sum: m.sum, Writes: writes}
}
