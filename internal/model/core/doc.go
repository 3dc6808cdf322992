// Package core has the types that the state machines and their users share: messages between
// nodes, client requests and results, views of the cluster, the effects of a step, and the
// store.
//
// The types are plain data; the machines (replica, coordinator, handoff, membership and others)
// have the logic. Both the production runtime and the simulator use them. A byte slice in a
// value of this package never changes, and its memory is never reused.
//
// # Decisions
//
// The machines count in plain fields, which costs 5 ns for each request and needs no locks.
// Prometheus counters take 50 ns for each lookup by label, and a snapshot after each drain would
// copy 15 KB.
package core
