// Package clientop has the operations that a node runs for its clients: the [Request] with its arguments and [Options], and the
// [Reply] with its [Result]. The table in op.go describes each [Op]. Package contract has the result codes.
//
// The types are plain data. The servers and the Go API build requests, and the state machines execute them. Package core builds on
// this one, because messages between nodes and the effects of a step carry requests and results. A byte slice in a value of this
// package never changes, and its memory is never reused.
package clientop
