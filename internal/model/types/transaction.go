package types

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A node executes a transaction without a pause, and each step reads all versions of the key. These limits bound that time.
const (
	MaxSteps = 1000
	MaxWork  = 1_000_000 // versions that all steps together read
)

// Transaction is an ordered list of writes of one key, which one node executes and stores together. Each step creates the
// same versions as a write of its own, so it merges in the same way.
type Transaction struct {
	Steps []Step
	// Expected is the Snapshot.Digest that the key must have before the first step. If it is empty, any content will do.
	Expected []byte
	// Waited is for how long the sender has tried to meet Expected. The transaction that has waited longest goes first.
	Waited time.Duration
	// Reads has the fields that the sender needs in the snapshot, beside those that the steps change. nil: it needs all.
	Reads Names
}

// Step is one write of a transaction. It is skipped if its condition does not hold, or if it does not fit the type or the
// number that the key has.
type Step struct {
	Kind   StepKind
	If     Condition
	Update *Update // of StepUpdate; it has no transaction
	Value  []byte  // of StepPut and StepPutKeepTTL
	// Expires is the new expiry in Unix nanoseconds, as for a single write. A delete has the past expiry that has caused it, or 0.
	Expires int64
}

// StepKind says what a step writes.
type StepKind uint8

// The kinds of steps. Puts and deletes replace all that the key has.
const (
	StepUpdate StepKind = iota
	StepPut
	StepPutKeepTTL
	StepDelete
)

// Condition has the tests that a key must pass. The zero Condition always holds.
type Condition uint8

// The tests. A missing key fails those of its TTL.
const (
	IfMissing    Condition = 1 << iota
	IfExists               // with any type
	IfNoSetOrMap           // the key is a value or a counter, or is missing
	IfNoField              // the key lacks the first field that the step changes
	IfTTL                  // the key has a TTL
	IfNoTTL                // it has none
	IfLater                // the step's expiry is later than that of the key
	IfEarlier              // it is earlier, or the key has no TTL

	ifAnyTTL = IfTTL | IfNoTTL | IfLater | IfEarlier
)

// Has reports whether c has one of some tests.
func (c Condition) Has(tests Condition) bool { return c&tests != 0 }

// Allow reports whether an existing key with the expiry present, or 0 for none, may get the expiry next.
func (c Condition) Allow(present, next int64) bool {
	if present == 0 {
		return !c.Has(IfTTL | IfLater)
	}
	tooEarly := c.Has(IfLater) && next <= present
	tooLate := c.Has(IfEarlier) && next >= present
	return !c.Has(IfNoTTL) && !tooEarly && !tooLate
}

// Holds reports whether a key meets the condition of the step at a time. as is the type on which its transaction works.
func (s *Step) Holds(set version.Siblings, at int64, as Type) bool {
	if s.If == 0 {
		return true
	}
	switch typ := TypeAs(set, at, as); {
	case typ == None:
		return !s.If.Has(IfExists | ifAnyTTL)
	case s.If.Has(IfMissing), s.If.Has(IfNoSetOrMap) && typ != Value:
		return false
	case s.If.Has(IfNoField):
		if _, found := ReadOnly(set, at, as, [][]byte{s.Update.Changes[0].Field}); len(found) > 0 {
			return false
		}
	}
	return s.If.Allow(ExpiryAs(set, at, as), s.Expires)
}

// Adds returns the type of the data that the step adds, or None if it adds none.
func (s *Step) Adds() Type {
	switch {
	case s.Kind == StepDelete:
		return None
	case s.Kind != StepUpdate:
		return Value
	case s.Update.Adds():
		return s.Update.Type
	}
	return None
}

// Size returns the length of the step's value or encoded update.
func (s *Step) Size() int {
	if s.Kind == StepUpdate {
		return s.Update.Size()
	}
	return len(s.Value)
}

// Adds reports whether the update may add data.
func (u *Update) Adds() bool {
	if t := u.Transaction; t != nil {
		return slices.ContainsFunc(t.Steps, func(s Step) bool { return s.Adds() != None })
	}
	return slices.ContainsFunc(u.Changes, func(c Change) bool { return c.Action == Put || c.Action == Add })
}

// IsTransaction reports whether u, which may be nil, has a transaction.
func (u *Update) IsTransaction() bool { return u != nil && u.Transaction != nil }

// HasExpiry reports whether a step has an expiry, which the sender's clock has determined.
func (t *Transaction) HasExpiry() bool {
	return slices.ContainsFunc(t.Steps, func(s Step) bool { return s.Expires != 0 })
}

// transactionMark is the first byte of an encoded transaction. Other updates have their type there.
const transactionMark = 0xff

// encode returns the mark, Expected, Waited and the number of steps. Each step follows with its kind and condition (1 byte
// each), its expiry, and its value or update. Reads comes last, with 8 bytes for each name.
func (t *Transaction) encode() []byte {
	b := t.appendHead(nil)
	for i := range t.Steps {
		s := &t.Steps[i]
		if b = s.appendHead(b); s.Kind == StepUpdate {
			b = append(b, s.Update.Encode()...)
		} else {
			b = append(b, s.Value...)
		}
	}
	for _, name := range t.Reads {
		b = binary.LittleEndian.AppendUint64(b, name)
	}
	return b
}

func (t *Transaction) appendHead(b []byte) []byte {
	b = appendBytes(append(b, transactionMark), t.Expected)
	return binary.AppendUvarint(binary.AppendVarint(b, int64(t.Waited)), uint64(len(t.Steps)))
}

func (s *Step) appendHead(b []byte) []byte {
	b = binary.AppendVarint(append(b, byte(s.Kind), byte(s.If)), s.Expires)
	return binary.AppendUvarint(b, uint64(s.Size()))
}

// size returns the length of the encoding.
func (t *Transaction) size() int {
	var head [64]byte
	size := len(t.appendHead(head[:0])) + 8*len(t.Reads)
	for i := range t.Steps {
		size += len(t.Steps[i].appendHead(head[:0])) + t.Steps[i].Size()
	}
	return size
}

// decodeTransaction decodes and checks what follows the mark.
func decodeTransaction(b []byte) (Update, error) {
	d := decoder{decode.NewReader(b)}
	t := &Transaction{Expected: d.Bytes(sha256.Size), Waited: time.Duration(d.Varint())}
	for n := d.Uvarint(MaxSteps); n > 0 && d.Err() == nil; n-- {
		t.Steps = append(t.Steps, d.step())
	}
	for range min(d.Len()/8, MaxNames) {
		t.Reads = append(t.Reads, d.LittleEndian64("name"))
	}
	if d.End() != nil {
		return Update{}, errors.New("malformed transaction")
	}
	return Update{Transaction: t}, nil
}

func (d *decoder) step() Step {
	s := Step{Kind: StepKind(d.Byte("kind")), If: Condition(d.Byte("condition")), Expires: d.Varint()}
	switch data := d.Bytes(math.MaxUint64); {
	case s.Kind == StepUpdate:
		u, err := decodeChanges(data)
		d.Check(err)
		s.Update = &u
	case s.Kind > StepDelete, s.If.Has(IfNoField):
		d.Failf("no step has the kind %d and the condition %d", s.Kind, s.If)
	default:
		s.Value = data
	}
	return s
}
