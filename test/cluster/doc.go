// Package cluster tests clusters of embedded nodes and of real processes, from the view of clients
// and operators. Package internal/testkit/sim tests simulated clusters.
//
// All its tests need the build tag long. Those of a suite also need the tag of the suite: -tags long,tier3.
package cluster
