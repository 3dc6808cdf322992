// Package node combines the state machines of a node. A Shard has all state of its partitions,
// and Control has the members and layouts. They have no goroutines, locks, clock or IO.
// internal/host/runtime runs them in production, and internal/testkit/sim in simulations. No other package
// may import this one (internal/testkit/archtest).
//
// # Event loops
//
// The runtime and the simulator have one event loop for each Shard, and one for Control. A loop
// repeats these steps, which are called a drain:
//
//  1. It calls the methods of its machine for up to MaxDrain inputs. The machine appends its
//     effects to a core.Out.
//  2. It calls EndBatch, which returns the number of this batch.
//  3. It executes the effects, in the order that core.Out defines.
//
// When a batch and all earlier ones are durable, the loop sends the effects that wait for it,
// and calls Durable. The storage engine need not return writes that are not durable yet. The
// replica keeps them in memory until then.
//
// # An orderly stop
//
// A peer cannot repeat a forwarded increment or transaction that gets no answer. So a stopping node answers them all.
// After the node's own clients have their answers, Control leads it through the phases of core.Shutdown:
//
//  1. The shards refuse new forwards and proposals, so that their senders ask the next owner, and finish the running ones.
//  2. Control announces the stop, and waits until the peers have answered. They then count the node as dead.
//  3. The node goes on refusing until no forward has arrived for a while.
package node
