package lua

import (
	"slices"
	"unique"

	"github.com/dynamo-kv/dynamo/internal/lua/parse"
)

// Code is a compiled function. It is immutable.
type Code struct {
	instructions []instruction
	constants    []Value
	origins      []unique.Handle[origin] // handles, because most origins repeat
	functions    []*Code
	upvalues     []operand // the cells that a new closure takes from the function that creates it
	registers    int
	params       int
	isVararg     bool
}

// Uses reports whether the code calls or indexes a global variable or a field with a name. kind is "global" or "field".
func (c *Code) Uses(kind, name string) bool {
	return slices.Contains(c.origins, unique.Make(origin{kind, name})) ||
		slices.ContainsFunc(c.functions, func(inner *Code) bool { return inner.Uses(kind, name) })
}

// operand is a register, a count or the index of an instruction. Where an instruction reads a value, ^i stands for the constant i.
// Where it takes a cell, ^i stands for the upvalue i.
type operand = int32

// all is a count of values. An instruction that produces all values sets State.top, and the next one consumes them up to there.
const all = -1

type instruction struct {
	op       opcode
	operator parse.Operator
	a, b, c  operand
	line     int32
	origins  int32 // from this index on, Code.origins describes the operands that can have a wrong type
}

// origin says where a value comes from, so that an error can name it. The zero origin is unknown.
type origin struct {
	kind string // local, upvalue, global, field or method
	name string
}

type opcode uint8

const (
	opMove         opcode = iota // a = b
	opNewCell                    // a = a new cell with the value of a
	opGetCell                    // a = the value in the cell b
	opSetCell                    // the value in the cell a = b
	opGetGlobal                  // a = the global variable with the name b
	opSetGlobal                  // raises an error
	opGetIndex                   // a = b[c]
	opSetIndex                   // a[b] = c
	opNewTable                   // a = a table with space for b items and c other keys
	opSetItems                   // a[c+1], a[c+2], ... = the b values after a
	opClosure                    // a = a closure of the function b
	opVararg                     // a, a+1, ... = b of the extra arguments
	opArgTable                   // a = a table with the extra arguments
	opArithmetic                 // a = b operator c
	opCompare                    // a = b operator c
	opConcat                     // a = a .. a+1 .. ... .. b
	opNot                        // a = not b
	opLength                     // a = #b
	opJump                       // go to b
	opJumpIf                     // go to b if a is true
	opJumpUnless                 // go to b unless a is true
	opStartRange                 // prepares the counter a, the limit a+1 and the step a+2 of a loop
	opLoopRange                  // counts; within the limit, a+3 = a, and go to b
	opLoopIterator               // unless a+3 is nil, a+2 = a+3, and go to b
	opCall                       // a, a+1, ... = c results of calling a with the b values after it
	opTailCall                   // as opCall, but a function of Lua takes the place of the running one
	opReturn                     // returns b values from a on
)
