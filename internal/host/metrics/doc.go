// Package metrics provides the metrics of a node for Prometheus. make docs writes their help
// texts into docs/metrics.md.
//
// This package counts nothing. The machines count in plain fields, and each scrape reads all
// of them once, into a [Reading]. So counting needs no locks or lookups of labels, and a node
// without scrapes has no other cost.
//
// Each file has the metrics of one part of the node, in functions that the function families
// calls.
package metrics
