// Package handoff moves data between nodes. A Handoff passes each input to the type that does the job:
//
//	puller      copies partitions to a new owner or a new disk; a pull is one partition (pull.go)
//	server      answers the pulls of other nodes (serve.go)
//	pusher      sends the keys that this node does not own to their owners (push.go)
//	sweeper     delivers hints (sweep.go, hint.go); its router says to whom (route.go, copies.go)
//	largeQueue  sends the large sets of the pusher and the sweeper (large.go, origin.go)
//	sliceQueue  stores the slices of pulls and restores (ingest.go, restore.go)
//
// Each job that calls peers has a sender, whose request IDs name the job. Pushes, hints and large sets wait for
// their answers in an inflight, which adds windows to a peercall.Table (sender.go). A Handoff has no goroutines,
// locks, clock or IO: its methods take the time, and append effects to a core.Out. README.md has the safety rules.
//
// # Hints
//
// The replica machine stores hints. The sweeper delivers them in sweeps over all hints, in the
// order of partitions and keys. A sweep begins when an owner is alive again, has restarted or
// has a new address, when there are new hints or layouts, and every ten minutes. One window of
// keys is sent at a time. A hint is removed when the owner has acknowledged it as durable and
// it has not changed since. Owners that do not answer are skipped for a growing pause, so that
// the others do not wait for them. If an owner has lost the partition, all current owners must
// acknowledge the hint. Each answer says at which rate the hints may go on. If fewer than W nodes
// have a key, fallbacks get copies while its owners are away.
//
// # Large sets
//
// Hints and pushes above id.LargeBytes are not part of the windows. They are
// sent one at a time to each node, and small ones overtake them. The timeout grows with the
// number of bytes and with each try. A late acknowledgement still counts.
//
// # Pull
//
// A node pulls a partition that it gains in a layout change, and one that it owns with a disk that
// is not filled. The pull has each acknowledged write after these stages:
//
//  1. Each member sends its hints of the partition. It first ends the requests that are older than
//     this process, which may count the vote of an earlier disk (scenario refill-old-vote).
//  2. Each member sends them again, because these requests may have added some, and a node that
//     leaves may have passed some on. A hint that is gone by then is at an owner (scenario refill-hint).
//  3. N−W+1 filled owners send their replicas. If there are fewer, all owners do, and one in another
//     datacentre. A new disk then asks the owners in the next layout too. Owners that were removed from the
//     cluster are not waited for.
//
// Each source has adopted this node's newest layout before. From then on it refuses requests with
// the old stamp. So a new owner has every write that was acknowledged under the old layout alone
// (scenarios read-gap-pull and read-gap-stamp).
//
// A pull collects the chunks of a source in a slice, and stores them together. If the engine ingests, a slice has several MiB,
// and the keys that this node lacks become one table. Other keys are merged in batches. With other engines a slice is one
// chunk. It is durable before the next chunk is requested, and the cursors of the pull are stored with it or after it.
// The source may ask for a pause first, to keep its own rate. While that is high, it sends larger chunks.
// A pull whose sources are all down waits for the next view, and does not delay the others.
//
// Each request names the hashes of what this node has of the next keys, and the source omits
// these sets. So only the first source sends the whole partition. The request waits until these
// keys are durable here. A source whose hash tree has the same root reads nothing at all.
//
// When N or R changes, a read by the next layout could ask only owners that stay, and that have
// all missed a write by the old one. Then these owners pull too (scenario read-gap-stay). So they do
// if N−W shrinks, because a new disk then copies from fewer of them (scenario shrink-then-refill).
//
// # Restore
//
// The slice of a restore arrives in one message. It waits for its turn with the slices of pulls, and is stored like them.
//
// # Push
//
// If a node has keys of a partition that it owns in no live layout, it sends them to all owners
// in the live layouts. It removes a key when each owner has acknowledged the same set as
// durable, and the key has not changed since. It does not matter which layout brought the keys
// here. So nothing is lost when the two sides of a network partition each made a layout
// (scenario two-layouts-six). Usually the owners have the keys already, so each one first lists
// its hashes, and gets only what it lacks. An owner may ask for a pause, to keep its own rate.
//
// # Leaving
//
// A node that leaves writes no client's value into its hints. As soon as the newest layout is
// without it, it passes each hint whose owner cannot be reached to W other nodes, and removes its
// own when theirs are durable. While fewer can take the hint, it keeps it. It removes markers
// when it has no keys of the partition any more: the owners that can be reached have these keys by
// then, and anti-entropy repairs the others. Its pushes do not wait for owners that cannot be
// reached, if W others have the key.
//
// # Decisions
//
// A pull copies the hints, and does not wait until they are delivered. Their owner may be down or full
// for long, and a cluster with full nodes must be able to grow.
//
// An ingest only adds keys, and the engine lets the shard wait if it needs one of their range. If the machines held back
// the requests for a slice instead, each of their writes would need a queue. So the whole shard waits, but seldom: a slice of
// 16 MiB is 1/60,000 of a terabyte.
//
// Large sets have their own queue, because each window of small hints waits for all answers. With
// one longer timeout for all, a dead owner would delay small hints as long as the largest value may
// take.
package handoff
