package lua

import (
	"maps"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
)

type (
	// Native is a function in Go that scripts can call. It returns the number of its results, which are on top of the stack.
	// While it calls other functions, it must keep its values on the stack, so that their memory counts.
	Native func(*State) int
	// Functions has functions by their names.
	Functions map[string]Native
	// Fields has immutable values by their names.
	Fields map[string]Value
)

// NewLibrary returns a read-only table that all runs can use.
func NewLibrary(name string, functions Functions, fields Fields) *Table {
	t := &Table{mark: shared, id: sharedID(name)}
	t.fill(functions, fields, func(key string, f Native) *Function { return sharedNative(name+"."+key, f) })
	return t
}

// withAlias gives a function of a new library a second name.
func (t *Table) withAlias(alias, name string) *Table {
	if !t.insert(sharedString(alias), t.Field(name)) {
		panic("lua: the library has no free node for " + alias)
	}
	return t
}

// fill gives an empty table its entries, always in the same order.
func (t *Table) fill(functions Functions, fields Fields, wrap func(key string, f Native) *Function) {
	t.makeNodes(len(functions) + len(fields))
	for _, key := range slices.Sorted(maps.Keys(functions)) {
		t.insert(sharedString(key), wrap(key, functions[key]))
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		t.insert(sharedString(key), fields[key])
	}
}

// sharedID returns an ID above those of State.newID.
func sharedID(name string) uint32 { return 1<<31 | hashText(name) }

func sharedNative(name string, f Native) *Function {
	return &Function{mark: shared, id: sharedID(name), native: f}
}

// Return pushes results, and returns their number.
func (s *State) Return(results ...Value) int {
	s.push(results...)
	return len(results)
}

// Keep makes the memory of a value count until the running Native returns.
func (s *State) Keep(v Value) { s.push(v) }

func (s *State) returnText(text string) int { return s.Return(s.NewString(text)) }

// canReturn reports whether the running Native may have so many results.
func (s *State) canReturn(n int64) bool { return n+int64(len(s.Args())) <= maxValues }

// Args returns the arguments of the running Native.
func (s *State) Args() []Value { return s.stack[s.frame.base:s.frame.end] }

// Arg returns an argument, or nil if it is missing. The first has the number 1.
func (s *State) Arg(i int) Value {
	if args := s.Args(); i <= len(args) {
		return args[i-1]
	}
	return nil
}

// The methods below raise an error if an argument is missing or has a wrong type.

func (s *State) checkArg(ok bool, i int, problem string) {
	if !ok {
		s.failArgument(i, problem)
	}
}

func (s *State) checkType(ok bool, i int, wanted string) {
	if !ok {
		s.checkArg(i <= len(s.Args()), i, wanted+" expected, got no value")
		s.failArgument(i, wanted+" expected, got "+typeName(s.Arg(i)))
	}
}

func (s *State) anyArg(i int) Value {
	s.checkArg(i <= len(s.Args()), i, "value expected")
	return s.Arg(i)
}

// tableArg returns the first argument.
func (s *State) tableArg() *Table {
	t, ok := s.Arg(1).(*Table)
	s.checkType(ok, 1, "table")
	return t
}

func (s *State) functionArg(i int) Value {
	s.checkType(is[*Function](s.Arg(i)), i, "function")
	return s.Arg(i)
}

func (s *State) textArg(i int) string {
	text, ok := ToText(s.Arg(i))
	s.checkType(ok, i, "string")
	return text
}

func (s *State) stringArg(i int) *String {
	if text, ok := s.Arg(i).(*String); ok {
		return text
	}
	return s.NewString(s.textArg(i))
}

func (s *State) numberArg(i int) float64 {
	s.CheckTime() // each of many arguments can be a long string
	f, ok := toNumber(s.Arg(i))
	s.checkType(ok, i, "number")
	return f
}

func (s *State) int64Arg(i int) int64 { return number.Int64(s.numberArg(i)) }

// intArg returns the lower 32 bits of an integer, as Redis does.
func (s *State) intArg(i int) int { return int(int32(s.int64Arg(i))) }

// optional reads an argument with one of the methods above, or returns a default if the argument is nil.
func optional[T any](s *State, read func(int) T, i int, otherwise T) T {
	if s.Arg(i) == nil {
		return otherwise
	}
	return read(i)
}

// buffer builds the result of a Native within the limits of the run.
type buffer struct {
	s    *State
	text strings.Builder
}

func (b *buffer) write(text string) {
	b.s.CheckTime()
	b.s.Reserve(len(text))
	b.text.WriteString(text)
}

// writeQuoted writes a text in double quotes. A byte for which escape returns "" stands for itself.
func (b *buffer) writeQuoted(text string, escape func(byte) string) {
	b.write(`"`)
	written := 0
	for i := range len(text) {
		if escaped := escape(text[i]); escaped != "" {
			b.write(text[written:i])
			b.write(escaped)
			written = i + 1
		}
	}
	b.write(text[written:])
	b.write(`"`)
}

func (b *buffer) finish() *String {
	b.s.allocate(stringBytes)
	return &String{text: b.text.String()}
}
