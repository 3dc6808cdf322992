// Package gossip sends the messages of membership, and decides when and to whom.
//
// In each round a node gossips with three random members, and with one that is suspected or
// dead, so that it notices when this member returns. After a lasting change the next round
// starts at once. A message contains:
//
//   - The sender's own record, records that are new to it, and a digest (package roster).
//   - The layouts and the decisions, if the receiver is known to have older ones.
//   - Two disk stamps (package diskage), the sender's format and its wall clock.
//
// Extra messages go to peers that have newer layouts or must confirm the disk, and as probes
// to peers whose breakers are half-open. No request is kept until its answer: the slot in its
// ID tells whether it went to a seed, to a member, or was a probe. No other part depends on
// the state of a Gossip, so it has no revision.
package gossip
