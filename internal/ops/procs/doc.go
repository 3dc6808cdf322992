// Package procs runs nodes as processes on this machine, for dynamo bench --self and for tests. The
// program can be that of any release.
//
//	process.go    a process of any program: its output, signals and its end
//	node.go       a process of dynamo serve, which can start again at the same address
//	cluster.go    nodes that form a cluster
//	temporary.go  the cluster of dynamo bench --self
//
// On Linux no process outlives the program that has started it.
package procs
