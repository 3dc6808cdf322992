package guarded

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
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
	value   clientop.GuardedValue
	began   uint64 // the version with which the TTL of the value has begun; 0: it has none
	senders []sender

	// The other fields serve transactions; see transaction.go.
	stamp    uint64 // in an encoded state, 0 stands for the result of deriveStamp
	hold     *hold  // nil: the key is not held
	receipts []receipt
	aborted  time.Duration // for how long the state must be kept because of an abort, like sender.keep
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
func (s *state) isEmpty() bool {
	return !s.value.Exists() && len(s.senders) == 0 && !s.hasTransactions()
}

// age notes that time has passed since the state was stored.
func (s *state) age(by time.Duration) {
	s.aborted = max(0, s.aborted-by)
	for i := range s.senders {
		s.senders[i].keep -= by
	}
	s.senders = slices.DeleteFunc(s.senders, func(from sender) bool { return from.keep <= 0 })
}

// set replaces the value by that of a write, which gets a version.
func (s *state) set(w *clientop.GuardedWrite, version uint64) {
	before := s.value
	switch s.value = w.Value; {
	case !s.value.Exists():
		s.remove(version)
		return
	case s.value.TTL != 0:
		s.began = version
	case w.If == clientop.IfVersion && s.value.Expires == before.Expires:
		s.value.TTL = before.TTL
	default:
		s.began = 0
	}
	s.value.Version, s.value.Left, s.value.Stamp = version, 0, 0
	s.value.Time = max(s.value.Time, before.Time)
	s.stamp = version
}

// remove removes the value, and gives the key a new stamp.
func (s *state) remove(stamp uint64) { s.value, s.began, s.stamp = clientop.GuardedValue{}, 0, stamp }

// find returns the entry of a process, or nil.
func (s *state) find(start uint64) *sender {
	if i := slices.IndexFunc(s.senders, func(from sender) bool { return from.start == start }); i >= 0 {
		return &s.senders[i]
	}
	return nil
}

// advance prepares for a write of a process, whose outcome must be kept for some time. It notes that the writes below a serial have
// ended, and drops their outcomes.
func (s *state) advance(start, open uint64, keep time.Duration) {
	from := s.find(start)
	if from == nil {
		if s.size() < maxOutcomes {
			s.senders = append(s.senders, sender{start: start, open: open, keep: keep})
		}
		return
	}
	from.keep = max(from.keep, keep) // an earlier write may have a later deadline
	if open > from.open {
		from.open = open
		from.outcomes = slices.DeleteFunc(from.outcomes, func(o outcome) bool { return o.serial < open })
	}
}

