// Package layouts decides who owns what: it plans the next layout, and ends the phases of a
// layout change.
//
// A Planner compares the members (package roster) with the layouts and decisions (package
// topology). When the members' records allow the next step, it gives the topology new layouts.
// It also puts the progress of this node's shards into this node's record, where the other
// members see it. Its results are in the topology and the roster, whose revisions show them.
//
// # Rules
//
// There is no leader. Any node may create the next state, and all adopt the newest one:
//
//   - A node plans the next layout when the members differ from those of the current
//     layout, and have not changed for some time. This time is LayoutDelay × (1 + the
//     node's rank in the layout), so that usually one node plans. Equal inputs give
//     equal layouts.
//   - A node plans only if it hears from more than half of the layout's members, and
//     none of these has a newer layout or newer decisions. It does not plan from a
//     layout that is older than the one to which the voters have moved reads.
//   - A plan becomes live when the voters have allowed it. This decision cancels all
//     plans with lower names. So no plan from an older layout has a higher name than
//     the layout that answers reads, and the highest name may always win.
//   - A node whose plan was replaced, and that does not get the later one, plans again.
//   - PhaseCopy ends when each member of the new layout has reported the new layout's
//     name as Synced, and the voters have decided that its owners answer reads.
//   - A bystander is a member that neither owns nor gains a moving partition. PhaseCopy
//     ends without a dead one, unless a copy is lost or half of the new layout's members
//     are dead (bystander.go).
//   - PhaseMoved ends when N-R+1 old owners of each moving partition refuse reads by the old
//     layout. N is the old layout's number of owners. R is the configured one, but at
//     most N-W+1, because the further answers to a read may come from new disks.
//
// Any other dead member of the new layout blocks the end of PhaseCopy. More than R-1 dead old owners of a
// moving partition block the end of PhaseMoved. Both layouts stay live until the members return
// or are removed, and the status names these members. Failure detection never changes a
// layout, because the data of a dead member would be lost with it.
//
// All nodes need the same R, unless the layout has its own. A read with a smaller R may
// miss a write during a layout change. The number of partitions is fixed when the cluster
// is formed. A node that is configured with another one, or another N, uses the cluster's.
//
// # Datacentres
//
//  1. The division of a cluster is a decision. The next layout of the first datacentre has only its own
//     nodes, and the others give their partitions to them.
//  2. When a datacentre has enough nodes without partitions, the first datacentre decides that these
//     found it. If they were cut off meanwhile, it decides again. Founders that are
//     removed, lose their disks or move to another datacentre before the copying begins are left
//     out.
//  3. The founders copy all partitions from the owners in the first datacentre. These owners serve the
//     requests meanwhile, so the first datacentre does not change its layout until then.
//  4. Later nodes join their datacentre directly. A node that was off meanwhile enters it when
//     it has heard of the division.
//
// When a datacentre is removed, its members set their data aside and join again as new nodes. So do nodes
// of other datacentres that waited in this datacentre for copies of their own. The oldest datacentre that
// remains is the first one. Only this one adds datacentres and begins removal rounds. Gossip
// carries layouts and decisions to all nodes, but stamps are compared only within a datacentre.
package layouts
