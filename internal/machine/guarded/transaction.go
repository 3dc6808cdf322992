package guarded

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// codeHeld is the code of a write that a round has not executed, because the key is held. It never leaves the proposer.
const codeHeld = contract.CodeNotReady

// An encoded hold begins with one of these numbers.
const (
	noHold = iota
	smallHold
	largeHold
)

// hold keeps all other requests from a key until it is known whether a transaction has committed. It is immutable.
type hold struct {
	id        uint64
	last      kvstore.Key
	lastStamp uint64
	value     *clientop.GuardedValue // that the key gets after a commit; nil: the transaction has only read it
	large     bool                   // see clientop.GuardedStep.Large
}

// receipt proves that a transaction has committed. It stays in the state of the last key until all holds have ended.
type receipt struct {
	id   uint64
	held []kvstore.Key
}

func (s *state) hasTransactions() bool { return s.hold != nil || len(s.receipts) > 0 || s.aborted > 0 }

// deriveStamp gives a stamp to a state that was accepted with a ballot, and stores none. So plain writes need no bytes for it.
func (s *state) deriveStamp(accepted core.Ballot) {
	switch {
	case s.stamp != 0:
	case s.value.Exists():
		s.stamp = s.value.Version
	case !s.isEmpty():
		// A deleted key has a stamp too. A transaction would otherwise not notice that the key was written and deleted
		// between its two reads, and could miss a value that moves between two keys.
		s.stamp = uint64(accepted)
	}
}

// tryStep executes a hold or a commit if the key is as the transaction has read it, and reports whether it did.
func (s *state) tryStep(step *clientop.GuardedStep, value *clientop.GuardedValue, version uint64) bool {
	if !step.Writes {
		value = nil
	}
	switch {
	case s.hold != nil || s.stamp != step.Stamp:
		return false
	case step.Kind == clientop.HoldStep:
		s.hold = &hold{id: step.ID, last: step.Last, lastStamp: step.LastStamp, value: value, large: step.Large}
	case len(step.Held) > 0 && !s.addReceipt(receipt{step.ID, step.Held}):
		return false
	default:
		s.install(value, version)
	}
	s.stamp = version
	return true
}

// addReceipt adds a receipt if it fits, and reports whether it does.
func (s *state) addReceipt(r receipt) bool {
	size := r.size()
	for _, other := range s.receipts {
		size += other.size()
	}
	if size > clientop.MaxReceiptBytes {
		return false
	}
	s.receipts = append(s.receipts, r)
	return true
}

func (r receipt) size() int {
	size := clientop.ReceiptOverhead
	for _, key := range r.held {
		size += clientop.ReceiptOverhead + key.Len()
	}
	return size
}

// install writes the value of a transaction, unless it is nil. A value whose expiry is unchanged keeps its age.
func (s *state) install(value *clientop.GuardedValue, version uint64) {
	if value != nil {
		s.set(&clientop.GuardedWrite{If: clientop.IfVersion, Value: *value}, version)
	}
}

// cleanUp executes a step that ends an attempt. next is an unused ballot, for a version or a stamp.
func (s *state) cleanUp(step *clientop.GuardedStep, next uint64) contract.Code {
	isReceipt := func(r receipt) bool { return r.id == step.ID }
	switch {
	case step.Kind == clientop.DecideStep && !slices.ContainsFunc(s.receipts, isReceipt):
		s.abort(step.Stamp, next)
		return contract.CodeConditionFailed
	case step.Kind == clientop.DropReceiptStep:
		s.receipts = slices.DeleteFunc(s.receipts, isReceipt)
	case s.hold == nil || s.hold.id != step.ID:
	case step.Kind == clientop.InstallStep:
		s.install(s.hold.value, next)
		s.hold = nil
	case step.Kind == clientop.ReleaseStep:
		s.hold = nil
	}
	return contract.CodeOK
}

