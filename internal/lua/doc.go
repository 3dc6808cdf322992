// Package lua is an interpreter of Lua 5.1 with the libraries of Redis, which computes what Redis 7.2 computes.
//
// Compile turns a source into instructions for a machine with registers. Environment.Run gives them a new State, and enforces
// the limits of the run. Programs and libraries are immutable, so all runs share them.
//
// An error of Lua is a panic that State.Try recovers. A limit is a panic that only Environment.Run recovers.
//
//	value.go, table.go     values
//	code.go                the instructions
//	compile*.go            from the syntax tree of package parse to instructions
//	state.go               a run and its limits
//	memory.go              the count of memory, and weak tables
//	execute.go, call.go    the machine
//	operators.go           operators and metamethods
//	errors.go              raising and catching errors
//	native.go              what functions in Go use: arguments, results and buffers
//	lib_*.go               the libraries
package lua
