package lua

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/lua/parse"
)

func (c *compiler) block(b parse.Block) {
	defer c.release(c.free)
	c.statements(b)
}

// statements compiles a block, and leaves its variables in their registers.
func (c *compiler) statements(b parse.Block) {
	for _, s := range b {
		switch s := s.(type) {
		case *parse.Local:
			c.bind(c.pushExactly(s.Values, len(s.Variables)), s.Variables...)
		case *parse.LocalFunction:
			c.bind(c.push(parse.Constant{}), s.Variable)
			c.statement(&parse.Assign{Targets: []parse.Expr{s.Variable}, Values: []parse.Expr{s.Function}})
		default:
			c.statement(s)
		}
	}
}

// statement compiles a statement that leaves no variables.
func (c *compiler) statement(s parse.Statement) {
	defer c.release(c.free)
	switch s := s.(type) {
	case parse.Block:
		c.statements(s)
	case *parse.Call:
		c.call(s, 0)
	case *parse.Assign:
		c.assign(s)
	case *parse.If:
		c.branch(s)
	case *parse.Return:
		c.returnValues(s.Values)
	case parse.Break:
		c.breaks = append(c.breaks, c.emit(instruction{op: opJump}))
	default:
		c.loop(s)
	}
}

// jumpUnless emits a jump that is taken unless a condition holds, and returns its index.
func (c *compiler) jumpUnless(condition parse.Expr) operand {
	defer c.release(c.free)
	return c.emit(instruction{op: opJumpUnless, a: c.operand(condition)})
}

func (c *compiler) branch(s *parse.If) {
	skipThen := c.jumpUnless(s.Condition)
	c.block(s.Then)
	if len(s.Else) == 0 {
		c.land(skipThen)
		return
	}
	skipElse := c.emit(instruction{op: opJump})
	c.land(skipThen)
	c.block(s.Else)
	c.land(skipElse)
}

func (c *compiler) loop(s parse.Statement) {
	start, outerBreaks := c.here(), c.breaks
	c.breaks = nil
	switch s := s.(type) {
	case *parse.While:
		exit := c.jumpUnless(s.Condition)
		c.block(s.Body)
		c.emit(instruction{op: opJump, b: start})
		c.land(exit)
	case *parse.Repeat:
		c.statements(s.Body)
		c.emit(instruction{op: opJumpUnless, a: c.operand(s.Until), b: start})
	case *parse.For:
		c.forLoop(s)
	}
	c.land(c.breaks...)
	c.breaks = outerBreaks
}

// forLoop keeps the state of the loop in three registers before its variables. The test follows the body.
func (c *compiler) forLoop(s *parse.For) {
	state := c.pushExactly(s.Values, 3)
	if s.Numeric {
		c.emitAt(s.Line, instruction{op: opStartRange, a: state})
	}
	skipBody := c.emit(instruction{op: opJump})
	body, variables := c.here(), c.reserve(len(s.Variables))
	c.bind(variables, s.Variables...)
	c.block(s.Body)
	c.land(skipBody)
	if s.Numeric {
		c.emit(instruction{op: opLoopRange, a: state, b: body})
		return
	}
	c.release(variables)
	for i := range operand(3) {
		c.emit(instruction{op: opMove, a: c.reserve(1), b: state + i})
	}
	c.emitAt(s.Line, instruction{op: opCall, a: variables, b: 2, c: operand(len(s.Variables))}, origin{name: "(for generator)"})
	c.emit(instruction{op: opLoopIterator, a: state, b: body})
}

func (c *compiler) returnValues(values []parse.Expr) {
	first := c.free
	count := c.pushAll(values)
	if len(values) == 1 {
		if _, isCall := values[0].(*parse.Call); isCall {
			c.code.instructions[c.here()-1].op = opTailCall
		}
	}
	c.emit(instruction{op: opReturn, a: first, b: count})
}

// assign evaluates the tables and keys of the targets, and then the values. It stores from right to left.
func (c *compiler) assign(s *parse.Assign) {
	stores := make([]func(value operand), len(s.Targets))
	for i, target := range s.Targets {
		stores[i] = c.prepareStore(target, s.Targets[i+1:], s.Line)
	}
	if len(s.Targets) == 1 && len(s.Values) == 1 {
		stores[0](c.operand(s.Values[0]))
		return
	}
	first := c.pushExactly(s.Values, len(s.Targets))
	for i, store := range slices.Backward(stores) {
		store(first + operand(i))
	}
}

// prepareStore evaluates what a target needs, and returns a function that emits the store. The later targets are stored before it.
func (c *compiler) prepareStore(target parse.Expr, later []parse.Expr, line int) func(value operand) {
	prepare := func(e parse.Expr) parse.Expr {
		if slices.Contains(later, e) {
			return c.push(e)
		}
		return c.prepare(e)
	}
	switch target := target.(type) {
	case *parse.Index:
		table, key := prepare(target.Table), prepare(target.Key)
		return func(value operand) {
			c.emitAt(line, instruction{op: opSetIndex, a: c.operand(table), b: c.operand(key), c: value}, c.originOf(target.Table))
		}
	case *parse.Variable:
		op := opMove
		if target.Captured {
			op = opSetCell
		}
		return func(value operand) { c.emit(instruction{op: op, a: c.placeOf(target), b: value}) }
	default:
		return func(operand) { c.emitAt(line, instruction{op: opSetGlobal}) }
	}
}
