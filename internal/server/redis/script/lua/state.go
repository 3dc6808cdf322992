package lua

import "slices"

// State is an interpreter during a run. Unless their comments say more, its methods do what the functions with the same
// names do in the manual of Lua 5.1. An argument named i is an index of the stack.
type State struct {
	Data any // see Image.Run

	m         *Module
	l         int32 // address of the lua_State
	host      host
	functions []Function
}

// Function is a function that scripts can call. It returns the number of its results, which are on top of the stack.
type Function func(*State) int

// Type is the type of a value.
type Type int32

// The types that callers tell apart.
const (
	Nil     Type = 0
	Boolean Type = 1
	Number  Type = 3
	String  Type = 4
	Table   Type = 5
)

const (
	// Globals is the index of the table of global variables.
	Globals = -10002
	// AllResults makes PCall keep all results.
	AllResults = -1
)

// Stop ends the run, which returns err.
func (s *State) Stop(err error) { panic(stop{err}) }

// CheckTime ends the run if its time is over. A Function must call it if it can take long with short arguments.
func (s *State) CheckTime() { s.host.checkTime() }

// CheckBytes ends the run if n bytes are more than it may have. A Function must call it before it allocates much.
func (s *State) CheckBytes(n int64) {
	if n > int64(s.host.limits.Bytes) {
		s.host.outOfMemory()
	}
}

// allocate returns the address of n bytes in the memory of C. The caller frees them.
func (s *State) allocate(n int) int32 {
	s.CheckBytes(int64(n))
	return s.m.Xmalloc(int32(n))
}

// copyIn copies text to the memory of C, ends it with a zero, and returns its address. The caller frees it.
func copyIn[T string | []byte](s *State, text T) int32 {
	at := s.allocate(len(text) + 1)
	to := s.host.memory[at:][:len(text)+1]
	to[copy(to, text)] = 0
	return at
}

// Compile returns the bytecode of a source, or the message of its syntax error.
func (s *State) Compile(source []byte, name string) (code []byte, message string) {
	if s.m.Xcompile(s.l, copyIn(s, source), int32(len(source)), copyIn(s, name)) == 0 {
		return nil, string(s.Bytes(-1))
	}
	return slices.Clone(s.Bytes(-1)), ""
}

// PushCompiled pushes the function with a result of Compile.
func (s *State) PushCompiled(code []byte) {
	at := copyIn(s, code)
	s.m.Xpush_compiled(s.l, at, int32(len(code)))
	s.m.Xfree(at)
}

// PushFunction pushes f.
func (s *State) PushFunction(f Function) {
	s.functions = append(s.functions, f)
	s.m.Xpush_function(s.l, int32(len(s.functions)-1))
}

// PushPlace pushes the source and line of the error that the running function handles, or nil if they are not known.
func (s *State) PushPlace() { s.m.Xpush_place(s.l) }

// PushString pushes a string.
func (s *State) PushString(text string) { push(s, text) }

// PushBytes pushes a string.
func (s *State) PushBytes(data []byte) { push(s, data) }

func push[T string | []byte](s *State, text T) {
	at := copyIn(s, text)
	s.m.Xlua_pushlstring(s.l, at, int32(len(text)))
	s.m.Xfree(at)
}

// PushNil pushes nil.
func (s *State) PushNil() { s.m.Xlua_pushnil(s.l) }

// PushBoolean pushes true or false.
func (s *State) PushBoolean(b bool) { s.m.Xlua_pushboolean(s.l, truth(b)) }

// PushNumber pushes a number.
func (s *State) PushNumber(f float64) { s.m.Xlua_pushnumber(s.l, f) }

// PushValue pushes a copy of a value.
func (s *State) PushValue(i int) { s.m.Xlua_pushvalue(s.l, int32(i)) }

// NewTable pushes an empty table.
func (s *State) NewTable() { s.m.Xlua_createtable(s.l, 0, 0) }

// Top returns the number of values on the stack.
func (s *State) Top() int { return int(s.m.Xlua_gettop(s.l)) }

// Pop removes n values.
func (s *State) Pop(n int) { s.m.Xlua_settop(s.l, int32(-n-1)) }

// Insert moves the top value to i.
func (s *State) Insert(i int) { s.m.Xlua_insert(s.l, int32(i)) }

// Remove removes a value.
func (s *State) Remove(i int) { s.m.Xlua_remove(s.l, int32(i)) }

// CheckStack makes space for n more values, and reports whether that was possible.
func (s *State) CheckStack(n int) bool { return s.m.Xlua_checkstack(s.l, int32(n)) != 0 }

