// Package joining finds the cluster of this node, and answers nodes that look for one.
//
// A Joiner has the seeds with their latest answers, the waiting Join requests, and the other
// new nodes with which this one may form a cluster. It says when this node must form, join or
// leave a cluster. Package membership carries that out, because it concerns all parts. No other
// part depends on the state of a Joiner, so it has no revision.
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
// Every tenth round of gossip goes to a seed too, so that two halves of a cluster that have
// lost each other's addresses find each other again.
//
// Two new nodes that are each other's seeds wait for ever, and their status says so. The
// first node of a cluster must have no seeds, or only its own address, unless equal nodes
// form the cluster together.
//
// # A first node that has lost its disk
//
// The first node of a cluster has no seeds, so on an empty disk it cannot tell a first start from a
// return. But the members keep sending gossip to its ID and address, which is a call. The node waits
// for a call before it forms a cluster, and takes the callers as seeds.
//
// A call comes late if the members were down or cut off. A node that is still alone then stops serving. It
// joins the caller's cluster if it has no keys, and otherwise waits for an operator. A node whose cluster
// has grown only reports the call, because the caller may be left over from an earlier cluster.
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
// # Addresses
//
// A member's address may now belong to another node. The node at this address answers
// gossip that was meant for the previous one, with its own record. So nodes that have
// swapped their addresses find each other. If a seed or a member's address leads to the
// wrong node, core.Out.Redial asks the transport for a new connection, because the host
// name may resolve to another address by now.
package joining
