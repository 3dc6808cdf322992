// Package barrier measures the replication lag between datacentres, and finds out when a datacentre is drained. A Machine has no
// goroutines, locks, clock or IO. Each shard has one. README.md has the safety rules.
//
// A barrier carries all writes of one datacentre, the source, to all owners in another one, the target. Its leader is the first
// shard of the source's first member that is not dead (leader.go). It asks all shards of both datacentres to do each
// core.BarrierStep (steps.go), and begins a step only when all have completed the one before. An acknowledged write is at an
// owner in the source after StepHints, at an owner in the target after StepCross, and at all of them after StepSpread.
//
// Each node notes the time of StepBegin by its own monotonic clock. When the barrier has passed, the age of that time is the
// lag. So no wrong clock and no late message makes the lag too small. Nothing is stored: after a start, a node does not know
// the lag until a barrier has passed.
//
// A barrier belongs to one stable layout of each datacentre, and to one process of each member. If any of them changes, it
// begins again, because a new process may have lost data. It skips the members that are dead at its beginning, but needs an
// owner of each partition in both datacentres. Several leaders may run at once, and do not affect each other.
//
// While the source drains, it refuses clients, and barriers skip no member. Such a barrier has carried all writes.
package barrier
