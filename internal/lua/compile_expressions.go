package lua

import (
	"math/bits"

	"github.com/dynamo-kv/dynamo/internal/lua/parse"
)

// itemsPerBatch is how many items a table constructor stores at a time. Scripts can see it where items and keys overlap.
const itemsPerBatch = 50

// operand evaluates an expression, or a result of prepare. It takes a new register only if necessary.
func (c *compiler) operand(e parse.Expr) operand {
	switch e := e.(type) {
	case operand:
		return e
	case parse.Constant:
		return c.constant(e.Value)
	case *parse.Variable:
		if !e.Captured {
			return c.placeOf(e)
		}
	}
	return c.push(e)
}

// prepare evaluates an operand that other operands follow, unless it is a local variable. Redis reads those last, so that in
// a + f() or t[a] = f(), a has the value that f has left.
func (c *compiler) prepare(e parse.Expr) parse.Expr {
	if c.isLocal(e) {
		return e
	}
	return c.operand(e)
}

// operands evaluates the two operands of an instruction.
func (c *compiler) operands(left, right parse.Expr) (x, y operand) {
	left = c.prepare(left)
	y = c.operand(right)
	return c.operand(left), y
}

// push evaluates an expression into a new register, and returns that.
func (c *compiler) push(e parse.Expr) operand {
	to := c.free
	switch e := e.(type) {
	case parse.Constant:
		c.emit(instruction{op: opMove, a: to, b: c.constant(e.Value)})
	case *parse.Variable:
		op := opMove
		if e.Captured {
			op = opGetCell
		}
		c.emit(instruction{op: op, a: to, b: c.placeOf(e)})
	case *parse.Global:
		c.emitAt(e.Line, instruction{op: opGetGlobal, a: to, b: c.constant(e.Name)})
	case *parse.Index:
		table, key := c.operands(e.Table, e.Key)
		c.emitAt(e.Line, instruction{op: opGetIndex, a: to, b: table, c: key}, c.originOf(e.Table))
	case *parse.Unary:
		c.unary(e)
	case *parse.Binary:
		c.binary(e)
	case *parse.Table:
		c.table(e)
	case *parse.Function:
		c.closure(e)
	case *parse.First:
		c.multiple(e.Of, 1)
	default:
		c.multiple(e, 1)
	}
	c.release(to)
	return c.reserve(1)
}

// pushAll evaluates a list into new registers, and returns the number of values, or all.
func (c *compiler) pushAll(list []parse.Expr) operand {
	for i, e := range list {
		if i == len(list)-1 && parse.IsMultiple(e) {
			c.multiple(e, all)
			return all
		}
		c.push(e)
	}
	return operand(len(list))
}

// pushExactly evaluates a list into n new registers, and returns the first. Missing values are nil.
func (c *compiler) pushExactly(list []parse.Expr, n int) operand {
	first := c.free
	for i, e := range list {
		if missing := n - i; i == len(list)-1 && parse.IsMultiple(e) && missing > 0 {
			c.multiple(e, operand(missing))
			c.reserve(missing)
		} else {
			c.push(e)
		}
	}
	for c.free < first+operand(n) {
		c.push(parse.Constant{})
	}
	c.release(first + operand(n))
	return first
}

// multiple evaluates a call or "..." to a number of values. Like the methods below, it leaves them in the first free registers.
func (c *compiler) multiple(e parse.Expr, count operand) {
	if call, ok := e.(*parse.Call); ok {
		c.call(call, count)
	} else {
		c.emit(instruction{op: opVararg, a: c.free, b: count})
	}
}

func (c *compiler) call(e *parse.Call, results operand) {
	callee, from := c.push(e.Callee), c.originOf(e.Callee)
	if e.Method != "" {
		c.emit(instruction{op: opMove, a: c.reserve(1), b: callee})
		c.emitAt(e.Line, instruction{op: opGetIndex, a: callee, b: callee, c: c.constant(e.Method)}, from)
		from = origin{"method", e.Method}
	}
	args := c.pushAll(e.Args)
	if args != all && e.Method != "" {
		args++
	}
	c.emitAt(e.Line, instruction{op: opCall, a: callee, b: args, c: results}, from)
	c.release(callee)
}

