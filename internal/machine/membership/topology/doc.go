// Package topology has the layouts and decisions that this node knows, for each site.
//
// Both are replaced whole by newer ones, whoever sent them. Layouts are ordered by their
// stamp: number, digest, phase. Decisions are ordered by their number. This package only
// keeps them and answers questions about them. Package layouts creates the next layouts,
// and package voting the next decisions. The layouts of this node's own site exist twice:
// the newest ones, and the published ones, which are durable.
//
// # Sites
//
// A divided cluster has a site for each datacentre. Its members have layouts and decisions
// of their own, so that a datacentre goes on when the others cannot be reached. Member
// records and failure detection know no sites. The first site is what the cluster was
// before the division, and has the name "". The others have names that are used only once
// (decision.Site), because a removal concerns a site for ever, and not its datacentre.
//
// # Damaged numbers
//
// Incarnations, heartbeats and layout numbers only grow. A node ignores a number that is
// more than maxLead above the highest one that it knows. Otherwise a single damaged
// number would outrank all valid ones.
package topology
