// Package bench generates load for a database and measures its latency and throughput.
//
// A [Load] runs the operations of a [Workload], or the commands of a [Job], on keys that package keys selects.
// [Load.Fill] writes all keys. [Load.Run] measures a run in one of two ways:
//
//   - Closed loop: each caller sends its next request when it has an answer. This measures
//     the highest throughput. It hides pauses: while the database does not answer, nobody
//     sends the requests that would be slow (coordinated omission).
//   - Open loop: requests are due at a fixed rate, and the latency of each one counts from
//     the time when it was due. So a pause delays all requests that are due during it.
//
// HDR histograms store the latencies of the whole run, of each kind of operation, and of
// each segment between events such as the failure of a node. The Go client and package
// httpkv implement [DB], and package resp implements [Redis]. Package procs runs nodes as processes, package usage reads their
// use of resources, and package plot draws a result.
//
// # Decisions
//
// The load generator is our own, because YCSB does not know contexts, and mostly measures closed
// loops. The number of callers is limited, or the queue would move into the client's memory.
package bench
