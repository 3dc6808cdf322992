// Package coordinator is the machine of requests: the gets, puts, deletes and lists of a shard's clients,
// and writes that other nodes forward. It has no goroutine, lock, clock or IO. contributing/design.md has the
// protocols and the terms, and README.md the safety rules.
//
// # A request is a state machine
//
// queue.go admits a request. From then on the request has one task at a time. A task returns an outcome, which says what
// follows it, and request.run in task.go has all transitions:
//
//	                  ┌──────────────── restart ◀────────────────┐
//	                  ▼                                          │ other layouts, a pause is over,
//	client ───────▶ route                                        │ or no owner can be reached
//	                  ├─ this node is no owner ──▶ forwarding ───┤
//	                  │                                ▲         │
//	                  │                                │ no disk space, or a long clock
//	                  ├─ a write ────────────────▶ writing       │
//	                  │                              ▲           │
//	                  │      a write has read, or    │           │
//	                  │      has given up reading    │           │
//	                  └─ a get, or a write ──────▶ reading ──────┤
//	                     that must read first        │ │         │
//	                                           a get │ └─▶ searching (then as after reading)
//	                                                 ▼     the client has seen more
//	                                             repairing
//
// A search and a blocking repair may restart the request too, and each task may finish it.
// A request that finds a TTL before this node has compared its clock waits in awaitclock.go, and then restarts.
// Six more tasks run alone, in requests of their own.
//
//	file         task         what it does
//	read.go      reading      asks R owners for their siblings
//	search.go    searching    asks all members for what a client has seen
//	repair.go    repairing    brings owners up to date after a get
//	write.go     writing      mints a version and replicates it
//	forward.go   forwarding   has another node coordinate the write
//	listing.go   listing      reads a part of a partition from R owners, as background work, or a range of rows
//	follow.go    following    reads the changes of a collection from one owner, and compares the others (standby.go)
//	restore.go   restoring    mints many keys of a backup, and sends them to all owners, as background work
//	probe.go     probing      reads only to learn an owner's latency
//	relay.go     relaying     sends a write to another datacentre
//	spread.go    spreading    passes a write of another datacentre on to the owners in this one
//
// No code outside a task reads its fields or asks which task runs. The tasks share these parts:
//
//	request.go                what the client has asked, and the answer to it
//	inputs.go                 answers, the disk, the timer and layout changes on their way to the task
//	calls.go                  timeouts and retries of calls to peers, by a policy that the task sets
//	votes.go                  the request as a quorum.Quorum, which counts the votes
//	fallbacks.go, choice.go   whom to ask next
//	gather.go                 the members with hints, which a read asks too
//	missing.go, deleted.go    when a read may say that a key is missing
//	findings.go               what reads have found
//	bulk.go                   the background slots of lists and restores
//	difference.go             what other owners get of a change
//
// execute.go has the receiving end of forwarded writes. combine.go makes one request of the increments that arrive together.
// The files in testdata show requests step by step.
//
// # Layout changes
//
// While two layouts are live, a write needs W votes in each, and goes to the owners of both. A new owner may be a fallback
// in the old layout, and an old one in the new layout. A node with a newer layout refuses (node.Shard.deliverRequest); the
// request waits for the view that Control fetches, and goes on by it.
// What nodes have acknowledged stays valid. A read needs a quorum only in the layout
// that reads use, and starts over if that changes.
//
// # Order of owners
//
// Owners that are alive and have a closed breaker come first, and of these the one with the lowest
// p99 of its latest 100 response times, which are at most 5 minutes old. Owners without a known p99
// come last, in the order of the preference list. With 1 % of the requests a node also probes an
// owner that it did not choose, and with 10 % one without a known p99.
//
// # Writes
//
// While votes are missing, a fallback gets a hint for each owner that is down or has failed. If an
// owner is only suspected, the coordinator asks both. If that owner answers, its fallback may be
// asked for another owner. The coordinator remembers for a second which peers are full, so that
// further writes are usually refused before any node stores them.
//
// A request that may have a reduced quorum asks fallbacks first. When none is left, it treats each
// owner without a vote like this:
//
//	dead, or its breaker is open           it is not asked
//	silent, not reached, or overloaded     its retries go on, but nobody waits for them
//	asked, and may still answer            the request waits for it
//	refuses, as with a full disk           the request needs the whole quorum
//
// # Overwrites
//
// An overwrite reads a quorum, and then mints one version that replaces all that it has found. If R nodes cannot be reached, the
// read ends with as many as the write needs, so an overwrite stays possible with any W nodes.
//
// # Forwarded writes
//
// A forward carries a write ID, the receiver's start, an attempt number, and the time until which
// it may begin. The receiver does not forward it again. The sender asks the next owner if the
// message was not sent or was refused. It also does so after a timeout, unless the write adds to a
// number. An owner that refuses the write as late is asked again, with more time. If an owner's time
// ends while it executes the write, the next owners get more time.
//
// The sender names what the receiver's monotonic clock shows at least when it will ask the next
// node (package remoteclock), and gives no more time than it has got itself. The receiver checks
// this time whenever it mints. It reads its clock after it has taken the inputs of a step, so a
// step knows nothing that is newer than its time. A clock that has jumped ahead costs one more try.
//
// The coordinator of a repeated write waits for R answers, for at most half of its time. If they
// show that the write was executed, it stores what it has found at W nodes.
//
// # Reads and lists
//
// Read repair is sent once, within a memory limit. Hints and anti-entropy repair the rest.
//
// A list reads up to 32 partitions at the same time. For a page of up to 512 keys the coordinator
// asks the same nodes as for a read, fallbacks included, and merges their sibling sets. The page
// covers only what all answers cover. An owner does not send its keys if the root of its hash tree
// equals that of the coordinator, which holds for nearly all partitions.
//
// # Other datacentres
//
// The owner in another datacentre that gets a write sends it to the other owners there, stores a marker
// for each that misses it, and acknowledges when all this is durable. With a quorum in each datacentre, a
// vote by a layout that the coordinator does not know yet counts when it has that layout and has
// asked again.
//
// # Decisions
//
//   - Writes are coordinated by owners in the layout that reads use, as long as one can be reached.
//     A new owner may not have copied its partition yet, so its overwrites would miss versions that
//     they must replace.
//   - Read repair sends the whole merged set. If it sent only the missing versions, the owner would
//     drop the others, because the clock covers them too.
//   - Blocking reads count only owners, in the layout that reads use. Two reads may ask different
//     fallbacks, and counting both live layouts would double the cost.
//   - A request that has begun continues if its client disconnects. A minted version must reach the
//     owners anyway. To cancel reads, the hot path would need a map from clients to requests.
//   - Increments are combined before they begin. If they only shared their read and their messages, each would still mint a version, and
//     the other owners would have to learn its write ID. They wait for no earlier request, so a single client is not delayed.
//   - Probes are extra reads, for which no client waits. If one client request in a hundred went to
//     a slow owner, the p99.9 would be as bad as without a choice. Round trips of gossip do not
//     include disks and shards.
//   - Lists compare the roots of hash trees, which halves their CPU time. For a hash of each page,
//     the other owner would have to read its keys too. The coordinator checks its tree again with
//     the answer, because the list may have found a lost key on its own disk.
package coordinator
