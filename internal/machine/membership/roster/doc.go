// Package roster has the members of this node's cluster, and the newest record of each.
//
// A Roster merges the records that messages bring, and chooses those that messages take along.
// It refuses records of removed disks (package topology), and passes each sign of life to
// package health. It also has this node's identity: cluster, datacentre and incarnation. No message
// may be sent until the identity is durable.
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
// # Digests
//
// A node sends each record that is new to it a few times, so that it reaches all members
// after about log(n) rounds. A digest finds the records that a member has missed. The members
// are divided into buckets by the hashes of their IDs. For each bucket the digest has a hash of
// the members' processes, a hash of their records, and their heartbeats.
//
// If the processes of a bucket are equal, both nodes take the newer heartbeats. If the records
// differ, the reply lists their versions. The first node then sends the records that are newer
// on its side and requests the others.
//
// Each message has a size limit, however large the cluster is. In a small cluster each
// message has the digest of all buckets, in a large one the messages of a round share
// them. If not all records fit, the node starts with a random one.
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
package roster
