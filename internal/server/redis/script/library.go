package script

import (
	"bytes"
	"fmt"
	"math"

	"github.com/dynamo-kv/dynamo/internal/server/redis/script/lua"
)

// openLibrary sets the global variables that all runs share. It leaves the handler of errors on the stack.
func openLibrary(l *lua.State) {
	l.PushValue(lua.Globals)
	for _, name := range []string{"_G", "coroutine", "newproxy"} {
		l.PushNil()
		l.SetField(name)
	}
	setFunction(l, "pcall", pcall)
	pushRedis(l)
	l.SetField("redis")

	l.RawField(lua.Globals, "math")
	setFunction(l, "random", random)
	setFunction(l, "randomseed", randomSeed)
	l.RawField(lua.Globals, "string")
	setFunction(l, "rep", repeat)
	l.Pop(2)

	for _, name := range []string{"cjson", "math", "redis", "string", "table"} {
		l.RawField(lua.Globals, name)
		l.SetReadOnly(-1)
		l.Pop(1)
	}
	l.NewTable()
	setFunction(l, "__index", missingGlobal)
	l.SetMetatable(lua.Globals)
	l.Pop(1)
	l.PushFunction(notePlace)
}

// setFunction adds a function to the table on top of the stack.
func setFunction(l *lua.State, name string, f lua.Function) {
	l.PushFunction(f)
	l.SetField(name)
}

func missingGlobal(l *lua.State) int {
	return l.RaiseText(fmt.Sprintf("Script attempted to access nonexistent global variable '%s'", l.Bytes(2)))
}

// pcall returns the text of an error of redis.call in place of its table. Any other table is followed by its field err, as in Redis.
func pcall(l *lua.State) int {
	l.CheckAny(1)
	ok := l.PCall(l.Top()-1, lua.AllResults, 0)
	if !ok && l.Type(1) == lua.Table {
		l.PushString("err")
		if l.GetTable(1); l.IsText(2) {
			l.Remove(1)
		}
	}
	if !l.CheckStack(1) {
		return l.RaiseText("stack overflow")
	}
	l.PushBoolean(ok)
	l.Insert(1)
	return l.Top()
}

// repeat is string.rep. That of Lua appends byte by byte, and would run out of time before it runs out of memory.
func repeat(l *lua.State) int {
	size, n := len(l.CheckString(1)), max(0, int(l.CheckInt(2)))
	l.CheckBytes(int64(size) * int64(n))
	l.PushBytes(bytes.Repeat(l.Bytes(1), n))
	return 1
}

// rand48 is the generator of POSIX. Redis uses it, so a seed gives the same numbers as there.
type rand48 uint64

// next returns a number from 0 to 1, without 1.
func (x *rand48) next() float64 {
	*x = (*x*0x5DEECE66D + 0xB) % (1 << 48)
	return float64(*x>>17%math.MaxInt32) / math.MaxInt32
}

func randomSeed(l *lua.State) int {
	runOf(l).random = new(rand48(uint32(l.CheckInt(1)))<<16 | 0x330E)
	return 0
}

func random(l *lua.State) int {
	r := runOf(l)
	if r.random == nil {
		r.random = new(rand48(r.env.Random.Uint64()))
	}
	f, low := r.random.next(), int32(1)
	switch l.Top() {
	case 0:
		l.PushNumber(f)
		return 1
	case 1:
	case 2:
		low = l.CheckInt(1)
	default:
		return l.RaiseText("wrong number of arguments")
	}
	high := l.CheckInt(l.Top())
	if low > high {
		return l.RaiseArgument(l.Top(), "interval is empty")
	}
	l.PushNumber(math.Floor(f*float64(high-low+1)) + float64(low))
	return 1
}
