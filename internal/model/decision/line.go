package decision

import (
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
)

// maxForks limits the forks in a Line, because each gossip message has them.
const maxForks = 16

// Line says from which decisions a State descends. It has the forks that have led to the state, the oldest first, and is
// immutable. It is empty if voters have made all decisions, and in all decisions of release 0.6 and earlier.
type Line []Fork

// Fork is a decision that an operator has forced without any voter. The voters may have made another decision with the same
// number, so from there on numbers alone do not say which decisions are newer.
type Fork struct {
	Number uint64 // of the decision
	ID     uint64 // a digest of the decision; never 0
}

// idAt returns the ID of the latest fork up to the decision with this number, or 0.
func (l Line) idAt(number uint64) uint64 {
	for _, fork := range slices.Backward(l) {
		if fork.Number <= number {
			return fork.ID
		}
	}
	return 0
}

// Diverges reports whether s and the decision with this number and line have different histories: neither descends from the other.
func (s *State) Diverges(number uint64, line Line) bool {
	older := min(s.Number, number)
	return s.Line.idAt(older) != line.idAt(older)
}

// WithNewLine returns the state as the first decision of a new line. s must still have the number of the decision before it.
// Nodes that force the same decision begin the same line, so an operator may send the command to several nodes.
func (s State) WithNewLine() State {
	fork := Fork{Number: s.Number + 1, ID: max(1, xxhash.Sum64(s.AppendBinary(nil)))}
	s.Line = append(slices.Clone(s.Line), fork)
	if len(s.Line) > maxForks {
		// The second fork takes the place of the first. A node that has been away since the first fork then counts as a
		// member of another line, and keeps its data.
		s.Line[1].Number = s.Line[0].Number
		s.Line = s.Line[1:]
	}
	return s
}

// AppendBinary appends the encoded line to b. The empty line has no bytes.
func (l Line) AppendBinary(b []byte) []byte {
	if len(l) == 0 {
		return b
	}
	return appendList(b, l, func(b []byte, f Fork) []byte { return appendNumbers(b, f.Number, f.ID) })
}

// DecodeLine decodes a line that uses all of b.
func DecodeLine(b []byte) (Line, error) {
	if len(b) == 0 {
		return nil, nil
	}
	d := decoder{decode.NewReader(b)}
	line := d.line()
	return line, d.end()
}

// line reads a line with at least one fork.
func (d *decoder) line() Line {
	var previous uint64
	line := list(d, maxForks, func() Fork {
		fork := Fork{Number: d.Uvarint(math.MaxUint64), ID: d.Uvarint(math.MaxUint64)}
		if fork.Number <= previous || fork.ID == 0 {
			d.Failf("a fork of the line is out of order, or has no ID")
		}
		previous = fork.Number
		return fork
	})
	if len(line) == 0 {
		d.Failf("the line has no forks")
	}
	return line
}
