// Package script runs the Lua scripts of EVAL on one guarded key. A script is a onekey.Command like any other: it gets a value,
// and returns the new one and a reply.
//
// Package lua has the interpreter, and enforces the limits of a run. This package adds the commands and replies of Redis.
//
//	engine.go      compiled scripts, their cache and the limits
//	run.go         one run and its errors
//	redis.go       the table redis
//	reply.go       conversions between replies and values of Lua
package script
