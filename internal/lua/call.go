package lua

// The limits of calls are those of Redis. A script can catch their errors.
const (
	maxCalls   = 16_383 // nested ones
	maxNesting = 199    // of calls through pcall, metamethods and libraries
	maxValues  = 8000   // the arguments and results of a Native that chooses the number of its results
)

// frame is a call that has not returned. The first frame stands for the host.
//
// The stack has the function at slot, and then its arguments, which become its first registers. The registers of a vararg
// function begin after all arguments.
type frame struct {
	caller *frame
	spare  *frame // memory for the next call from this frame
	depth  int

	code      *Code // nil for a Native
	upvalues  []*cell
	next      operand // index of the next instruction
	slot      int     // where the results go
	base, end int     // the registers, or the arguments of a Native
	wanted    int     // the number of results, or all
	tailCalls int     // the number of functions whose place this one has taken
}

// grow makes the stack at least so long. Older slices of the stack can still be read.
func (s *State) grow(length int) {
	const spare = 16
	if missing := length - len(s.stack); missing > 0 {
		s.stack = append(s.stack, make([]Value, missing+spare)...)
		s.memory.untilCensus -= valueBytes * (missing + spare)
	}
}

func (s *State) push(values ...Value) {
	s.grow(s.top + len(values))
	for _, v := range values {
		s.stack[s.top] = v
		s.top++
	}
}

func (s *State) pop() Value {
	s.top--
	return s.stack[s.top]
}

// Call calls a function, and returns its first result.
func (s *State) Call(f Value, args ...Value) Value {
	slot := s.top
	s.push(f)
	s.push(args...)
	s.callFromGo(slot, 1)
	s.top = slot
	return s.stack[slot]
}

// callFromGo calls the function in a slot with the values above it, and waits for its results.
func (s *State) callFromGo(slot, wanted int) {
	s.CheckTime()
	if s.nesting == maxNesting {
		s.fail("C stack overflow")
	}
	s.nesting++
	caller := s.frame
	s.enter(s.callable(slot, unnamed), slot, wanted)
	s.execute(caller)
	s.nesting--
}

func (s *State) callFromLua(in *instruction) {
	s.countStep()
	slot := s.slot(in.a)
	if in.b != all {
		s.top = slot + 1 + int(in.b)
	}
	callee := s.callable(slot, 0)
	if in.op != opTailCall || callee.native != nil {
		s.enter(callee, slot, int(in.c))
		return
	}
	replaced := *s.frame
	s.frame = replaced.caller
	s.deliver(s.stack[slot:s.top], replaced.slot, all)
	s.enter(callee, replaced.slot, replaced.wanted)
	s.frame.tailCalls = replaced.tailCalls + 1
}

// callable returns the function in a slot. Another value there becomes the first argument of its metamethod __call.
func (s *State) callable(slot, which int) *Function {
	v := s.stack[slot]
	if f, ok := v.(*Function); ok {
		return f
	}
	f, ok := s.metamethod(v, "__call").(*Function)
	if !ok {
		s.failType("call", v, which)
	}
	s.deliver(s.stack[slot:s.top], slot+1, all)
	s.stack[slot] = f
	return f
}

// enter begins a call with the arguments between a slot and the top. A Native runs at once, and other functions in execute.
func (s *State) enter(callee *Function, slot, wanted int) {
	s.allocate(0) // the stack may have grown
	f := s.pushFrame()
	f.code, f.upvalues = callee.code, callee.upvalues
	f.next, f.tailCalls = 0, 0
	f.slot, f.wanted = slot, wanted
	f.base, f.end = slot+1, s.top
	if callee.native != nil {
		reserved := s.memory.reserved
		results := callee.native(s)
		s.memory.reserved = reserved
		s.leave(s.stack[s.top-results : s.top])
		return
	}
	args := s.stack[f.base:f.end]
	if f.code.isVararg {
		f.base = f.end
	}
	f.end = f.base + f.code.registers
	s.grow(f.end)
	s.deliver(args, f.base, f.code.params)
}

func (s *State) pushFrame() *frame {
	caller := s.frame
	if caller.depth == maxCalls {
		s.fail("stack overflow")
	}
	if caller.spare == nil {
		caller.spare = &frame{caller: caller, depth: caller.depth + 1}
	}
	s.frame = caller.spare
	return s.frame
}

// leave ends the running function.
func (s *State) leave(results []Value) {
	f := s.frame
	s.frame = f.caller
	s.deliver(results, f.slot, f.wanted)
}

// deliver copies a number of values to a slot, and sets the top for the running function. Missing values are nil.
func (s *State) deliver(values []Value, slot, wanted int) {
	s.top = s.frame.end
	if wanted == all {
		wanted, s.top = len(values), slot+len(values)
		s.grow(s.top)
	}
	target := s.stack[slot : slot+wanted]
	clear(target[copy(target, values):])
}
