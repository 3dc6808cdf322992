package lua

import (
	"fmt"
	"runtime"
	"slices"
	"time"
)

const (
	pageBytes = 64 << 10 // WebAssembly's unit of memory

	// ticksPerCheck is how many calls and turns of loops of the C code pass between two looks at the clock and the stack.
	ticksPerCheck = 1 << 15
	// bytesPerTick is how many bytes of a string count as a tick when Go reads it. The C code has a tick for each byte of
	// a new string, whose hash it computes.
	bytesPerTick = 16
	// maxFrames limits the stack of Go. Lua limits all its recursions to less, except that of patterns.
	maxFrames = 10_000
)

// Limits are the limits of a run.
type Limits struct {
	Steps int // instructions of Lua
	Time  time.Duration
	Bytes int // memory beside that of the image, with garbage that is not collected yet
}

// Xenv is the name in machine.go for the functions that the C code imports.
type Xenv = *host

// Memory is the name in machine.go for the memory that the C code imports.
type Memory = *host

// host has the memory of a machine, and watches its limits.
type host struct {
	state    *State
	memory   []byte
	limits   Limits
	maxBytes int // of memory
	deadline time.Time
	ticks    int32 // until the next check
	throwing bool  // the present panic is an error of Lua
}

// stop is the panic that ends a run. A script cannot catch it.
type stop struct{ error }

// begin makes the limits count from the present time and memory.
func (h *host) begin(l Limits) {
	h.limits, h.maxBytes, h.deadline, h.ticks = l, len(h.memory)+l.Bytes, time.Now().Add(l.Time), ticksPerCheck
}

// Xmemory returns the memory of the C code.
func (h *host) Xmemory() Memory { return h }

// Slice returns the bytes of the memory.
func (h *host) Slice() *[]byte { return &h.memory }

// Grow adds pages to the memory, and returns their earlier number.
func (h *host) Grow(pages, _ int64) int64 {
	before, more := len(h.memory), pages*pageBytes
	if more < 0 || more > int64(h.maxBytes-before) {
		h.outOfMemory()
	}
	h.memory = slices.Grow(h.memory, int(more))[:before+int(more)]
	return int64(before / pageBytes)
}

func (h *host) outOfMemory() {
	panic(stop{fmt.Errorf("the script allocates more than %d MiB", h.limits.Bytes>>20)})
}

// Xout_of_steps ends the run.
func (h *host) Xout_of_steps() { //nolint:staticcheck // machine.go needs this name
	panic(stop{fmt.Errorf("the script needs more than %d steps", h.limits.Steps)})
}

// check is called by machine.go when it has counted ticks down.
func (h *host) check() {
	h.ticks = ticksPerCheck
	h.checkTime()
	if runtime.Callers(maxFrames, make([]uintptr, 1)) > 0 {
		panic(stop{fmt.Errorf("the script has a pattern that needs more than %d nested calls", maxFrames)})
	}
}

func (h *host) checkTime() {
	if time.Now().After(h.deadline) {
		panic(stop{fmt.Errorf("the script needs more than %v", h.limits.Time)})
	}
}

// Xtry calls a function of C, and returns early if that throws. The caller restores the stack pointer of C when it returns.
func (h *host) Xtry(l, function, argument int32) {
	defer func() {
		if h.throwing {
			h.throwing = false
			_ = recover()
		}
	}()
	h.state.m.Xcall_protected(l, function, argument)
}

// Xthrow returns from the innermost Xtry.
func (h *host) Xthrow() {
	h.throwing = true
	panic("lua: error outside of a protected call")
}

// Xcall calls a function of PushFunction.
func (h *host) Xcall(function int32) int32 { return int32(h.state.functions[function](h.state)) }