func (c *compiler) unary(e *parse.Unary) {
	in := instruction{operator: e.Operator, a: c.free}
	in.b = c.operand(e.Operand)
	switch e.Operator {
	case parse.Not:
		in.op = opNot
	case parse.Length:
		in.op = opLength
	default:
		in.op, in.c = opArithmetic, in.b
	}
	c.emitAt(e.Line, in, c.originOf(e.Operand))
}

func (c *compiler) binary(e *parse.Binary) {
	in := instruction{op: opArithmetic, operator: e.Operator, a: c.free}
	switch {
	case e.Operator == parse.And:
		c.shortCircuit(e, opJumpUnless)
	case e.Operator == parse.Or:
		c.shortCircuit(e, opJumpIf)
	case e.Operator == parse.Concat:
		c.concat(e)
	case !e.Operator.IsArithmetic():
		in.op = opCompare
		in.b, in.c = c.operands(e.Left, e.Right)
		c.emitAt(e.Line, in)
	case isConstant[float64](e.Left): // the constants on the right come first, which decides the sign of 0
		in.c, in.b = c.operands(e.Right, e.Left)
		c.emitAt(e.Line, in, origin{}, c.originOf(e.Right))
	default:
		in.b, in.c = c.operands(e.Left, e.Right)
		c.emitAt(e.Line, in, c.originOf(e.Left), c.originOf(e.Right))
	}
}

func (c *compiler) shortCircuit(e *parse.Binary, jump opcode) {
	result := c.push(e.Left)
	skipRight := c.emit(instruction{op: jump, a: result})
	c.release(result)
	c.push(e.Right)
	c.land(skipRight)
}

// concat joins a whole chain with one instruction, so that no strings for its parts are needed.
func (c *compiler) concat(e *parse.Binary) {
	first, last := c.free, e
	var origins []origin
	for link := e; link != nil && link.Operator == parse.Concat; link, _ = link.Right.(*parse.Binary) {
		c.push(link.Left)
		origins = append(origins, c.originOf(link.Left))
		last = link
	}
	c.emitAt(last.Line, instruction{op: opConcat, a: first, b: c.push(last.Right)}, append(origins, c.originOf(last.Right))...)
}

func (c *compiler) closure(f *parse.Function) {
	code := compileFunction(f)
	for _, v := range f.Upvalues {
		code.upvalues = append(code.upvalues, c.placeOf(v))
	}
	c.emit(instruction{op: opClosure, a: c.free, b: operand(len(c.code.functions))})
	c.code.functions = append(c.code.functions, code)
}

func (c *compiler) table(e *parse.Table) {
	table := c.reserve(1)
	create := c.emit(instruction{op: opNewTable, a: table})
	var items, others, pending operand
	for i, field := range e.Fields {
		isLast, stored := i == len(e.Fields)-1, items-pending
		switch {
		case field.Key != nil:
			key, value := c.operands(field.Key, field.Value)
			c.emitAt(field.Line, instruction{op: opSetIndex, a: table, b: key, c: value}, origin{})
			others++
		case isLast && parse.IsMultiple(field.Value):
			c.multiple(field.Value, all)
			pending = all
		default:
			c.push(field.Value)
			items++
			pending++
		}
		if pending == itemsPerBatch || isLast && pending != 0 {
			c.emit(instruction{op: opSetItems, a: table, b: pending, c: stored})
			pending = 0
		}
		c.release(table + 1 + pending)
	}
	c.code.instructions[create].b, c.code.instructions[create].c = roundSize(items), others
}

// roundSize rounds the size of a new array up to four significant bits, as Redis does.
func roundSize(n operand) operand {
	unit := operand(1) << max(0, bits.Len32(uint32(n))-4)
	return (n + unit - 1) / unit * unit
}
