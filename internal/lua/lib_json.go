package lua

import (
	"fmt"
	"math"
	"slices"
)

// maxJSONDepth limits Go's stack, whatever depth a script allows.
const maxJSONDepth = 20_000

// jsonSettings has the settings of cjson, or of a result of cjson.new.
type jsonSettings struct {
	encodeDepth, decodeDepth     int
	precision                    int
	sparseRatio, sparseSafe      int
	sparseAsObject               option
	encodeInvalid, decodeInvalid option // numbers that JSON lacks
	keepBuffer                   option // has no effect
}

type option string

const (
	off    option = "off"
	on     option = "on"
	asNull option = "null"
)

func defaultJSONSettings() jsonSettings {
	return jsonSettings{
		encodeDepth: 1000, decodeDepth: 1000, precision: 14, sparseRatio: 2, sparseSafe: 10,
		sparseAsObject: off, encodeInvalid: off, decodeInvalid: on, keepBuffer: on,
	}
}

func jsonLibrary() *Table {
	return NewLibrary("cjson", jsonFunctions(func(s *State) *jsonSettings { return &s.json }), jsonFields())
}

func jsonNew(s *State) int {
	settings, t := defaultJSONSettings(), s.NewTable(0, 0)
	functions := jsonFunctions(func(*State) *jsonSettings { return &settings })
	t.fill(functions, jsonFields(), func(_ string, f Native) *Function { return s.newNative(f) })
	s.allocate(t.bytes())
	return s.Return(t)
}

func jsonFields() Fields {
	return Fields{"null": null{}, "_NAME": sharedString("cjson"), "_VERSION": sharedString("2.1.0")}
}

func jsonFunctions(settings func(*State) *jsonSettings) Functions {
	return Functions{
		"new":    jsonNew,
		"encode": func(s *State) int { return jsonEncode(s, settings(s)) },
		"decode": func(s *State) int { return jsonDecode(s, settings(s)) },

		"encode_max_depth":        setter(1, func(s *State) { s.setInteger(&settings(s).encodeDepth, 1, 1, math.MaxInt32) }),
		"decode_max_depth":        setter(1, func(s *State) { s.setInteger(&settings(s).decodeDepth, 1, 1, math.MaxInt32) }),
		"encode_number_precision": setter(1, func(s *State) { s.setInteger(&settings(s).precision, 1, 1, 14) }),
		"encode_keep_buffer":      setter(1, func(s *State) { s.setOption(&settings(s).keepBuffer, off, on) }),
		"encode_invalid_numbers":  setter(1, func(s *State) { s.setOption(&settings(s).encodeInvalid, off, on, asNull) }),
		"decode_invalid_numbers":  setter(1, func(s *State) { s.setOption(&settings(s).decodeInvalid, off, on) }),
		"encode_sparse_array": setter(3, func(s *State) {
			s.setOption(&settings(s).sparseAsObject, off, on)
			s.setInteger(&settings(s).sparseRatio, 2, 0, math.MaxInt32)
			s.setInteger(&settings(s).sparseSafe, 3, 0, math.MaxInt32)
		}),
	}
}

// setter returns a function that takes a number of settings, and returns their values.
func setter(count int, set func(*State)) Native {
	return func(s *State) int {
		s.checkArg(len(s.Args()) <= count, count+1, "found too many arguments")
		set(s)
		return count
	}
}

// setInteger changes a setting unless an argument is nil, and pushes its value.
func (s *State) setInteger(setting *int, arg, least, most int) {
	n := optional(s, s.intArg, arg, *setting)
	if n < least || n > most {
		s.failArgument(1, fmt.Sprintf("expected integer between %d and %d", least, most)) // Redis always names the first
	}
	*setting = n
	s.push(Number(n))
}

// setOption changes a setting unless the first argument is nil, and pushes its value.
func (s *State) setOption(setting *option, allowed ...option) {
	switch s.Arg(1) {
	case nil:
	case Boolean(true):
		*setting = on
	case Boolean(false):
		*setting = off
	default:
		name := UntilZero(s.textArg(1))
		i := slices.Index(allowed, option(name))
		s.checkArg(i >= 0, 1, "invalid option '"+name+"'")
		*setting = allowed[i]
	}
	if *setting == asNull {
		s.push(s.NewString(string(asNull)))
	} else {
		s.push(Boolean(*setting == on))
	}
}

func (s *State) checkJSONDepth(depth int) {
	if depth > maxJSONDepth {
		s.Stop("the JSON of the script is nested more than %d levels deep", maxJSONDepth)
	}
}
