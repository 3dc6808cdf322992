// Package tracing exports spans with OpenTelemetry. It begins a span for each client request,
// decides whether the request is sampled, and converts the spans of the machines. Only sampled
// requests have spans, so others cost nothing.
//
// docs/runbook.md shows a trace.
//
// # Decisions
//
// The ID of a span is a hash of its parent's ID and a number. So the machines need neither random
// numbers nor a context.Context, and simulations stay reproducible. Only the first node samples, or
// traces would have gaps.
package tracing