// abort makes sure that a commit which expects a stamp fails.
func (s *state) abort(expected, next uint64) {
	if expected == 0 {
		// An erased record has the stamp 0 again, so the record stays for as long as the commit can arrive. That is necessary even if
		// a write has changed the stamp, because a cache erases it after seconds.
		s.aborted = keepOutcomes
	}
	if s.stamp == expected {
		// The caller goes on to end a hold without its new value. If a late commit still succeeded, only a part of the
		// transaction would take effect.
		s.stamp = next
	}
}

// needsWallClock reports whether the value expires at a point in time, or will after its hold.
func (s *state) needsWallClock() bool {
	getsExpiry := s.hold != nil && s.hold.value != nil && s.hold.value.Expires != s.value.Expires
	return needsWallClock(&s.value) || getsExpiry && needsWallClock(s.hold.value)
}

// holdIn returns the hold in an encoded state that was checked before, or nil.
func holdIn(encoded []byte) *hold {
	if !hasTransactionPart(encoded) {
		return nil
	}
	s, _ := decodeState(encoded)
	return s.hold
}

// appendTransactions appends the stamp, the time of scripts, the time for which an abort is kept, the receipts and the hold. The
// value of the hold follows a 1, or is replaced by a 0.
func (s *state) appendTransactions(b []byte) []byte {
	b = appendNumbers(b, s.stamp, uint64(s.value.Time), uint64(s.aborted), uint64(len(s.receipts)))
	for _, r := range s.receipts {
		b = appendNumbers(b, r.id, uint64(len(r.held)))
		for _, key := range r.held {
			b = appendBytes(b, key.Bytes())
		}
	}
	if s.hold == nil {
		return appendNumbers(b, noHold)
	}
	kind := uint64(smallHold)
	if s.hold.large {
		kind = largeHold
	}
	b = appendBytes(appendNumbers(b, kind, s.hold.id, s.hold.lastStamp), s.hold.last.Bytes())
	v := s.hold.value
	if v == nil {
		return appendNumbers(b, 0)
	}
	return appendBytes(appendNumbers(b, 1, uint64(v.Type), uint64(v.Expires), uint64(v.TTL), uint64(v.Time)), v.Data)
}

func appendBytes(b, data []byte) []byte { return append(appendNumbers(b, uint64(len(data))), data...) }

// transactions reads what appendTransactions has written.
func (d *decoder) transactions(s *state) {
	s.stamp = d.Uvarint(math.MaxInt64)
	s.value.Time = int64(d.Uvarint(math.MaxInt64))
	s.aborted = time.Duration(d.Uvarint(uint64(keepOutcomes)))
	for n := d.Uvarint(clientop.MaxReceiptBytes / clientop.ReceiptOverhead); n > 0 && d.Err() == nil; n-- {
		r := receipt{id: d.Uvarint(math.MaxUint64)}
		for n := d.Uvarint(clientop.MaxTransactionKeys); n > 0 && d.Err() == nil; n-- {
			r.held = append(r.held, d.key())
		}
		s.receipts = append(s.receipts, r)
	}
	kind := d.Uvarint(largeHold)
	if kind == noHold {
		return
	}
	s.hold = &hold{id: d.Uvarint(math.MaxUint64), lastStamp: d.Uvarint(math.MaxInt64), last: d.key(), large: kind == largeHold}
	if d.Uvarint(1) == 1 {
		s.hold.value = &clientop.GuardedValue{
			Type: types.Type(d.Uvarint(uint64(types.MaxType))), Expires: int64(d.Uvarint(math.MaxInt64)),
			TTL: time.Duration(d.Uvarint(math.MaxInt64 / 2)), Time: int64(d.Uvarint(math.MaxInt64)), Data: d.Bytes(clientop.MaxGuardedBytes),
		}
	}
}

func (d *decoder) key() kvstore.Key {
	key, err := kvstore.ParseKey(d.Bytes(id.MaxKeyBytes))
	d.Check(err)
	return key
}
