package lua

import (
	"cmp"
	"math"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/parse"
)

// maxChain limits how many tables an access follows through __index or __newindex.
const maxChain = 100

func (s *State) metatable(v Value) *Table {
	switch v := v.(type) {
	case *Table:
		return v.metatable
	case *String:
		return s.stringMetatable
	}
	return nil
}

func (s *State) metamethod(v Value, event string) Value { return s.metatable(v).Field(event) }

// eitherMetamethod returns the metamethod of a, or else that of b.
func (s *State) eitherMetamethod(a, b Value, event string) Value {
	return cmp.Or(s.metamethod(a, event), s.metamethod(b, event))
}

// commonMetamethod returns the metamethod of two values, or nil if they do not have the same.
func (s *State) commonMetamethod(a, b Value, event string) Value {
	if handler := s.metamethod(a, event); rawEqual(handler, s.metamethod(b, event)) {
		return handler
	}
	return nil
}

// index returns v[key].
func (s *State) index(v, key Value) Value {
	which := 0
	for range maxChain {
		t, isTable := v.(*Table)
		if isTable {
			if value := t.get(key); value != nil {
				return value
			}
		}
		handler := s.metamethod(v, "__index")
		switch {
		case handler == nil && isTable:
			return nil
		case handler == nil:
			s.failType("index", v, which)
		case is[*Function](handler):
			return s.Call(handler, v, key)
		}
		v, which = handler, unnamed
	}
	s.fail("loop in gettable")
	return nil
}

// setIndex executes v[key] = value.
func (s *State) setIndex(v, key, value Value) {
	which := 0
	for range maxChain {
		t, isTable := v.(*Table)
		handler := s.metamethod(v, "__newindex")
		switch {
		case isTable && (handler == nil || t.get(key) != nil):
			s.rawSet(t, key, value)
			return
		case isTable:
			s.rawSet(t, key, nil) // as in Redis, the key must be valid, and takes a node
		case handler == nil:
			s.failType("index", v, which)
		}
		if is[*Function](handler) {
			s.Call(handler, v, key, value)
			return
		}
		v, which = handler, unnamed
	}
	s.fail("loop in settable")
}

func (s *State) rawSet(t *Table, key, value Value) {
	switch n, _ := key.(Number); {
	case t.mark == shared:
		s.fail(errReadOnly)
	case key == nil:
		s.fail("table index is nil")
	case math.IsNaN(float64(n)):
		s.fail("table index is NaN")
	}
	for !t.set(key, value) {
		items, others := t.sizesWith(key)
		s.resize(t, items, others)
	}
}

// SetItem sets t[i], without metamethods.
func (s *State) SetItem(t *Table, i int, value Value) {
	if 1 <= i && i <= len(t.array) { // shared tables have no array
		t.array[i-1] = value
		return
	}
	s.CheckTime()
	s.rawSet(t, Number(i), value)
}

// SetField sets t[name], without metamethods.
func (s *State) SetField(t *Table, name string, value Value) { s.rawSet(t, s.NewString(name), value) }

func (s *State) length(v Value) Number {
	if text, ok := v.(*String); ok {
		return Number(len(text.text))
	}
	t, ok := v.(*Table)
	if !ok {
		s.failType("get length of", v, 0)
	}
	return Number(t.length())
}

func (s *State) arithmetic(o parse.Operator, a, b Value) Value {
	if is[Number](a) && is[Number](b) {
		return Number(o.Compute(float64(a.(Number)), float64(b.(Number))))
	}
	x, leftIsNumber := toNumber(a)
	y, rightIsNumber := toNumber(b)
	if leftIsNumber && rightIsNumber {
		return Number(o.Compute(x, y))
	}
	events := [...]string{
		parse.Add: "__add", parse.Subtract: "__sub", parse.Multiply: "__mul", parse.Divide: "__div",
		parse.Modulo: "__mod", parse.Power: "__pow", parse.Negate: "__unm",
	}
	handler := s.eitherMetamethod(a, b, events[o])
	switch {
	case handler == nil && leftIsNumber:
		s.failType("perform arithmetic on", b, 1)
	case handler == nil:
		s.failType("perform arithmetic on", a, 0)
	}
	return s.Call(handler, a, b)
}

func (s *State) compare(o parse.Operator, a, b Value) bool {
	switch o {
	case parse.Equal:
		return s.equal(a, b)
	case parse.NotEqual:
		return !s.equal(a, b)
	case parse.Less, parse.LessOrEqual:
		return s.less(a, b, o == parse.LessOrEqual)
	default:
		return s.less(b, a, o == parse.GreaterOrEqual)
	}
}

func (s *State) equal(a, b Value) bool {
	if differentTables := is[*Table](a) && is[*Table](b) && a != b; !differentTables {
		return rawEqual(a, b)
	}
	handler := s.commonMetamethod(a, b, "__eq")
	return handler != nil && isTrue(s.Call(handler, a, b))
}

func (s *State) less(a, b Value, orEqual bool) bool {
	switch {
	case is[Number](a) && is[Number](b):
		return a.(Number) < b.(Number) || orEqual && a == b
	case is[*String](a) && is[*String](b):
		return a.(*String).text < b.(*String).text || orEqual && rawEqual(a, b)
	case typeName(a) != typeName(b):
		s.fail("attempt to compare %s with %s", typeName(a), typeName(b))
	case orEqual:
		if handler := s.commonMetamethod(a, b, "__le"); handler != nil {
			return isTrue(s.Call(handler, a, b))
		}
		return !s.less(b, a, false)
	}
	handler := s.commonMetamethod(a, b, "__lt")
	if handler == nil {
		s.fail("attempt to compare two %s values", typeName(a))
	}
	return isTrue(s.Call(handler, a, b))
}

// concat joins the values of some registers from right to left, and leaves the result in the first.
func (s *State) concat(first, last operand) {
	for last > first {
		texts := last + 1 // from this register on, all values are strings or numbers
		for texts > first && isText(s.read(texts-1)) {
			texts--
		}
		if texts < last {
			s.write(texts, s.join(s.values(texts, last+1-texts)))
			last = texts
			continue
		}
		last--
		a, b := s.read(last), s.read(last+1)
		handler := s.eitherMetamethod(a, b, "__concat")
		switch {
		case handler == nil && isText(a):
			s.failType("concatenate", b, int(last+1-first))
		case handler == nil:
			s.failType("concatenate", a, int(last-first))
		}
		s.write(last, s.Call(handler, a, b))
	}
}

func (s *State) join(values []Value) *String {
	texts, size := make([]string, 0, 8), int64(0)
	for _, v := range values {
		text, _ := ToText(v)
		texts = append(texts, text)
		size += int64(len(text))
	}
	if first, ok := values[0].(*String); ok && int64(len(first.text)) == size {
		return first
	}
	s.CheckBytes(size)
	return s.NewString(strings.Join(texts, ""))
}
