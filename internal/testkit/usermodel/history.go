package usermodel

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// Type is the type of a key. A counter is a Value, and a missing key has the empty type.
type Type string

// The types.
const (
	Value Type = "value"
	Set   Type = "set"
	Map   Type = "map"
)

// Never is later than all other times.
const Never = time.Duration(1 << 62)

// History has the writes of one key. Sets name a write by its index.
type History struct {
	Writes     []Write
	ClockError time.Duration // how much too early or too late a key may expire
}

// Write is a write of a client.
type Write struct {
	Number       int // for messages
	Outcome      audit.Outcome
	Began, Ended time.Duration // it has taken effect between these times, if at all
	Seen         audit.Set     // the writes that it has certainly seen

	Type       Type // of Adds and Removes
	Adds       []Item
	Removes    []string // members or fields
	RemovesAll bool     // it is a put or a delete
	// ByContext is set for a put or delete without overwrite. It removes at most the writes in Context.
	ByContext bool
	Context   audit.Set
	// Expiry is when the value of a put expires. Any other write gives it to the whole key. 0: the write sets none.
	Expiry time.Duration
}

// Item is a member of a set, or a number in a field of a map or in a value, whose field is empty. Each number of a key is a digit of
// its own, so a sum shows what it consists of.
type Item struct {
	Field     string
	Digit     int  // from 0 to MaxDigits-1; 0 for a member
	Increment bool // the number is added to what the field has
}

// MaxDigits is how many numbers a key can get. Each digit has two bits, so it shows whether a number counts up to three times.
const MaxDigits = 30

// Number returns the number of a digit.
func Number(digit int) int64 { return 1 << (2 * digit) }

// Read is what a client has read.
type Read struct {
	Began, Ended time.Duration
	Seen         audit.Set // the acknowledged writes that the read must take into account
	Type         Type
	Asked        Type    // the type that the client has asked for; "": any
	Fields       []Field // a value has one for each sibling
	OneSibling   bool    // the client has asked for only one of them
	OnlyField    string  // the only member or field that the client has asked for; "": all
}

// Field is a value or a field of a map with its number, or a member with the number 1.
type Field struct {
	Name   string
	Number int64
}

// String describes the write, for the trace of a failed run.
func (w Write) String() string {
	var seen []int
	w.Seen.Each(func(i int) { seen = append(seen, i) })
	return fmt.Sprintf("write %d from %v to %v, outcome %d: %s adds %v, removes %q, all %v, by context %v, expiry %v; has seen %v",
		w.Number, w.Began, w.Ended, w.Outcome, w.Type, w.Adds, w.Removes, w.RemovesAll, w.ByContext, w.Expiry, seen)
}

// precedes reports whether a write has ended before another one began.
func (w *Write) precedes(o *Write) bool { return w.Ended < o.Began }

// removes reports whether the write removes what it sees in a field.
func (w *Write) removes(typ Type, field string) bool {
	return w.RemovesAll || w.Type == typ && slices.Contains(w.Removes, field)
}

// mayEmptyKey reports whether the write may leave nothing of the key, and so nothing of its TTL.
func (w *Write) mayEmptyKey() bool { return w.RemovesAll || len(w.Removes) > 0 && len(w.Adds) == 0 }

// ChangesTTL reports whether the write sets or removes the TTL of the whole key.
func (w *Write) ChangesTTL() bool { return w.Expiry != 0 && !w.RemovesAll }

// Any reports whether a condition holds for one of the writes that may have taken effect.
func (h *History) Any(holds func(i int, w *Write) bool) bool {
	for i := range h.Writes {
		if w := &h.Writes[i]; w.Outcome != audit.NotWritten && holds(i, w) {
			return true
		}
	}
	return false
}

// MayHavePassed reports whether the expiry that a write sets has passed at a time on any clock.
func (h *History) MayHavePassed(w *Write, at time.Duration) bool {
	return w.Expiry != 0 && w.Expiry-h.ClockError <= at
}

// hasPassed reports whether an expiry has passed at a time on all clocks.
func (h *History) hasPassed(expiry, at time.Duration) bool { return expiry+h.ClockError < at }
