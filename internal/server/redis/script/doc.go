// Package script runs the Lua scripts of EVAL. A script is a exec.Command like any other: it gets the values of its keys,
// and returns the new ones and a reply.
//
// Package lua has the interpreter, and enforces the limits of a run. This package adds the commands and replies of Redis.
//
//	engine.go      compiled scripts, their cache and the limits
//	fetch.go       the search for a script at other nodes
//	run.go         one run and its errors
//	redis.go       the table redis
//	commands.go    the commands that a script calls
//	undeclared.go  the keys that are not in KEYS
//	time.go        a TIME that does not go back
//	reply.go       conversions between replies and values of Lua
package script
