// Package blocking runs the Redis commands that wait for a key, such as BLPOP. It is a state machine without IO.
//
// A blocking command is an ordinary job of package schedule, a try. If that finds nothing, its client joins a line for each of its keys.
// Each line listens at the owners of its key. When they report a change, the first client of the line tries again. Nothing is stored, so a
// lost message only delays the client until the line listens anew.
//
//	waitlist.go  the Waitlist of a node, and its clients
//	line.go      the clients that wait for the same elements, and how they are woken
//	try.go       which clients try next, and what their results mean
//	pushback.go  returns the element of a client that has gone
package blocking
