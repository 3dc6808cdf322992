// Package sentinel decides to which node the clients of Redis Sentinel are sent. It has no IO and no clock.
//
// Such a client asks any node for the address that belongs to a name. Nothing is elected: each node gossips its address and
// readiness in a core.RedisOffer, and nodes that know the same offers and reach the same members compute the same answers. If they
// disagree for a while, clients use different nodes, all of which take writes.
//
//	tracker.go     follows the status of the cluster: who is reachable, and how ready this node is
//	claim.go       keeps the default name at its node
//	recovery.go    delays the return of a node's own name
//	directory.go   chooses the node of each name
//	events.go      the messages that announce a switch, and their channels
package sentinel
