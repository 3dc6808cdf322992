// Package telemetry has what the state machines report about a node: the [ClusterStatus] for status and health checks, and the
// [Counters] for metrics. Package nodestatus turns the status into the document that operators read.
//
// The reports that shards send to Control, such as core.HintReport, are in package core, because they are effects of a step.
//
// # Decisions
//
// The machines count in plain fields, which costs 5 ns for each request and needs no locks.
// Prometheus counters take 50 ns for each lookup by label, and a snapshot after each drain would
// copy 15 KB.
package telemetry
