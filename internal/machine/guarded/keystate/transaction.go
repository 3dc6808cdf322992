package keystate

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// CodeHeld is the code of a write that a round has not executed, because the key is held. It never leaves the proposer.
const CodeHeld = contract.CodeNotReady

// An encoded hold begins with one of these numbers.
const (
	noHold = iota
	smallHold
	largeHold
	hugeHold // a large one, whose patience follows in milliseconds
)

// Hold keeps all other requests from a key until it is known whether a transaction has committed. It is immutable.
type Hold struct {
	ID        uint64
	Last      kvstore.Key
	LastStamp uint64
	value     *clientop.GuardedValue // that the key gets after a commit; nil: the transaction has only read it
	Large     bool                   // see clientop.GuardedStep.Large
	Patience  time.Duration          // see clientop.GuardedStep.Patience
}

// Receipt proves that a transaction has committed. It stays in the state of the last key until all holds have ended.
type Receipt struct {
	ID   uint64
	Held []kvstore.Key
}

func (s *State) hasTransactions() bool { return s.Hold != nil || len(s.Receipts) > 0 || s.aborted > 0 }

// DeriveStamp gives a stamp to a state that was accepted with a ballot, and stores none. So plain writes need no bytes for it.
func (s *State) DeriveStamp(accepted core.Ballot) {
	switch {
	case s.Stamp != 0:
	case s.Value.Exists():
		s.Stamp = s.Value.Version
	case !s.IsEmpty():
		// A deleted key has a stamp too. A transaction would otherwise not notice that the key was written and deleted
		// between its two reads, and could miss a value that moves between two keys.
		s.Stamp = uint64(accepted)
	}
}

// WouldAccept reports whether a hold or a commit finds the key as its transaction has read it, and has space for its receipt.
func (s *State) WouldAccept(step *clientop.GuardedStep) bool {
	isUnchanged := s.Hold == nil && s.Stamp == step.Stamp
	if step.Installs {
		isUnchanged = s.isHeldBy(step.ID)
	}
	if !isUnchanged {
		return false
	}
	if step.Kind == clientop.HoldStep || len(step.Held) == 0 || len(s.Receipts) == 0 {
		return true
	}
	size := Receipt{step.ID, step.Held}.size()
	for _, other := range s.Receipts {
		size += other.size()
	}
	return size <= clientop.SharedReceiptBytes
}

// HoldKeepsData reports whether the state has a hold whose new value has the present data. Its encoding then ends with that data twice.
func (s *State) HoldKeepsData() bool {
	return s.Hold != nil && s.Hold.value != nil && bytes.Equal(s.Hold.value.Data, s.Value.Data)
}

func (s *State) isHeldBy(attempt uint64) bool { return s.Hold != nil && s.Hold.ID == attempt }

// tryStep executes a hold or a commit if the state accepts it, and reports whether it did.
func (s *State) tryStep(step *clientop.GuardedStep, value *clientop.GuardedValue, version uint64) bool {
	if !step.Writes {
		value = nil
	}
	switch {
	case !s.WouldAccept(step):
		return false
	case step.Kind == clientop.HoldStep:
		s.Hold = &Hold{ID: step.ID, Last: step.Last, LastStamp: step.LastStamp, value: value, Large: step.Large, Patience: step.Patience}
	default:
		if len(step.Held) > 0 {
			s.Receipts = append(s.Receipts, Receipt{step.ID, step.Held})
		}
		if step.Installs {
			value, s.Hold = s.Hold.value, nil
		}
		s.install(value, version)
	}
	s.Stamp = version
	return true
}

func (r Receipt) size() int {
	size := clientop.ReceiptOverhead
	for _, key := range r.Held {
		size += clientop.ReceiptOverhead + key.Len()
	}
	return size
}

// install writes the value of a transaction, unless it is nil. A value whose expiry is unchanged keeps its age.
func (s *State) install(value *clientop.GuardedValue, version uint64) {
	if value != nil {
		s.set(&clientop.GuardedWrite{If: clientop.IfVersion, Value: *value}, version)
	}
}

// CleanUp executes a step that ends an attempt. next is an unused ballot, for a version or a stamp.
func (s *State) CleanUp(step *clientop.GuardedStep, next uint64) contract.Code {
	isReceipt := func(r Receipt) bool { return r.ID == step.ID }
	switch {
	case step.Kind == clientop.DecideStep && !slices.ContainsFunc(s.Receipts, isReceipt):
		s.abort(step.Stamp, next)
		if s.isHeldBy(step.ID) {
			// The commit at a held key ignores the stamp. It would succeed after the caller has ended another hold without its value.
			s.Hold = nil
		}
		return contract.CodeConditionFailed
	case step.Kind == clientop.DropReceiptStep:
		s.Receipts = slices.DeleteFunc(s.Receipts, isReceipt)
	case !s.isHeldBy(step.ID):
	case step.Kind == clientop.InstallStep:
		s.install(s.Hold.value, next)
		s.Hold = nil
	case step.Kind == clientop.ReleaseStep:
		s.Hold = nil
	}
	return contract.CodeOK
}

