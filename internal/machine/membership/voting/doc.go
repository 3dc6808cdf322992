// Package voting makes the next decision of this node's datacentre, together with the other members.
//
// Package decision has the protocol, and a Voting runs it in both roles. As a voter it answers
// questions, and holds each answer until its vote is durable. As a proposer it works on one
// Change at a time: those of operators in their order, otherwise the one that package upkeep
// wants. It asks silent voters again, and pauses after a later proposal has defeated its own.
// A decision, whoever has made it, goes to the topology, and the roster obeys it.
// If no voter is left, only a change that accepts their loss is decided (lost.go).
package voting
