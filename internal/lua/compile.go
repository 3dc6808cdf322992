package lua

import (
	"fmt"
	"slices"
	"unique"

	"github.com/dynamo-kv/dynamo/internal/lua/parse"
)

// compiler writes the code of one function. It uses the registers as a stack, with temporary values above the variables.
type compiler struct {
	function  *parse.Function
	code      *Code
	registers map[*parse.Variable]operand
	constants map[any]operand
	free      operand   // the first register that is not in use
	breaks    []operand // the jumps that leave the innermost loop
}

// Compile returns the code of a source, or its syntax error. The caller limits the size of the source.
func Compile(source string) (code *Code, err error) {
	defer contain(&err)
	program, err := parse.Program(source)
	if err != nil {
		return nil, fmt.Errorf("%s:%w", chunkName, err)
	}
	return compileFunction(program), nil
}

func compileFunction(f *parse.Function) *Code {
	c := &compiler{
		function: f, code: &Code{params: len(f.Params), isVararg: f.IsVararg},
		registers: map[*parse.Variable]operand{}, constants: map[any]operand{},
	}
	c.bind(c.reserve(len(f.Params)), f.Params...)
	if f.Arg != nil && f.Arg.Used {
		arg := c.push(parse.Constant{})
		if !f.HasDots {
			c.emit(instruction{op: opArgTable, a: arg})
		}
		c.bind(arg, f.Arg)
	}
	c.block(f.Body)
	c.emit(instruction{op: opReturn})
	return c.code
}

// here returns the index of the next instruction.
func (c *compiler) here() operand { return operand(len(c.code.instructions)) }

// emit adds an instruction, and returns its index.
func (c *compiler) emit(in instruction) operand {
	c.code.instructions = append(c.code.instructions, in)
	return c.here() - 1
}

// emitAt adds an instruction that can raise an error about values with some origins.
func (c *compiler) emitAt(line int, in instruction, origins ...origin) {
	in.line, in.origins = int32(line), int32(len(c.code.origins))
	for _, from := range origins {
		c.code.origins = append(c.code.origins, unique.Make(from))
	}
	c.emit(in)
}

// land makes earlier jumps go to the next instruction.
func (c *compiler) land(jumps ...operand) {
	for _, jump := range jumps {
		c.code.instructions[jump].b = c.here()
	}
}

// reserve takes n registers, and returns the first.
func (c *compiler) reserve(n int) operand {
	c.free += operand(n)
	c.code.registers = max(c.code.registers, int(c.free))
	return c.free - operand(n)
}

// release frees the registers from one on.
func (c *compiler) release(first operand) { c.free = first }

// bind turns consecutive registers, which have their values already, into variables.
func (c *compiler) bind(register operand, variables ...*parse.Variable) {
	for _, v := range variables {
		c.registers[v] = register
		if v.Captured {
			c.emit(instruction{op: opNewCell, a: register})
		}
		register++
	}
}

// placeOf returns the register or upvalue of a variable.
func (c *compiler) placeOf(v *parse.Variable) operand {
	if register, ok := c.registers[v]; ok {
		return register
	}
	return ^operand(slices.Index(c.function.Upvalues, v))
}

// isLocal reports whether an expression is a variable of this function.
func (c *compiler) isLocal(e parse.Expr) bool {
	v, ok := e.(*parse.Variable)
	return ok && c.placeOf(v) >= 0
}

// constant returns the operand for a constant. As in Redis, 0 and -0 are one constant, with the sign that comes first.
func (c *compiler) constant(k any) operand {
	if known, ok := c.constants[k]; ok {
		return known
	}
	var v Value
	switch k := k.(type) {
	case bool:
		v = Boolean(k)
	case float64:
		v = Number(k)
	case string:
		v = sharedString(k)
	}
	c.constants[k] = ^operand(len(c.code.constants))
	c.code.constants = append(c.code.constants, v)
	return c.constants[k]
}

func isConstant[T any](e parse.Expr) bool {
	k, _ := e.(parse.Constant)
	_, ok := k.Value.(T)
	return ok
}

func (c *compiler) originOf(e parse.Expr) origin {
	switch e := e.(type) {
	case *parse.Variable:
		if c.isLocal(e) {
			return origin{"local", e.Name}
		}
		return origin{"upvalue", e.Name}
	case *parse.Global:
		return origin{"global", e.Name}
	case *parse.Index:
		if isConstant[string](e.Key) {
			return origin{"field", UntilZero(e.Key.(parse.Constant).Value.(string))}
		}
		return origin{"field", "?"}
	case *parse.Binary:
		if e.Operator.IsLogical() && isAlways(e.Operator == parse.And, e.Left) {
			return c.originOf(e.Right)
		}
	}
	return origin{}
}

// isAlways reports whether the constants in a condition decide that it is true, or false.
func isAlways(truth bool, e parse.Expr) bool {
	switch e := e.(type) {
	case parse.Constant:
		return e.IsTrue() == truth
	case *parse.Unary:
		return e.Operator == parse.Not && isAlways(!truth, e.Operand)
	case *parse.Binary:
		rightIsEnough := (e.Operator == parse.Or) == truth
		return e.Operator.IsLogical() && isAlways(truth, e.Right) && (rightIsEnough || isAlways(truth, e.Left))
	}
	return false
}
