// Package quorum counts the votes on one request. Owners, fallbacks and layouts go in, and a verdict comes out.
// It changes nothing and sends nothing: the coordinator describes where a request stands in a [Quorum], and acts on
// the verdict.
//
// # Rules
//
// A request needs a quorum in each of its layouts. In one layout:
//
//   - Each owner has one vote. It is yes once the owner has answered.
//   - In a sloppy quorum, a fallback may give the vote of an owner that cannot be reached. A node that is an owner in
//     this layout is no fallback in it. The quorum is not lost while fallbacks are left to ask.
//   - An owner that is not filled may lack writes that its earlier disk has acknowledged. So N−W+1 of the answers to a
//     read must come from filled owners. A sloppy read takes the other answers when no owner is left to ask.
//   - A quorum with a least size is reduced to that size when no more nodes can be reached.
//
// count.go has the first two rules, unfilled.go the third, and verdict.go the last. twin_test.go states all of them
// again in the simplest way, and compares.
package quorum
