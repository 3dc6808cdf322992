package lua

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/floattext"
)

func baseFunctions() Functions {
	entries, items := sharedNative("pairs", baseNext), sharedNative("ipairs", nextItem)
	return Functions{
		"assert": baseAssert, "error": baseError, "pcall": basePcall, "xpcall": baseXpcall,
		"getmetatable": baseGetMetatable, "setmetatable": baseSetMetatable, "next": baseNext, "rawset": baseRawSet,
		"select": baseSelect, "unpack": baseUnpack, "tonumber": baseToNumber, "tostring": baseToString,
		"pairs":    func(s *State) int { return s.Return(entries, s.tableArg(), nil) },
		"ipairs":   func(s *State) int { return s.Return(items, s.tableArg(), Number(0)) },
		"rawequal": func(s *State) int { return s.Return(Boolean(rawEqual(s.anyArg(1), s.anyArg(2)))) },
		"rawget":   func(s *State) int { return s.Return(s.tableArg().get(s.anyArg(2))) },
		"type":     func(s *State) int { return s.returnText(typeName(s.anyArg(1))) },
	}
}

func baseAssert(s *State) int {
	if !isTrue(s.anyArg(1)) {
		s.failCall("%s", UntilZero(optional(s, s.textArg, 2, "assertion failed!")))
	}
	return len(s.Args())
}

func baseError(s *State) int {
	v, level := s.Arg(1), optional(s, s.intArg, 2, 1)
	if text, ok := ToText(v); ok && level > 0 {
		v = s.NewString(s.where(level) + text)
	}
	s.Raise(v)
	return 0
}

// tryCall calls the first of some values with the others. Unless that raises an error, it pushes true and the results.
func (s *State) tryCall(values []Value) (results int, raised *Error) {
	start := s.top
	raised = s.Try(func() {
		s.push(Boolean(true))
		s.push(values...)
		s.callFromGo(start+1, all)
	})
	return s.top - start, raised
}

// basePcall returns the text of an error of redis.call in place of its table. Any other table is followed by its field err, as in Redis.
func basePcall(s *State) int {
	s.anyArg(1)
	results, raised := s.tryCall(s.Args())
	if raised == nil {
		return results
	}
	results = s.Return(Boolean(false), raised.Value)
	if !is[*Table](raised.Value) {
		return results
	}
	message := s.index(raised.Value, s.NewString("err"))
	if isText(message) {
		return s.Return(Boolean(false), message)
	}
	return results + s.Return(message)
}

// baseXpcall also gives the handler the errors of the handler itself.
func baseXpcall(s *State) int {
	handler := s.anyArg(2)
	results, raised := s.tryCall(s.Args()[:1])
	for tries := 0; raised != nil; tries++ {
		if tries == maxNesting || !is[*Function](handler) {
			return s.Return(Boolean(false), s.NewString("error in error handling"))
		}
		s.Keep(raised.Value)
		raised = s.Try(func() { results = s.Return(Boolean(false), s.Call(handler, raised.Value)) })
	}
	return results
}

func baseGetMetatable(s *State) int {
	metatable := s.metatable(s.anyArg(1))
	if shown := metatable.Field("__metatable"); shown != nil || metatable == nil {
		return s.Return(shown)
	}
	return s.Return(metatable)
}

func baseSetMetatable(s *State) int {
	t := s.tableArg()
	metatable, isTable := s.Arg(2).(*Table)
	isNil := len(s.Args()) >= 2 && s.Arg(2) == nil
	s.checkArg(isTable || isNil, 2, "nil or table expected")
	switch {
	case t.metatable.Field("__metatable") != nil:
		s.failCall("cannot change a protected metatable")
	case t.mark == shared:
		s.fail(errReadOnly)
	}
	t.metatable = metatable
	return s.Return(t)
}

func (s *State) next(t *Table, after Value) (key, value Value) {
	key, value, ok := t.next(after)
	if !ok {
		s.fail("invalid key to 'next'")
	}
	return key, value
}

func baseNext(s *State) int {
	if key, value := s.next(s.tableArg(), s.Arg(2)); key != nil {
		return s.Return(key, value)
	}
	return s.Return(nil)
}

func nextItem(s *State) int {
	i := s.intArg(2) + 1
	if v := s.tableArg().Item(i); v != nil {
		return s.Return(Number(i), v)
	}
	return 0
}

func baseRawSet(s *State) int {
	s.rawSet(s.tableArg(), s.anyArg(2), s.anyArg(3))
	return s.Return(s.Arg(1))
}

func baseSelect(s *State) int {
	count := len(s.Args()) - 1
	if selector, ok := s.Arg(1).(*String); ok && strings.HasPrefix(selector.text, "#") {
		return s.Return(Number(count))
	}
	first := s.intArg(1)
	if first < 0 {
		first += count + 1
	}
	s.checkArg(first >= 1, 1, "index out of range")
	return max(0, count+1-first)
}

func baseUnpack(s *State) int {
	t := s.tableArg()
	first, last := optional(s, s.intArg, 2, 1), optional(s, s.intArg, 3, t.length())
	count := max(0, int64(last)-int64(first)+1)
	if !s.canReturn(count) {
		s.failCall("too many results to unpack")
	}
	for i := range int(count) {
		s.push(t.Item(first + i))
	}
	return int(count)
}

func baseToNumber(s *State) int {
	var f float64
	var ok bool
	if base := optional(s, s.intArg, 2, 10); base == 10 {
		f, ok = toNumber(s.anyArg(1))
	} else {
		text := s.textArg(1)
		s.checkArg(2 <= base && base <= 36, 2, "base out of range")
		f, ok = floattext.ParseInBase(text, base)
	}
	if !ok {
		return s.Return(nil)
	}
	return s.Return(Number(f))
}

func baseToString(s *State) int {
	if handler := s.metamethod(s.anyArg(1), "__tostring"); handler != nil {
		return s.Return(s.Call(handler, s.Arg(1)))
	}
	switch v := s.Arg(1).(type) {
	case nil:
		return s.returnText("nil")
	case Boolean:
		return s.returnText(strconv.FormatBool(bool(v)))
	case Number:
		return s.returnText(floattext.String(float64(v)))
	case *String:
		return s.Return(v)
	case null:
		return s.returnText("userdata: (nil)")
	default:
		return s.returnText(fmt.Sprintf("%s: 0x%08x", v.typeName(), hashOf(v)))
	}
}
