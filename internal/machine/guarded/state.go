package guarded

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// keepOutcomes is longer than any copy of a write can run: a request, the transit of its last message, and the time
	// that remains in this message take at most id.MaxMessageAge each.
	keepOutcomes = 3 * id.MaxMessageAge

	// maxOutcomes limits the senders and outcomes in a state, so that it fits into core.MaxGuardedStateBytes.
	maxOutcomes = 16384
)

// state is what a round decides about a key.
type state struct {
	value   core.GuardedValue
	began   uint64 // the version with which the TTL of the value has begun; 0: it has none
	senders []sender
}

// sender is a process that has written the key lately.
type sender struct {
	start    uint64
	open     uint64        // its writes with lower serials have ended, and are never executed
	keep     time.Duration // for how long this must be kept, from when an owner has stored it
	outcomes []outcome     // of its executed writes from open on
}

// outcome says how a write has ended. The version is 0 if its condition has failed.
type outcome struct{ serial, version uint64 }

// isEmpty reports whether the state is that of a key that was never written.
func (s *state) isEmpty() bool { return !s.value.Exists() && len(s.senders) == 0 }

// age notes that time has passed since the state was stored.
func (s *state) age(by time.Duration) {
	for i := range s.senders {
		s.senders[i].keep -= by
	}
	s.senders = slices.DeleteFunc(s.senders, func(from sender) bool { return from.keep <= 0 })
}

// set replaces the value by that of a write, which gets a version.
func (s *state) set(w *core.GuardedWrite, version uint64) {
	before := s.value
	switch s.value = w.Value; {
	case !s.value.Exists():
		s.remove()
		return
	case s.value.TTL != 0:
		s.began = version
	case w.If == core.IfVersion && s.value.Expires == before.Expires:
		s.value.TTL = before.TTL
	default:
		s.began = 0
	}
	s.value.Version, s.value.Left = version, 0
}

func (s *state) remove() { s.value, s.began = core.GuardedValue{}, 0 }

// find returns the entry of a process, or nil.
func (s *state) find(start uint64) *sender {
	if i := slices.IndexFunc(s.senders, func(from sender) bool { return from.start == start }); i >= 0 {
		return &s.senders[i]
	}
	return nil
}

// advance notes that the writes of a process below a serial have ended, and drops their outcomes.
func (s *state) advance(start, open uint64) {
	switch from := s.find(start); {
	case from == nil && s.size() < maxOutcomes:
		s.senders = append(s.senders, sender{start: start, open: open, keep: keepOutcomes})
	case from != nil && open > from.open:
		from.open, from.keep = open, keepOutcomes
		from.outcomes = slices.DeleteFunc(from.outcomes, func(o outcome) bool { return o.serial < open })
	}
}

// size returns the number of senders and outcomes.
func (s *state) size() (n int) {
	for i := range s.senders {
		n += 1 + len(s.senders[i].outcomes)
	}
	return n
}

// write executes a write of a process after advance, unless that was done before. It gets the version next if it succeeds.
// write returns the code and the version of the outcome. With other codes than CodeOK and CodeConditionFailed nothing was
// executed.
func (s *state) write(start uint64, m *core.Propose, next uint64) (code core.Code, version uint64) {
	from := s.find(start)
	switch {
	case from == nil:
		return core.CodeOverloaded, 0
	case m.Serial < from.open:
		return core.CodeTimeout, 0
	}
	if i := slices.IndexFunc(from.outcomes, func(o outcome) bool { return o.serial == m.Serial }); i >= 0 && !bug.On(bug.GuardedRepeat) {
		return from.outcomes[i].result()
	}
	if s.size() >= maxOutcomes {
		return core.CodeOverloaded, 0
	}
	done := outcome{serial: m.Serial}
	if m.Write.Holds(&s.value) {
		done.version = next
		s.set(m.Write, next)
	} else if bug.On(bug.GuardedLossUnstored) {
		return done.result()
	}
	from.keep, from.outcomes = keepOutcomes, append(from.outcomes, done)
	return done.result()
}

