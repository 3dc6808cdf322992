// Package lua is the interpreter that Redis has, Lua 5.1 with cjson, translated from C to Go.
//
// `make lua` compiles the C sources to WebAssembly, and translates that to machine.go. All memory of C is one slice of bytes,
// and Go checks each access to it. The code can call nothing but the functions in host.go. So even a fault in the C code cannot
// reach anything outside the run. Each function and loop of C also counts for the host, which thus can end a run anywhere.
//
//	image.go      runs, each of which begins with a copy of the same memory
//	state.go      the API of Lua
//	host.go       what the C code calls, and the limits of a run
//	machine.go    the translated code; NOTICE has its licences
//	build/        the script that generates it, and our own C code
package lua
