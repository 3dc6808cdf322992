package lua

import (
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/lua/pattern"
)

// Limits are the limits of a run.
type Limits struct {
	Steps int // calls and turns of loops
	Time  time.Duration
	Bytes int // of the values that the script can reach, as memory.go counts them
}

// Host is what starts a run. Its own native functions find it in State.Host.
type Host interface {
	// Seed returns the seed of math.random. A run calls it at most once.
	Seed() uint64
}

// Environment has the global variables that all runs share. It is immutable.
type Environment struct{ globals *Table }

// NewEnvironment returns an Environment with the libraries base, string, table, math, bit, cjson, cmsgpack and struct, and further
// results of NewLibrary. It has no functions for files, for loading code, for coroutines, for environments or for the collector.
func NewEnvironment(libraries Fields) *Environment {
	fields := Fields{
		"_VERSION": sharedString("Lua 5.1"),
		"string":   stringLibrary(), "table": tableLibrary(), "math": mathLibrary(), "cjson": jsonLibrary(), "struct": structLibrary(),
		"bit": bitLibrary(), "cmsgpack": msgpackLibrary(),
	}
	maps.Copy(fields, libraries)
	return &Environment{NewLibrary("_G", baseFunctions(), fields)}
}

// State is one run. Only one goroutine uses it.
type State struct {
	Host    Host
	Globals *Table // the global variables of this run alone; scripts cannot change them

	environment *Environment
	limits      Limits
	steps       int
	timeIsUp    atomic.Bool
	memory      memory
	lastID      uint32

	stack   []Value
	top     int    // the values from this index on are not in use
	frame   *frame // the running function
	nesting int    // of calls from Go, each of which takes some of Go's stack
	raised  *Error // the error that the present panic stands for

	stringMetatable *Table
	random          *rand48 // nil until the script needs it
	json            jsonSettings
	matchers        []*pattern.Matcher // idle ones, the latest last
}

// stop is the panic that ends a run. A script cannot catch it.
type stop struct{ error }

// errCrashed stands for a bug of the interpreter.
var errCrashed = errors.New("the script has crashed its interpreter")

// contain turns any panic into an error, because a script must not be able to end the node.
func contain(err *error) {
	switch fault := recover().(type) {
	case nil:
	case stop:
		*err = fault.error
	default:
		*err = fmt.Errorf("%w: %v", errCrashed, fault)
	}
}

// Run calls f with a new State. It returns an error if the run has reached a limit, or if State.Stop was called.
func (e *Environment) Run(limits Limits, host Host, f func(*State)) (err error) {
	s := &State{Host: host, environment: e, limits: limits, frame: &frame{}, json: defaultJSONSettings()}
	timer := time.AfterFunc(limits.Time, func() { s.timeIsUp.Store(true) })
	defer timer.Stop()
	defer contain(&err)
	s.planCensus(0)
	s.Globals, s.stringMetatable = s.NewTable(0, 2), s.NewTable(0, 1)
	s.SetField(s.stringMetatable, "__index", e.globals.Field("string"))
	f(s)
	return nil
}

// Stop ends the run with an error that the script cannot catch.
func (s *State) Stop(format string, args ...any) { panic(stop{fmt.Errorf(format, args...)}) }

// CheckTime ends the run if its time is over. A Native must call it in each loop that can take longer than a pass over its arguments.
func (s *State) CheckTime() {
	if s.timeIsUp.Load() {
		s.outOfTime()
	}
}

func (s *State) outOfTime() { s.Stop("the script needs more than %v", s.limits.Time) }

// Steps returns the steps of the run so far.
func (s *State) Steps() int { return s.steps }

func (s *State) countStep() {
	s.steps++
	if s.steps > s.limits.Steps {
		s.Stop("the script needs more than %d steps", s.limits.Steps)
	}
}

// newID returns what tostring and the hash function use in place of an address. So a repeated run has the same result.
func (s *State) newID() uint32 {
	s.lastID++
	return s.lastID
}

// NewString returns a string. The text must not be a part of a much longer one, whose memory it would keep.
func (s *State) NewString(text string) *String {
	v := &String{text: text}
	s.push(v) // so that a long string counts at once
	s.allocate(stringBytes + len(text))
	s.pop()
	return v
}

// NewTable returns a table with space for a number of items and of other keys.
func (s *State) NewTable(items, others int) *Table {
	t := &Table{id: s.newID(), array: make([]Value, items)}
	t.makeNodes(others)
	s.allocate(t.bytes())
	return t
}

// NewFunction returns the function for a result of Compile.
func (s *State) NewFunction(code *Code) *Function {
	f := &Function{id: s.newID(), code: code, upvalues: make([]*cell, len(code.upvalues))}
	s.allocate(f.bytes())
	return f
}

// newNative returns a function in Go. kept has the values that it uses, so that their memory counts.
func (s *State) newNative(native Native, kept ...Value) *Function {
	f := &Function{id: s.newID(), native: native}
	for _, v := range kept {
		f.upvalues = append(f.upvalues, s.newCell(v))
	}
	s.allocate(f.bytes())
	return f
}

func (s *State) newCell(v Value) *cell {
	s.allocate(cellBytes)
	return &cell{value: v}
}
