// Package sim simulates whole clusters in virtual time. It runs the same node.Shard and
// node.Control as production, on a model of the network and the disks, with clients that record
// a history. A seed always gives exactly the same run.
//
// # The model
//
// One goroutine handles a queue of events. They are ordered by time, then by a random
// tie-break. A process has one event loop for Control and one for each shard. A loop takes its
// inputs, steps its machine and commits the writes, which takes virtual time.
//
// The network delays, loses, repeats and reorders messages, and can be cut in one direction or
// both. After a crash a disk has everything that was synced and some prefix of the rest. The
// next batch may be there in part; recovery removes it. internal/testkit/storagetest tests the
// same contract for all real engines. Wall clocks are wrong and jump. Disks are wiped, or
// replaced by old copies; excuses.go says what the checkers accept then. Operators replace disks
// whenever the cluster lets a node stop (swap.go).
//
// Some clusters have two datacentres with their own copies, and a long link between them (datacentre.go). One of them may
// be lost whole (lostsite.go).
//
// Run runs a Plan that a seed has drawn. A Cluster has no plan: its caller chooses each request and
// fault, and moves the time. The laboratory uses it (internal/testkit/lab).
//
// # The checkers
//
// Clients use few keys, so that they conflict. They read, write with the context of a read,
// write without a context, overwrite and delete. Each value is unique. contributing/testing.md lists
// the checkers:
//
//   - check.go compares the results and the final siblings with the history.
//   - durable.go checks that answers show only durable state.
//   - trees.go checks that owners become equal, and that hash trees match their data.
//   - The files named after a feature, such as hints.go, check that feature.
//
// # How to extend it
//
//   - A fault: add its kind to fault.go, when it happens to plan.go, and its effect to inject.go.
//   - A checker: add a function like those in check.go, and a seeded bug that it finds.
//   - A seeded bug: add its name to internal/model/bug, a branch on bug.On to the machine, and its limit
//     of seeds to bugs_test.go.
//   - A seed that has failed: add it to regressions in sim_test.go when the bug is fixed.
package sim
