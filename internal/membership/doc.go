// Package membership keeps the members and layouts of the cluster, and detects failed
// peers. It forms and joins clusters, spreads member records by gossip, and plans layout
// changes.
//
// A Machine has no goroutines, locks or clock. Each method takes the time, changes the
// state, and appends effects to a core.Out. The event loop Control (package node) calls
// it, in the runtime and in the simulator. docs/design.md defines the terms and the
// safety rules.
//
// # Member records
//
// Only a member itself changes its record. All others pass the record on. The newer
// record wins: the one with the higher incarnation, then the one with the later change. A
// change is named by the heartbeat at which it was made.
//
// A node persists its incarnation and increments it at each start, before it sends a
// message. If a node receives a record of itself that it did not write, it refutes the
// record with a higher incarnation.
//
// Each round of gossip increments the heartbeat. Heartbeats alone do not count as a
// change. They are sent without the records, are not persisted, and cause no new view.
//
// # Layouts
//
// There is no leader. A core.LayoutState is ordered by its stamp: number,
// digest, phase. Every node adopts a newer state, whoever sent it. Any node may create
// the next state when the members' records allow it:
//
//   - A node plans the next layout when the members differ from those of the current
//     layout, and have not changed for some time. This time is LayoutDelay × (1 + the
//     node's rank in the layout), so that usually one node plans. Equal inputs give
//     equal layouts. If two nodes plan different layouts, the higher name wins, and
//     the next plan includes the missing members.
//   - A node plans only if it hears from more than half of the layout's members, and
//     none of these has a newer layout. Otherwise a node with an old layout could
//     replace the current one, because its plan would have a higher number.
//   - PhaseCopy ends when each member of the new layout has reported the new layout's
//     name as Synced, and the voters have decided that its owners answer reads.
//   - PhaseMoved ends when N-R+1 old owners of each partition refuse reads by the old
//     layout. N is the old layout's number of owners. R is the configured one, but at
//     most N.
//
// A dead new owner blocks the end of PhaseCopy. More than R-1 dead old owners of a
// partition block the end of PhaseMoved. Both layouts stay live until the members return
// or are removed, and the status names these members. Failure detection never changes a
// layout, because the data of a dead member would be lost with it.
//
// All nodes need the same R, unless the layout has its own. A read with a smaller R may
// miss a write during a layout change. The number of partitions is fixed when the cluster
// is formed. A node that is configured with another one, or another N, uses the cluster's.
//
// # Decisions
//
// What operators decide needs more than half of the members, see package decision. Any
// member may propose a change. decide.go asks the voters, upkeep.go proposes what needs no
// operator, and change.go has what each command changes.
//
// # Gossip
//
// In each round a node gossips with three random members, and with one that is suspected
// or dead, so that it notices when this member returns. Every tenth round also goes to a
// seed. After a lasting change the next round starts at once. A message contains:
//
//   - The sender's own record.
//   - Records that are new to the sender. Each is sent a few times, so that it
//     reaches all members after about log(n) rounds.
//   - A digest, which finds the records that a member has missed. The members are
//     divided into buckets by the hashes of their IDs. For each bucket the digest has
//     a hash of the members' identities (Who), a hash of their records (What), and
//     their heartbeats.
//   - The layouts, if the receiver is known to have older ones.
//
// If the Who hashes of a bucket are equal, both nodes take the newer heartbeats. If the
// What hashes differ, the reply lists the versions of the bucket's records. The first
// node then sends the records that are newer on its side and requests the others.
//
// Each message has a size limit, however large the cluster is. In a small cluster each
// message has the digest of all buckets, in a large one the messages of a round share
// them. If not all records fit, the node starts with a random one.
//
// # Failure detection
//
// Each node decides for itself whether a peer is alive, suspected or dead. It compares
// the phi of the peer's silence (package phi) with two thresholds.
//
//   - A new heartbeat ends the silence. The time since the last heartbeat goes into
//     the peer's window of gaps if it is at least half a gossip interval. A gap
//     counts as five intervals at most.
//   - An answer to a request also ends the silence, but is not a gap. Otherwise a
//     peer that gets a thousand requests per second would be dead as soon as clients
//     pause.
//   - Each failed request adds a fifth of the first threshold to phi, until the peer
//     answers or ten intervals have passed. After five consecutive failures the peer
//     is suspected, even if its heartbeats still arrive through other members.
//     Failures alone do not make a peer dead, but with them it is dead after a
//     shorter silence.
//   - A restarted peer is alive at once. Until ten gaps are known, it may be silent
//     for longer.
//   - If a node's own round is late by more than one interval, the node itself has
//     stalled. It does not count this time as silence, and ignores failures of
//     requests for one more interval.
//
// # Durability
//
// A node persists a state before it tells others about it. A layout state is durable
// before it is in a View or in a message. A node sends and answers no messages until its
// cluster and incarnation are durable. Its record shows a layout's stamp when all of its
// shards use this layout.
//
// # Old disks
//
// A disk that was restored from a backup may have values whose tombstones are gone.
// docs/design.md, "Old disks", has the protocol that detects it. In addition:
//
//   - Each message has the sender's disk stamp and the newest stamp that the sender
//     remembers of the receiver's disk.
//   - While a node's disk is unconfirmed, its View has no address of peers that have
//     not confirmed it. So the node sends them no data.
//   - A node sends its newest stamp to a peer only after this peer has confirmed the
//     disk. Otherwise it would overwrite the peer's proof that the disk is old.
//   - A peer that has confirmed the disk gets only stamps that this process has made.
//     If it remembers a newer one, the machine was reset to an earlier snapshot
//     together with its memory. The Machine then fails with core.ErrReverted, and for
//     an old disk also with core.ErrOldDisk.
//   - If a new data directory replaces that of a lost node, its stamps start above
//     those that the peers remember.
//
// # Damaged numbers
//
// Incarnations, heartbeats and layout numbers only grow. A node ignores a number that is
// more than maxLead above the highest one that it knows. Otherwise a single damaged
// number would outrank all valid ones.
//
// # Addresses
//
// A member's address may now belong to another node. The node at this address answers
// gossip that was meant for the previous one, with its own record. So nodes that have
// swapped their addresses find each other. If a seed or a member's address leads to the
// wrong node, core.Out.Redial asks the transport for a new connection, because the host
// name may resolve to another address by now.
//
// # Joining
//
// A node without a cluster sends gossip with cluster 0 to its seeds. The reply has
// members and layouts. The node persists them before it gossips as a member, so an
// interrupted join leaves nothing behind in the cluster. Two kinds of replies have no
// layouts:
//
//   - A reply with cluster 0 comes from a node that has no cluster itself.
//   - A reply with a cluster and a record of the joiner's ID means that a live node
//     already uses this ID.
//
// A node that is alone in its cluster and has no keys may leave it to join another one.
// Two such nodes must not swap their clusters. So a node that wants to leave admits no
// joiner, and a node that has admitted a joiner stays for a while.
//
// Such a node also leaves without a Join request, if a configured seed is in another cluster:
// its first start lacked the seeds. It asks its seeds for their clusters in each round, and
// asks only the first one in another cluster to admit it. So nodes with the same list choose
// the same cluster. If this seed wants to leave too, both admit joiners again until their next
// rounds, which begin at different times. A node that must stay says why in its status.
//
// Two new nodes that are each other's seeds wait for ever, and their status says so. The
// first node of a cluster must have no seeds, or only its own address, unless equal nodes
// form the cluster together.
//
// # Equal new nodes
//
// Nodes that start with the same Config.Expect and the same seeds form a cluster together:
//
//  1. They gossip about the other such nodes that they hear, the candidates. So all get to
//     know each other, even if their only seed is a name that leads to any of them.
//  2. A node forms a cluster if it hears enough candidates for five gossip intervals, and
//     has the lowest ID. Its layout has all candidates as members.
//  3. The others join this cluster as usual. No node serves requests yet, because the
//     decisions do not allow the layout to answer reads.
//  4. Only the founder's disk votes on the next decision. When it hears all members in the
//     cluster, it decides that the layout may answer reads, and that all members vote. From
//     then on, this is a cluster like any other.
//
// A node is in one cluster at a time, and this is durable. It leaves an incomplete cluster
// only if the founder's node has left it too, or has lost its disk. The founder may leave at
// any time before its decision. It does so if the members do not come, and the nodes start
// again with those that are there. So two clusters become complete only if they have no
// common member. This needs at least twice the expected nodes, in two groups that do not
// reach each other.
//
// A disk that is lost after the decision is a lost member of a normal cluster. If the founder
// is lost for good before it, the others wait for ever, and their status says so.
//
// # Duplicate node IDs
//
// An instance is one data directory. Two live instances may have the same node ID by
// mistake. A node accepts a record from a new instance of a known ID if the address is
// the same, or if the old instance has shown no new heartbeat for five gossip intervals.
// Otherwise it refuses the record and ignores the sender.
//
// A node that hears from a live duplicate of itself with a higher incarnation does not
// compete. It reports the duplicate in its status and does not serve.
//
// Two processes may also run on copies of one data directory. The later start looks like
// a restart and is accepted at first. The earlier process refutes its record with a
// higher incarnation. This tells the later process that it has a duplicate, and it stops
// serving.
package membership
