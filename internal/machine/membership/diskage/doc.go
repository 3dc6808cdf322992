// Package diskage detects that this node's disk is an old copy.
//
// A disk that was restored from a backup may have values whose tombstones are gone. So each
// node writes a growing number, the disk stamp, once a minute, and its peers remember the
// newest one. A starting node serves its data when enough peers have confirmed the disk: they
// remember no stamp that is much newer than the one on it. contributing/design.md, "Old disks", has
// the protocol. The scenarios removal-then-restore and set-aside-too-much show why it is needed.
//
// # Further rules
//
//   - Each message has the sender's disk stamp and the newest stamp that the sender
//     remembers of the receiver's disk.
//   - Old copies confirm each other. So a disk is verified only if all members have confirmed
//     it, or half of them, among them a filled member whose own disk is verified.
//   - Until a node's disk is verified, the node exchanges no data with peers that have not
//     confirmed it, and stores the stamp with which the disk was found (stored.HeardRecord).
//   - A node sends its newest stamp to a peer only after the disk is verified and this peer has
//     confirmed it. Otherwise it would overwrite the peer's proof that the disk is old.
//   - A node that has set an old copy aside exchanges data only with verified disks.
//   - A peer that has confirmed the disk gets only stamps that this process has made.
//     If it remembers a newer one, the machine was reset to an earlier snapshot
//     together with its memory. The node then fails with core.ErrReverted, and for
//     an old disk also with core.ErrOldDisk.
//   - If a new data directory replaces that of a lost node, its stamps start above
//     those that the peers remember.
//   - A new disk may copy old data from a removed node, so it remembers its sources (sources.go).
//   - An owner of guarded keys must not forget a single vote. So its votes have numbers, which its
//     peers remember, and it votes only when each member has told it this number or is dead.
//
// # Decisions
//
// A node tells each peer its disk stamp directly. In the gossiped member records, stamps would
// change 17 records a second with 1,000 members. The local clock cannot replace stamps, because it
// may be restored together with the disk.
//
// While a disk is not verified, its peers get no newer stamp, and would miss a snapshot of this time. So the node takes
// no part in removal rounds meanwhile. It could give newer stamps to the peers that have confirmed it, but would then
// have to store for each peer which stamp that peer may remember.
//
// Only a disk that replaces an old copy waits for verified peers. If each empty disk did so, a cluster of three with
// one dead node and one empty disk would refuse writes after a restart of the third node.
package diskage
