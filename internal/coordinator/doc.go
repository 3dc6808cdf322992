// Package coordinator is the machine of requests: the gets, puts, deletes and lists of a shard's clients,
// and writes that other nodes forward. It has no goroutine, lock, clock or IO. docs/design.md has the
// protocols, the terms and the rules.
//
// # Where to read
//
// queue.go admits a request, and request.go chooses its first task. Each task is a type of its
// own, and one follows another:
//
//	file         task        what it does                              what may follow
//	read.go      reading     asks R owners for their siblings          repairing; searching; writing, for a delete
//	seen.go      searching   asks all members for what a client saw    reading, after a pause; repairing
//	write.go     writing     mints a version and replicates it         forwarding, without disk space
//	forward.go   forwarding  has another owner coordinate the write    writing, as a fallback
//	repair.go    repairing   brings owners up to date after a read
//	probe.go     probing     reads only to learn an owner's latency
//	listing.go   listing     reads a part of a partition from R owners, as background work
//
// The tasks share the calls to peers (peer.go), the count of votes (votes.go), the choice of fallbacks (fallbacks.go)
// and the timers (timers.go). execute.go has the receiving end of forwarded writes, late.go says until when a write
// may begin, and overwrite.go how an overwrite learns what it has missed.
//
// With all owners alive and one layout a put is: Coordinator.admit, request.chooseTask, writing.mint,
// writing.askOwners; then writing.answered and writing.settle until W have it.
//
// # Layout changes
//
// A replica with a newer layout refuses; the request waits for the view that Control fetches, and goes
// on by it. What nodes have acknowledged stays valid. A read starts over where its layout has changed.
package coordinator
