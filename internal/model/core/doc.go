// Package core has the types that the state machines share with each other and with the shell that runs them: messages between
// nodes, members and views of the cluster, and the time and the effects of a step.
//
// It builds on package kvstore, which has the store and its keys, and on package clientop, which has client requests and their
// results. Package telemetry, with the status and the counters, builds on it.
//
// The types are plain data; the machines (replica, coordinator, handoff, membership and others)
// have the logic. Both the production runtime and the simulator use them. A byte slice in a
// value of this package never changes, and its memory is never reused.
package core
