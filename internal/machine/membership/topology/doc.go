// Package topology has the layouts and decisions that this node knows, for each datacentre.
//
// Both are replaced whole by newer ones, whoever sent them. Layouts are ordered by their
// stamp: number, digest, phase. Decisions are ordered by their number. This package only
// keeps them and answers questions about them. Package layouts creates the next layouts,
// and package voting the next decisions. The layouts of this node's own datacentre exist twice:
// the newest ones, and the published ones, which are durable.
//
// # Datacentres
//
// In a divided cluster, the members of each datacentre have layouts and decisions
// of their own, so that a datacentre goes on when the others cannot be reached. Member
// records and failure detection are common to all. The first datacentre is what the cluster was
// before the division, and has the ID "". The others have IDs that are used only once
// (decision.Datacentre), because a removal is for ever, while a name may be added again.
// A member's home is the datacentre whose layouts it uses: the first one, until its own has copies.
//
// # Damaged numbers
//
// Incarnations, heartbeats and layout numbers only grow. A node ignores a number that is
// more than maxLead above the highest one that it knows. Otherwise a single damaged
// number would outrank all valid ones.
package topology
