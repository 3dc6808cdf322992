package lua

import (
	"math"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

// maxShortBytes is the length up to which a string is cheap to compare and to keep.
const maxShortBytes = 64

// Value is nil, a Boolean, Number, *String, *Table or *Function, or cjson.null.
type Value interface{ typeName() string }

type (
	// Boolean is true or false.
	Boolean bool
	// Number is a number.
	Number float64
	// String is a string of any bytes. Equal strings can have different pointers.
	String struct {
		mark
		hash uint32 // 0: not computed yet
		text string
	}
	// Function has either code or a native function.
	Function struct {
		mark
		id       uint32 // see State.newID
		code     *Code
		native   Native
		upvalues []*cell
	}
	// null is cjson.null.
	null struct{}
	// cell holds a variable that functions share. It can be in a register, but scripts see only its value.
	cell struct {
		mark
		value Value
	}
)

func (Boolean) typeName() string   { return "boolean" }
func (Number) typeName() string    { return "number" }
func (*String) typeName() string   { return "string" }
func (*Table) typeName() string    { return "table" }
func (*Function) typeName() string { return "function" }
func (null) typeName() string      { return "userdata" }
func (*cell) typeName() string     { return "cell" }

func typeName(v Value) string {
	if v == nil {
		return "nil"
	}
	return v.typeName()
}

func is[T Value](v Value) bool {
	_, ok := v.(T)
	return ok
}

func isTrue(v Value) bool {
	if b, ok := v.(Boolean); ok {
		return bool(b)
	}
	return v != nil
}

func rawEqual(a, b Value) bool {
	if x, ok := a.(*String); ok {
		y, ok := b.(*String)
		return ok && x.equals(y)
	}
	return a == b
}

// toNumber returns a number, or converts a string to one.
func toNumber(v Value) (f float64, ok bool) {
	switch v := v.(type) {
	case Number:
		return float64(v), true
	case *String:
		return floattext.Parse(v.text)
	}
	return 0, false
}

func isText(v Value) bool { return is[*String](v) || is[Number](v) }

// ToText returns a string, or converts a number to one.
func ToText(v Value) (text string, ok bool) {
	switch v := v.(type) {
	case *String:
		return v.text, true
	case Number:
		return floattext.String(float64(v)), true
	}
	return "", false
}

// UntilZero returns a text up to its first zero byte. In some places Redis ignores the rest.
func UntilZero(text string) string {
	text, _, _ = strings.Cut(text, "\x00")
	return text
}

// Text returns the bytes of the string.
func (s *String) Text() string { return s.text }

// equals reads long strings only at their first comparison: unequal ones keep their hashes, and equal ones then share their text.
func (s *String) equals(other *String) bool {
	if len(s.text) <= maxShortBytes || len(s.text) != len(other.text) {
		return s.text == other.text
	}
	equal := hashOf(s) == hashOf(other) && s.text == other.text
	if equal && s.mark != shared {
		s.text = other.text
	}
	return equal
}

// sharedString returns a string that all runs can use.
func sharedString(text string) *String {
	return &String{mark: shared, hash: hashText(text), text: text}
}

// hashText is the hash function of Redis, on which the order of pairs depends.
func hashText(text string) uint32 {
	h := uint32(len(text))
	for i := len(text) - 1; i >= 0; i-- {
		h ^= h<<5 + h>>2 + uint32(text[i])
	}
	return h
}

// hashOf returns the hash of a key.
func hashOf(key Value) uint32 {
	switch key := key.(type) {
	case *String:
		if key.hash == 0 && key.mark != shared {
			key.hash = hashText(key.text)
		}
		return key.hash
	case Number:
		if bits := math.Float64bits(float64(key)); key != 0 {
			return uint32(bits) + uint32(bits>>32)
		}
	case Boolean:
		if key {
			return 1
		}
	case *Table:
		return key.id
	case *Function:
		return key.id
	}
	return 0
}
