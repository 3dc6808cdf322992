// Package decision has what operators have decided about the cluster: which nodes leave it,
// which disks are lost, and how many copies each key has. It also has the votes by which
// nodes agree on the next decision.
//
// The decisions are numbered, and State has the sum of all of them. A decision is made when
// more than half of the voters have stored it durably. So two nodes that cannot reach each
// other cannot both decide, for example, that the other one is lost.
//
// The votes follow Paxos. A proposal has two rounds, and a ballot that names it:
//
//  1. The proposer asks the voters for a promise to ignore all earlier ballots. A voter
//     returns the value that it has accepted already, if there is one.
//  2. With the promises of a majority, the proposer asks the voters to accept a value: the
//     one with the highest ballot that they have returned, otherwise its own. The value is
//     decided when a majority has accepted it.
//
// The voters for a decision are part of the previous State. They are named by their disks,
// because a node with an empty disk does not know what it has promised.
//
// If too many voters are lost for good, an operator can force a decision that removes them.
// It needs the votes of all voters that remain, and so does each decision after most voters
// have lost their disks. Nodes that were removed by force may still run, as another cluster.
// The two sides refuse each other's messages for ever.
//
// If no voter is left, only an operator can decide. The node cannot know whether the voters have
// made further decisions, so this decision begins a new Line. Nodes take only decisions that
// descend from their own.
package decision
