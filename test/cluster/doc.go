// Package cluster tests clusters of embedded nodes and of real processes, from the view of clients
// and operators. Package internal/testkit/sim tests simulated clusters.
package cluster