// Type returns the type of a value.
func (s *State) Type(i int) Type { return Type(s.m.Xlua_type(s.l, int32(i))) }

// IsText reports whether a value is a string or a number.
func (s *State) IsText(i int) bool { return s.Type(i) == String || s.Type(i) == Number }

// Boolean reports whether a value counts as true.
func (s *State) Boolean(i int) bool { return s.m.Xlua_toboolean(s.l, int32(i)) != 0 }

// Number returns a value as a number.
func (s *State) Number(i int) float64 { return s.m.Xlua_tonumber(s.l, int32(i)) }

// Bytes returns a string, or converts a number to one. It returns nil for other values. The result is valid until the next call
// of a method.
func (s *State) Bytes(i int) []byte {
	at := s.m.Xlua_tolstring(s.l, int32(i), 0)
	if at == 0 {
		return nil
	}
	n := s.m.Xlua_objlen(s.l, int32(i))
	s.host.ticks -= n / bytesPerTick // for what the caller does with them
	return s.host.memory[at:][:n:n]
}

// CheckAny raises an error if an argument is missing.
func (s *State) CheckAny(i int) { s.m.XluaL_checkany(s.l, int32(i)) }

// CheckString is Bytes for an argument. It raises an error if that is no string or number.
func (s *State) CheckString(i int) []byte {
	s.m.XluaL_checklstring(s.l, int32(i), 0)
	return s.Bytes(i)
}

// CheckInt returns an argument as an int of C. It raises an error if that is no number.
func (s *State) CheckInt(i int) int32 { return int32(s.m.XluaL_checkinteger(s.l, int32(i))) }

// GetTable replaces the key on top by its value in the table at i, with metamethods.
func (s *State) GetTable(i int) { s.m.Xlua_gettable(s.l, int32(i)) }

// RawField pushes a field of the table at i, which must not count from the top, and returns its type.
func (s *State) RawField(i int, name string) Type {
	s.PushString(name)
	s.m.Xlua_rawget(s.l, int32(i))
	return s.Type(-1)
}

// SetField pops a value, and makes it a field of the table below it. It uses no metamethods.
func (s *State) SetField(name string) {
	s.PushString(name)
	s.Insert(-2)
	s.m.Xlua_rawset(s.l, -3)
}

// RawItem pushes the item n of the table at i, and returns its type.
func (s *State) RawItem(i, n int) Type {
	s.m.Xlua_rawgeti(s.l, int32(i), int32(n))
	return s.Type(-1)
}

// SetItem pops a value, and makes it the item n of the table below it. It uses no metamethods.
func (s *State) SetItem(n int) { s.m.Xlua_rawseti(s.l, -2, int32(n)) }

// Next replaces the key on top by the next key and value of the table at i. At the end it pops the key, and returns false.
func (s *State) Next(i int) bool { return s.m.Xlua_next(s.l, int32(i)) != 0 }

// SetMetatable pops a table, and makes it the metatable of the value at i.
func (s *State) SetMetatable(i int) { s.m.Xlua_setmetatable(s.l, int32(i)) }

// SetReadOnly makes each change of the table at i an error.
func (s *State) SetReadOnly(i int) { s.m.Xlua_enablereadonlytable(s.l, int32(i), 1) }

// PCall calls a function, and reports whether it has returned. If not, its error is on top. handler is an index, or 0.
func (s *State) PCall(args, results, handler int) bool {
	return s.m.Xlua_pcall(s.l, int32(args), int32(results), int32(handler)) == 0
}

// Raise raises the value on top as an error. It does not return.
func (s *State) Raise() int { return int(s.m.Xlua_error(s.l)) }

// RaiseText raises a message, after the source and line of the caller. It does not return.
func (s *State) RaiseText(message string) int {
	s.m.XluaL_where(s.l, 1)
	s.PushString(message)
	s.m.Xlua_concat(s.l, 2)
	return s.Raise()
}

// RaiseArgument raises an error about an argument. It does not return.
func (s *State) RaiseArgument(i int, message string) int {
	s.PushString(message)
	return int(s.m.XluaL_argerror(s.l, int32(i), s.m.Xlua_tolstring(s.l, -1, 0)))
}

// Digits returns f with enough digits to read it back, as Redis writes it. Those of strconv are sometimes fewer.
func (s *State) Digits(f float64) []byte {
	at := s.allocate(32)
	n := s.m.Xfpconv_dtoa(f, at)
	digits := slices.Clone(s.host.memory[at:][:n])
	s.m.Xfree(at)
	return digits
}

func truth(b bool) int32 {
	if b {
		return 1
	}
	return 0
}
