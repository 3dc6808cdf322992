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
// In some runs the proposals for guarded keys trigger brief faults (disrupt.go).
//
// Some clusters have two datacentres with their own copies, and a long link between them (datacentre.go). One of them may
// be lost whole (lost_datacentre.go).
//
// Run runs a Plan that a seed has drawn. A Cluster has no plan: its caller chooses each request and
// fault, and moves the time. The laboratory uses it (internal/testkit/lab). TestRestarts enumerates the restarts of small clusters.
//
// # The parts
//
//   - world runs the processes, disks and network (loop.go, process.go, network.go), and ends a run (settle.go).
//   - injector begins and ends faults (inject.go), and crew runs the operators (operator.go).
//   - workload runs the clients (client.go, commands.go, applications.go). They use few keys, so that they conflict.
//   - facts has what has happened, and gives each event (events.go) to the checkers.
//   - Each checker is a small type in a file check_*.go, which gets only the events and the facts. contributing/testing.md lists them.
//     Watchers and the clients of guarded keys check their own results.
//   - excuses.go has all limits that the checkers accept, each with its sentence in the manual.
//
// # How to extend it
//
//   - A fault: add its kind to fault.go, when it happens to plan.go, its effect to inject.go, and whom it touches to trouble.go.
//   - A checker: add its type to newCheckers, and a seeded bug that it finds.
//   - A seeded bug: add its name to package bug, its edit to package bugedit, and its limit
//     of seeds to bugs_test.go.
//   - A seed that has failed: write a scenario that fails without the fix. A seed takes another course whenever the code changes.
package sim
