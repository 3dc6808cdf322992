// Package latency keeps the latest response times of one peer and computes their
// percentiles. Callers use them to ask the fastest peers first, and to decide when to
// send a hedged request.
//
// The package has no clock: the caller passes the time. A Window belongs to one state
// machine. Nodes and clients use the package.
package latency
