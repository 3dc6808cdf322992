// Package top finds out what keeps a cluster busy or slow. Its types are the JSON of /v1/top.
//
// Each node has a Recorder, to which all servers report the requests of their clients. A request counts only at the node that
// has got it from the client, so the reports of all nodes add up (collect.go). The Recorder keeps:
//
//   - the busiest keys and clients of the present five seconds, in sketches (table.go),
//   - the first rows of these tables for the rest of the minute (recorder.go),
//   - slow requests (slow.go), whose causes the machines have noted in a clientop.Timing,
//   - two readings of the node's counters, for its sync time and its background work (node.go).
//
// All of this has a fixed size, and no part of it has a value. Names of keys can be secrets, so a server must call Report.Hide or
// Key.Hide before it answers a client.
package top