// keep returns for how long the state must be kept if it has no value, hold or receipt.
func (s *state) keep() time.Duration {
	longest := s.aborted
	for i := range s.senders {
		longest = max(longest, s.senders[i].keep)
	}
	return longest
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
func (s *state) write(start uint64, m *core.Propose, next uint64) (code contract.Code, version uint64) {
	from := s.find(start)
	switch {
	case from == nil:
		return contract.CodeOverloaded, 0
	case m.Serial < from.open:
		return contract.CodeTimeout, 0
	}
	if i := slices.IndexFunc(from.outcomes, func(o outcome) bool { return o.serial == m.Serial }); i >= 0 {
		// This is a repeat. A second execution could create a key again that another client has seen and deleted.
		return from.outcomes[i].result()
	}
	if s.size() >= maxOutcomes {
		return contract.CodeOverloaded, 0
	}
	if s.hold != nil && m.Step == nil {
		return codeHeld, 0
	}
	done := outcome{serial: m.Serial}
	if s.tryWrite(m, next) {
		done.version = next
	}

	// A failed condition is an outcome too. A late copy of the write could otherwise succeed after the key has
	// changed, although its client was told that it has failed.
	from.outcomes = append(from.outcomes, done)
	return done.result()
}

// tryWrite executes a write if its condition holds, and reports whether it does.
func (s *state) tryWrite(m *core.Propose, version uint64) bool {
	if m.Step != nil {
		return s.tryStep(m.Step, &m.Write.Value, version)
	}
	holds := m.Write.Holds(&s.value)
	if holds {
		s.set(m.Write, version)
	}
	return holds
}

func (o outcome) result() (code contract.Code, version uint64) {
	if o.version == 0 {
		return contract.CodeConditionFailed, 0
	}
	return contract.CodeOK, o.version
}

// Each state and record begins with formatVersion, except that a state whose value has a TTL begins with formatAges, and a
// state with a hold, a receipt, an abort, a stamp or the time of a script with formatTransactions.
const (
	formatVersion      = 1
	formatAges         = 2
	formatTransactions = 3
)

// encode returns the state for messages and records: the format, from formatAges on the TTL and the version that began it, the
// type, version and expiry of the value, the senders with their outcomes, with formatTransactions what appendTransactions adds, and
// the data. Numbers are unsigned varints, and lists follow their length.
func (s *state) encode() []byte {
	b := make([]byte, 0, 64*(1+len(s.senders))+len(s.value.Data))
	return append(s.appendWithoutData(b), s.value.Data...)
}

// appendWithoutData appends all of the encoded state that precedes its data.
func (s *state) appendWithoutData(b []byte) []byte {
	format := s.format()
	b = appendNumbers(b, format)
	if format >= formatAges {
		b = appendNumbers(b, uint64(s.value.TTL), s.began)
	}
	b = appendNumbers(b, uint64(s.value.Type), s.value.Version, uint64(s.value.Expires), uint64(len(s.senders)))
	for _, from := range s.senders {
		b = appendNumbers(b, from.start, from.open, uint64(from.keep), uint64(len(from.outcomes)))
		for _, o := range from.outcomes {
			b = appendNumbers(b, o.serial-from.open, o.version)
		}
	}
	if format == formatTransactions {
		b = s.appendTransactions(b)
	}
	return b
}

// format returns the shortest format that can store the state.
func (s *state) format() uint64 {
	switch {
	case s.hasTransactions(), s.value.Time != 0, s.stamp != 0 && s.stamp != s.value.Version:
		return formatTransactions
	case s.began != 0:
		return formatAges
	}
	return formatVersion
}

// hasTransactionPart reports whether an encoded state has the part that appendTransactions writes.
func hasTransactionPart(encoded []byte) bool {
	return len(encoded) > 0 && encoded[0] == formatTransactions
}

// withoutData returns what lists and comparisons need of an encoded state: its head, and whether it is held.
func withoutData(encoded []byte) []byte {
	short := headOf(encoded)
	if h := holdIn(encoded); h != nil {
		short.hold = &hold{id: h.id, last: h.last}
	}
	return short.encode()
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
	if hasTransactionPart(b) {
		d.transactions(&s)
	}
	if d.Len() > 0 {
		s.value.Data = d.Rest()
	}
	return s, d.malformed()
}

// headOf returns an encoded state without its data, senders and transactions. It is empty if that part is malformed.
func headOf(b []byte) state {
	if len(b) == 0 { // the usual case for a new key, which must not allocate an error
		return state{}
	}
	d := decoder{decode.NewReader(b)}
	return d.head()
}

// countSenders returns the number of senders in an encoded state that was checked before.
func countSenders(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	d := decoder{decode.NewReader(b)}
	d.head()
	return int(d.Uvarint(maxOutcomes))
}

// head reads a state up to its senders.
func (d *decoder) head() (s state) {
	format := d.Uvarint(formatTransactions)
	if format >= formatAges {
		s.value.TTL, s.began = time.Duration(d.Uvarint(math.MaxInt64/2)), d.Uvarint(math.MaxInt64)
	}
	if format == 0 || format == formatAges && s.began == 0 || (s.value.TTL == 0) != (s.began == 0) {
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