func (o outcome) result() (code core.Code, version uint64) {
	if o.version == 0 {
		return core.CodeConditionFailed, 0
	}
	return core.CodeOK, o.version
}

// Each state and record begins with formatVersion, except that a state whose value has a TTL begins with formatAges.
const (
	formatVersion = 1
	formatAges    = 2
)

// encode returns the state for messages and records: the format, with formatAges the TTL and the version that began it, the
// type, version and end of the value, the senders with their outcomes, and the data. Numbers are unsigned varints, and lists
// follow their length.
func (s *state) encode() []byte {
	b := make([]byte, 0, 64*(1+len(s.senders))+len(s.value.Data))
	if s.began == 0 {
		b = appendNumbers(b, formatVersion)
	} else {
		b = appendNumbers(b, formatAges, uint64(s.value.TTL), s.began)
	}
	b = appendNumbers(b, uint64(s.value.Type), s.value.Version, uint64(s.value.Expires), uint64(len(s.senders)))
	for _, from := range s.senders {
		b = appendNumbers(b, from.start, from.open, uint64(from.keep), uint64(len(from.outcomes)))
		for _, o := range from.outcomes {
			b = appendNumbers(b, o.serial-from.open, o.version)
		}
	}
	return append(b, s.value.Data...)
}

// decodeState decodes a state, which may come from another node. No bytes are the empty state. The data shares the memory
// of b.
func decodeState(b []byte) (s state, err error) {
	if len(b) == 0 {
		return s, nil
	}
	d := decoder{decode.NewReader(b)}
	s = d.head()
	for n := d.Uvarint(maxOutcomes); n > 0 && d.Err() == nil; n-- {
		from := sender{start: d.Uvarint(math.MaxUint64), open: d.Uvarint(math.MaxUint64), keep: time.Duration(d.Uvarint(uint64(keepOutcomes)))}
		for n := d.Uvarint(maxOutcomes); n > 0 && d.Err() == nil; n-- {
			from.outcomes = append(from.outcomes, outcome{from.open + d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxInt64)})
		}
		s.senders = append(s.senders, from)
	}
	if d.Len() > 0 {
		s.value.Data = d.Rest()
	}
	return s, d.malformed()
}

// headOf returns an encoded state without its data and senders. It is empty if that part is malformed.
func headOf(b []byte) state {
	if len(b) == 0 { // the usual case for a new key, which must not allocate an error
		return state{}
	}
	d := decoder{decode.NewReader(b)}
	return d.head()
}

// head reads a state up to its senders.
func (d *decoder) head() (s state) {
	format := d.Uvarint(formatAges)
	if format == formatAges {
		s.value.TTL, s.began = time.Duration(d.Uvarint(math.MaxInt64/2)), d.Uvarint(math.MaxInt64)
	}
	if format != formatVersion && (s.value.TTL == 0 || s.began == 0) {
		d.Check(errMalformed)
		return state{}
	}
	s.value.Type, s.value.Version, s.value.Expires = types.Type(d.Uvarint(uint64(types.MaxType))), d.Uvarint(math.MaxInt64), int64(d.Uvarint(math.MaxInt64))
	return s
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

var errMalformed = errors.New("a record of guarded keys is malformed, or has the format of a newer release")

// decoder reads the parts of states and records.
type decoder struct{ decode.Reader }

// newDecoder returns a decoder that has read the format of a record.
func newDecoder(b []byte) decoder {
	d := decoder{decode.NewReader(b)}
	if d.Uvarint(formatVersion) != formatVersion {
		d.Check(errMalformed)
	}
	return d
}

// malformed returns errMalformed after any error, and otherwise nil.
func (d *decoder) malformed() error {
	if d.Err() != nil {
		return errMalformed
	}
	return nil
}
