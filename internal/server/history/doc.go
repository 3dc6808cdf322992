// Package history keeps a node's rates and latencies of the last hour in memory, and the latest events in its cluster,
// for the console.
//
// It counts nothing itself. Every few seconds it gets the totals that the node has for its metrics anyway, and keeps
// their differences. Events are the differences between two statuses. So a request does no work for it.
package history
