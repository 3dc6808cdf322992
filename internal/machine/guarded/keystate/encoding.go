package keystate

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Each state and record begins with FormatVersion, except that a state whose value has a TTL begins with formatAges, and a
// state with a hold, a receipt, an abort, a stamp or the time of a script with formatTransactions.
const (
	FormatVersion      = 1
	formatAges         = 2
	formatTransactions = 3
)

// Encode returns the state for messages and records: the format, from formatAges on the TTL and the version that began it, the
// type, version and expiry of the value, the senders with their outcomes, with formatTransactions what appendTransactions adds, and
// the data. A missing value has its Removed in place of the version. Numbers are unsigned varints, and lists follow their length.
func (s *State) Encode() []byte {
	b := make([]byte, 0, 64*(1+len(s.senders))+len(s.Value.Data))
	return append(s.AppendWithoutData(b), s.Value.Data...)
}

// AppendWithoutData appends all of the encoded state that precedes its data.
func (s *State) AppendWithoutData(b []byte) []byte {
	format := s.Format()
	b = AppendNumbers(b, format)
	if format >= formatAges {
		b = AppendNumbers(b, uint64(s.Value.TTL), s.Began)
	}
	b = AppendNumbers(b, typeNumber(&s.Value), s.Value.LatestWrite(), uint64(s.Value.Expires), uint64(len(s.senders)))
	for _, from := range s.senders {
		b = AppendNumbers(b, from.start, from.open, uint64(from.keep), uint64(len(from.outcomes)))
		for _, o := range from.outcomes {
			b = AppendNumbers(b, o.serial-from.open, o.version)
		}
	}
	if format == formatTransactions {
		b = s.appendTransactions(b)
	}
	return b
}

// Format returns the shortest format that can store the state.
func (s *State) Format() uint64 {
	switch {
	case s.hasTransactions(), s.Value.Time != 0, s.Stamp != 0 && s.Stamp != s.Value.Version:
		return formatTransactions
	case s.Began != 0:
		return formatAges
	}
	return FormatVersion
}

// hasTransactionPart reports whether an encoded state has the part that appendTransactions writes.
func hasTransactionPart(encoded []byte) bool {
	return len(encoded) > 0 && encoded[0] == formatTransactions
}

// WithoutData returns what lists and comparisons need of an encoded state: its head, and whether it is held.
func WithoutData(encoded []byte) []byte {
	short := HeadOf(encoded)
	if h := HoldIn(encoded); h != nil {
		short.Hold = &Hold{ID: h.ID, Last: h.Last}
	}
	return short.Encode()
}

// DecodeState decodes a state, which may come from another node. No bytes are the empty state. The data shares the memory
// of b.
func DecodeState(b []byte) (State, error) { return decodeState(b, true) }

// DecodeWithoutSenders is DecodeState for a caller that needs only the value, the hold or the receipts. It checks the senders, but
// allocates no memory for them. So IsEmpty, Keep and DeriveStamp must not be used on the result.
func DecodeWithoutSenders(b []byte) (State, error) { return decodeState(b, false) }

// ValueOf returns the value in an encoded state that was checked before.
func ValueOf(b []byte) clientop.GuardedValue {
	s, _ := DecodeWithoutSenders(b)
	return s.Value
}

func decodeState(b []byte, keepsSenders bool) (s State, err error) {
	if len(b) == 0 {
		return s, nil
	}
	d := Decoder{decode.NewReader(b)}
	s = d.head()
	for n := d.Uvarint(maxOutcomes); n > 0 && d.Err() == nil; n-- {
		if from := d.sender(keepsSenders); keepsSenders {
			s.senders = append(s.senders, from)
		}
	}
	if hasTransactionPart(b) {
		d.transactions(&s)
	}
	if d.Len() > 0 {
		s.Value.Data = d.Rest()
	}
	return s, d.Malformed()
}

// sender reads a sender, with or without its outcomes.
func (d *Decoder) sender(keepsOutcomes bool) sender {
	from := sender{start: d.Uvarint(math.MaxUint64), open: d.Uvarint(math.MaxUint64), keep: time.Duration(d.Uvarint(uint64(KeepOutcomes)))}
	for n := d.Uvarint(maxOutcomes); n > 0 && d.Err() == nil; n-- {
		if o := (outcome{from.open + d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxInt64)}); keepsOutcomes {
			from.outcomes = append(from.outcomes, o)
		}
	}
	return from
}

// HeadOf returns an encoded state without its data, senders and transactions. It is empty if that part is malformed.
func HeadOf(b []byte) State {
	if len(b) == 0 { // the usual case for a new key, which must not allocate an error
		return State{}
	}
	d := Decoder{decode.NewReader(b)}
	return d.head()
}

// CountSenders returns the number of senders in an encoded state that was checked before.
func CountSenders(b []byte) int {
	if len(b) == 0 {
		return 0
	}
	d := Decoder{decode.NewReader(b)}
	d.head()
	return int(d.Uvarint(maxOutcomes))
}

// head reads a state up to its senders.
func (d *Decoder) head() (s State) {
	format := d.Uvarint(formatTransactions)
	if format >= formatAges {
		s.Value.TTL, s.Began = time.Duration(d.Uvarint(math.MaxInt64/2)), d.Uvarint(math.MaxInt64)
	}
	if format == 0 || format == formatAges && s.Began == 0 || (s.Value.TTL == 0) != (s.Began == 0) {
		d.Check(ErrMalformed)
		return State{}
	}
	s.Value.Type, s.Value.FromRedis = d.valueType()
	s.Value.Version, s.Value.Expires = d.Uvarint(math.MaxInt64), int64(d.Uvarint(math.MaxInt64))
	if !s.Value.Exists() {
		s.Value.Removed, s.Value.Version = s.Value.Version, 0
	}
	return s
}

// fromRedisFlag is added to the type of a value with FromRedis.
const fromRedisFlag = 0x40

// typeNumber returns the type of a value with its flag.
func typeNumber(v *clientop.GuardedValue) uint64 {
	if v.FromRedis {
		return uint64(v.Type) | fromRedisFlag
	}
	return uint64(v.Type)
}

// valueType reads what typeNumber has returned.
func (d *Decoder) valueType() (typ types.Type, fromRedis bool) {
	n := d.Uvarint(uint64(types.MaxType) | fromRedisFlag)
	if typ = types.Type(n &^ fromRedisFlag); typ > types.MaxType {
		d.Check(ErrMalformed)
		return types.None, false
	}
	return typ, n&fromRedisFlag != 0
}

// AppendNumbers appends numbers as unsigned varints.
func AppendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// ErrMalformed is the error of all decoders.
var ErrMalformed = errors.New("a record of guarded keys is malformed, or has the format of a newer release")

// Decoder reads the parts of states and records.
type Decoder struct{ decode.Reader }

// NewDecoder returns a decoder that has read the format of a record.
func NewDecoder(b []byte) Decoder {
	d := Decoder{decode.NewReader(b)}
	if d.Uvarint(FormatVersion) != FormatVersion {
		d.Check(ErrMalformed)
	}
	return d
}

// Malformed returns ErrMalformed after any error, and otherwise nil.
func (d *Decoder) Malformed() error {
	if d.Err() != nil {
		return ErrMalformed
	}
	return nil
}
