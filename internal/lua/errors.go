package lua

import "fmt"

const (
	// chunkName is the name of a script in errors.
	chunkName = "user_script"

	errReadOnly = "Attempt to modify a readonly table"

	// unnamed stands for a value that is no operand of the running instruction.
	unnamed = -1
)

// Error is what a script has raised.
type Error struct {
	Value Value
	line  int32 // 0: neither the function that raised it nor its caller is written in Lua
}

// Place returns the source and line of the error, as Redis writes them.
func (e *Error) Place() string {
	if e.line == 0 {
		return "=[C]:-1"
	}
	return fmt.Sprintf("@%s:%d", chunkName, e.line)
}

// Try calls f, and returns the error that it has raised, or nil.
func (s *State) Try(f func()) (raised *Error) {
	frame, top, nesting, reserved := s.frame, s.top, s.nesting, s.memory.reserved
	defer func() {
		if s.raised == nil { // any other panic goes on
			return
		}
		_ = recover()
		raised, s.raised = s.raised, nil
		s.frame, s.top, s.nesting, s.memory.reserved = frame, top, nesting, reserved
	}()
	f()
	return nil
}

// Raise raises an error. Like the methods that begin with "fail", it does not return.
func (s *State) Raise(v Value) {
	f := s.frame
	if f.code == nil {
		f = f.caller
	}
	s.raised = &Error{v, f.line()}
	panic("lua: error outside of Try")
}

// fail raises an error of the language. Its text begins with the line of the running function.
func (s *State) fail(format string, args ...any) {
	s.Raise(s.NewString(s.where(0) + fmt.Sprintf(format, args...)))
}

// failCall raises an error in a Native. Its text begins with the line of the call.
func (s *State) failCall(format string, args ...any) {
	s.Raise(s.NewString(s.where(1) + fmt.Sprintf(format, args...)))
}

// failType raises the error for a value of a wrong type. which counts the operands of the running instruction, or is unnamed.
func (s *State) failType(action string, v Value, which int) {
	if from := s.frame.origin(which); from.kind != "" {
		s.fail("attempt to %s %s '%s' (a %s value)", action, from.kind, from.name, typeName(v))
	}
	s.fail("attempt to %s a %s value", action, typeName(v))
}

// failArgument raises an error about an argument of a Native, which has the name that its caller has used.
func (s *State) failArgument(i int, problem string) {
	var callee origin
	if in := s.frame.caller.running(); in != nil && (in.op == opCall || in.op == opTailCall) {
		callee = s.frame.caller.origin(0)
	}
	switch {
	case callee == origin{}:
		callee.name = "?"
	case callee.kind == "method" && i == 1:
		s.failCall("calling '%s' on bad self (%s)", callee.name, problem)
	case callee.kind == "method":
		i--
	}
	s.failCall("bad argument #%d to '%s' (%s)", i, callee.name, problem)
}

// where returns the prefix for an error of the function so many calls below the running one. It is empty if the line is unknown.
func (s *State) where(level int) string {
	f := s.frame
	for ; level > 0 && f != nil; f = f.caller {
		level -= 1 + f.tailCalls
	}
	if level != 0 || f.line() == 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", chunkName, f.line())
}

// running returns the instruction that a function of Lua executes. For other frames it returns nil.
func (f *frame) running() *instruction {
	if f == nil || f.code == nil {
		return nil
	}
	return &f.code.instructions[f.next-1]
}

func (f *frame) line() int32 {
	if in := f.running(); in != nil {
		return in.line
	}
	return 0
}

func (f *frame) origin(which int) origin {
	if in := f.running(); in != nil && which != unnamed {
		return f.code.origins[int(in.origins)+which].Value()
	}
	return origin{}
}