// abort makes sure that a commit which expects a stamp fails.
func (s *State) abort(expected, next uint64) {
	if expected == 0 {
		// An erased record has the stamp 0 again, so the record stays for as long as the commit can arrive. That is necessary even if
		// a write has changed the stamp, because a cache erases it after seconds.
		s.aborted = KeepOutcomes
	}
	if s.Stamp == expected {
		// The caller goes on to end a hold without its new value. If a late commit still succeeded, only a part of the
		// transaction would take effect.
		s.Stamp = next
	}
}

// NeedsWallClock reports whether the value expires at a point in time, or will after its hold.
func (s *State) NeedsWallClock() bool {
	getsExpiry := s.Hold != nil && s.Hold.value != nil && s.Hold.value.Expires != s.Value.Expires
	return NeedsWallClock(&s.Value) || getsExpiry && NeedsWallClock(s.Hold.value)
}

// HoldIn returns the hold in an encoded state that was checked before, or nil.
func HoldIn(encoded []byte) *Hold {
	if !hasTransactionPart(encoded) {
		return nil
	}
	s, _ := DecodeWithoutSenders(encoded)
	return s.Hold
}

// appendTransactions appends the stamp, the time of scripts, the time for which an abort is kept, the receipts and the hold. The
// value of the hold follows a 1, or is replaced by a 0.
func (s *State) appendTransactions(b []byte) []byte {
	b = AppendNumbers(b, s.Stamp, uint64(s.Value.Time), uint64(s.aborted), uint64(len(s.Receipts)))
	for _, r := range s.Receipts {
		b = AppendNumbers(b, r.ID, uint64(len(r.Held)))
		for _, key := range r.Held {
			b = appendBytes(b, key.Bytes())
		}
	}
	if s.Hold == nil {
		return AppendNumbers(b, noHold)
	}
	switch {
	case s.Hold.Patience > 0:
		b = AppendNumbers(b, hugeHold, uint64(s.Hold.Patience.Milliseconds()))
	case s.Hold.Large:
		b = AppendNumbers(b, largeHold)
	default:
		b = AppendNumbers(b, smallHold)
	}
	b = appendBytes(AppendNumbers(b, s.Hold.ID, s.Hold.LastStamp), s.Hold.Last.Bytes())
	v := s.Hold.value
	if v == nil {
		return AppendNumbers(b, 0)
	}
	return appendBytes(AppendNumbers(b, 1, typeNumber(v), uint64(v.Expires), uint64(v.TTL), uint64(v.Time)), v.Data)
}

func appendBytes(b, data []byte) []byte { return append(AppendNumbers(b, uint64(len(data))), data...) }

// transactions reads what appendTransactions has written.
func (d *Decoder) transactions(s *State) {
	s.Stamp = d.Uvarint(math.MaxInt64)
	s.Value.Time = int64(d.Uvarint(math.MaxInt64))
	s.aborted = time.Duration(d.Uvarint(uint64(KeepOutcomes)))
	for n := d.Uvarint(clientop.SharedReceiptBytes / clientop.ReceiptOverhead); n > 0 && d.Err() == nil; n-- {
		r := Receipt{ID: d.Uvarint(math.MaxUint64)}
		for n := d.Uvarint(clientop.MaxTransactionKeys); n > 0 && d.Err() == nil; n-- {
			r.Held = append(r.Held, d.key())
		}
		s.Receipts = append(s.Receipts, r)
	}
	kind := d.Uvarint(hugeHold)
	if kind == noHold {
		return
	}
	var patience time.Duration
	if kind == hugeHold {
		patience = time.Duration(d.Uvarint(uint64(clientop.MaxPatience.Milliseconds()))) * time.Millisecond
	}
	s.Hold = &Hold{ID: d.Uvarint(math.MaxUint64), LastStamp: d.Uvarint(math.MaxInt64), Last: d.key(), Large: kind >= largeHold, Patience: patience}
	if d.Uvarint(1) == 1 {
		typ, fromRedis := d.valueType()
		s.Hold.value = &clientop.GuardedValue{
			Type: typ, FromRedis: fromRedis, Expires: int64(d.Uvarint(math.MaxInt64)),
			TTL: time.Duration(d.Uvarint(math.MaxInt64 / 2)), Time: int64(d.Uvarint(math.MaxInt64)), Data: d.Bytes(clientop.MaxGuardedBytes),
		}
	}
}

func (d *Decoder) key() kvstore.Key {
	key, err := kvstore.ParseKey(d.Bytes(id.MaxKeyBytes))
	d.Check(err)
	return key
}
