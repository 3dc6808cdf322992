package lua

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// The memory of C begins with its stack, followed by its static data. The script build/generate has the same sizes.
	stackBytes   = 256 << 10
	initialBytes = stackBytes + 2*pageBytes

	// leafBytes is how far a function of C that calls no other may reach below the stack pointer.
	leafBytes = 1 << 10

	// maxIdleBytes limits the memory of a machine that is kept for another run.
	maxIdleBytes = 4 << 20
)

// Image is the memory of an interpreter that is ready to run a script. It is safe for concurrent use.
type Image struct {
	memory    []byte // above the stack
	l         int32  // address of the lua_State
	functions []Function
	idle      sync.Pool // of *State
}

// NewImage returns the image of an interpreter with cjson and the libraries base, table, string and math, after prepare has
// changed it. The base library has no functions for files, for loading code, for environments or for the collector.
func NewImage(prepare func(*State)) *Image {
	s := newState()
	s.host.begin(Limits{Time: time.Hour, Bytes: maxIdleBytes})
	s.l = s.m.Xopen_state()
	prepare(s)
	return &Image{memory: slices.Clone(s.host.memory[stackBytes:]), l: s.l, functions: slices.Clip(s.functions)}
}

func newState() *State {
	s := &State{host: host{memory: make([]byte, initialBytes), ticks: ticksPerCheck}}
	s.host.state = s
	s.m = New(&s.host)
	return s
}

// Run calls f with a copy of the image, in which nothing of earlier runs is left. The functions of PushFunction find data in
// State.Data. Run returns an error if the run has reached a limit, if State.Stop was called, or if the C code has crashed.
func (i *Image) Run(limits Limits, data any, f func(*State)) (err error) {
	s, ok := i.idle.Get().(*State)
	if !ok {
		s = newState()
	}
	h := &s.host
	clear(h.memory[:stackBytes])
	clear(h.memory[min(len(h.memory), stackBytes+len(i.memory)):])
	h.memory = append(h.memory[:stackBytes], i.memory...)
	h.begin(limits)
	s.Data, s.l, s.functions = data, i.l, i.functions
	defer func() { // after a panic the stack pointer of C is wrong, so the machine is not used again
		switch fault := recover().(type) {
		case nil:
			if s.Data = nil; cap(h.memory) <= maxIdleBytes {
				i.idle.Put(s)
			}
		case stop:
			err = fault.error
		default:
			err = s.explainCrash(fault)
		}
	}()
	s.m.Xlimit_steps(s.l, int32(limits.Steps))
	f(s)
	return nil
}

// explainCrash returns the error for a panic of the C code. Its stack grows towards the address 0, so an overflow leaves the memory,
// and overwrites nothing.
func (s *State) explainCrash(fault any) error {
	if s.m.___stack_pointer < leafBytes {
		return errors.New("the calls and tables of the script are nested too deeply")
	}
	return fmt.Errorf("the script has crashed its interpreter: %v", fault)
}
