// Package usage measures the CPU time and memory of the nodes of a cluster during a run. It
// reads their metrics only before and after the run, so that this does not affect the run.
package usage
