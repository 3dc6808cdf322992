package kinds

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
)

// StreamID names an entry of a stream. No entry has the zero ID.
type StreamID struct{ Time, Sequence uint64 }

// streamIDBytes is the size of a stored ID.
const streamIDBytes = 16

// MaxStreamID returns the highest ID.
func MaxStreamID() StreamID { return StreamID{math.MaxUint64, math.MaxUint64} }

// ParseStreamID reads two numbers with a hyphen, or only the time. The ID then gets the given sequence number.
func ParseStreamID(text string, sequence uint64) (id StreamID, ok bool) {
	first, second, hasSequence := strings.Cut(text, "-")
	time, err := strconv.ParseUint(first, 10, 64)
	if hasSequence && err == nil {
		sequence, err = strconv.ParseUint(second, 10, 64)
	}
	return StreamID{time, sequence}, err == nil
}

// String returns the ID as clients see it.
func (id StreamID) String() string { return fmt.Sprintf("%d-%d", id.Time, id.Sequence) }

// MarshalText implements encoding.TextMarshaler.
func (id StreamID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// IsZero reports whether the ID is 0-0.
func (id StreamID) IsZero() bool { return id == StreamID{} }

// Compare orders IDs.
func (id StreamID) Compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Time, other.Time), cmp.Compare(id.Sequence, other.Sequence))
}

// Before reports whether the ID is lower than another.
func (id StreamID) Before(other StreamID) bool { return id.Compare(other) < 0 }

// Next returns the lowest higher ID. ok is false if there is none.
func (id StreamID) Next() (next StreamID, ok bool) {
	if id.Sequence == math.MaxUint64 {
		return StreamID{id.Time + 1, 0}, id.Time < math.MaxUint64
	}
	return StreamID{id.Time, id.Sequence + 1}, true
}

// Previous returns the highest lower ID. ok is false if there is none.
func (id StreamID) Previous() (previous StreamID, ok bool) {
	if id.Sequence == 0 {
		return StreamID{id.Time - 1, math.MaxUint64}, id.Time > 0
	}
	return StreamID{id.Time, id.Sequence - 1}, true
}

// appendTo appends the stored form, whose bytes have the order of the IDs.
func (id StreamID) appendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.Time), id.Sequence)
}

func readStreamID(r *decode.Reader) StreamID {
	return StreamID{Time: r.BigEndian64("an ID"), Sequence: r.BigEndian64("an ID")}
}
