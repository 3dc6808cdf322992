package lua

// read returns the value of a register or constant.
func (s *State) read(o operand) Value {
	if o < 0 {
		return s.frame.code.constants[^o]
	}
	return s.stack[s.slot(o)]
}

func (s *State) write(register operand, v Value) { s.stack[s.slot(register)] = v }

// slot returns the index of a register in the stack.
func (s *State) slot(register operand) int { return s.frame.base + int(register) }

// cell returns the cell in a register or upvalue.
func (s *State) cell(o operand) *cell {
	if o < 0 {
		return s.frame.upvalues[^o]
	}
	return s.stack[s.slot(o)].(*cell)
}

// values returns count values from a register on, or all.
func (s *State) values(first, count operand) []Value {
	if count == all {
		return s.stack[s.slot(first):s.top]
	}
	return s.stack[s.slot(first):s.slot(first+count)]
}

// execute runs instructions until all functions above a frame have returned. Calls between functions of Lua need none of Go's stack.
func (s *State) execute(until *frame) {
	for f := s.frame; f != until; f = s.frame {
		s.CheckTime()
		in := &f.code.instructions[f.next]
		f.next++
		switch in.op {
		case opMove:
			s.write(in.a, s.read(in.b))
		case opNewCell:
			s.write(in.a, s.newCell(s.read(in.a)))
		case opGetCell:
			s.write(in.a, s.cell(in.b).value)
		case opSetCell:
			s.cell(in.a).value = s.read(in.b)
		case opGetGlobal:
			s.write(in.a, s.global(s.read(in.b)))
		case opSetGlobal:
			s.fail(errReadOnly)
		case opGetIndex:
			s.write(in.a, s.index(s.read(in.b), s.read(in.c)))
		case opSetIndex:
			s.setIndex(s.read(in.a), s.read(in.b), s.read(in.c))
		case opNewTable:
			s.write(in.a, s.NewTable(int(in.b), int(in.c)))
		case opSetItems:
			s.setItems(s.read(in.a).(*Table), int(in.c), s.values(in.a+1, in.b))
		case opClosure:
			s.write(in.a, s.closure(f.code.functions[in.b]))
		case opVararg:
			s.deliver(s.extraArguments(), s.slot(in.a), int(in.b))
		case opArgTable:
			s.write(in.a, s.argTable())
		case opArithmetic:
			s.write(in.a, s.arithmetic(in.operator, s.read(in.b), s.read(in.c)))
		case opCompare:
			s.write(in.a, Boolean(s.compare(in.operator, s.read(in.b), s.read(in.c))))
		case opConcat:
			s.concat(in.a, in.b)
		case opNot:
			s.write(in.a, Boolean(!isTrue(s.read(in.b))))
		case opLength:
			s.write(in.a, s.length(s.read(in.b)))
		case opJump:
			s.jumpIf(true, in.b)
		case opJumpIf:
			s.jumpIf(isTrue(s.read(in.a)), in.b)
		case opJumpUnless:
			s.jumpIf(!isTrue(s.read(in.a)), in.b)
		case opStartRange:
			s.startRange(s.values(in.a, 3))
		case opLoopRange:
			s.jumpIf(advanceRange(s.values(in.a, 4)), in.b)
		case opLoopIterator: // the call of the iterator has counted as the step
			if control := s.read(in.a + 3); control != nil {
				s.write(in.a+2, control)
				f.next = in.b
			}
		case opCall, opTailCall:
			s.callFromLua(in)
		case opReturn:
			s.leave(s.values(in.a, in.b))
		}
	}
}

func (s *State) jumpIf(condition bool, target operand) {
	if !condition {
		return
	}
	if target < s.frame.next {
		s.countStep()
	}
	s.frame.next = target
}

func (s *State) global(name Value) Value {
	v := s.environment.globals.get(name)
	if v == nil {
		v = s.Globals.get(name)
	}
	if v == nil {
		s.fail("Script attempted to access nonexistent global variable '%s'", name.(*String).text)
	}
	return v
}

func (s *State) setItems(t *Table, offset int, items []Value) {
	if end := offset + len(items); end > len(t.array) {
		s.resize(t, end, len(t.nodes))
	}
	copy(t.array[offset:], items)
	s.top = s.frame.end
}

func (s *State) closure(code *Code) *Function {
	f := s.NewFunction(code)
	for i, from := range code.upvalues {
		f.upvalues[i] = s.cell(from)
	}
	return f
}

// extraArguments returns the values of "...".
func (s *State) extraArguments() []Value {
	f := s.frame
	return s.stack[min(f.slot+1+f.code.params, f.base):f.base]
}

func (s *State) argTable() *Table {
	extra := s.extraArguments()
	t := s.NewTable(len(extra), 1)
	copy(t.array, extra)
	s.SetField(t, "n", Number(len(extra)))
	return t
}

// startRange converts the start, limit and step of a loop to numbers, and goes one step back.
func (s *State) startRange(loop []Value) {
	for i, name := range [...]string{"initial value", "limit", "step"} {
		f, ok := toNumber(loop[i])
		if !ok {
			s.fail("'for' %s must be a number", name)
		}
		loop[i] = Number(f)
	}
	loop[0] = loop[0].(Number) - loop[2].(Number)
}

// advanceRange sets the counter and the variable of a loop, and reports whether the loop goes on.
func advanceRange(loop []Value) bool {
	limit, step := loop[1].(Number), loop[2].(Number)
	counter := loop[0].(Number) + step
	loop[0] = counter
	loop[3] = loop[0]
	if step > 0 {
		return counter <= limit
	}
	return counter >= limit
}
