// Package version tracks causality: dots, clocks, sibling sets and context tokens. It has the
// rules to compare, merge and mint them (contributing/design.md, "Versions and contexts").
//
// A [Dot] is the unique name of a version: an actor and a counter. A [Clock] is a set of dots. It
// consists of a vector, which has for each actor the counter up to which all dots are covered,
// and of isolated dots above it. [Siblings] are the versions of a key that no other version has
// replaced, with a clock that covers each version that is present or was replaced. A [Context]
// is a clock of the versions of one key that a client has seen.
//
// These are dotted version vectors: Almeida, Baquero, Gonçalves, Preguiça, Fonte, "Scalable and
// Accurate Causality Tracking for Eventually Consistent Stores" (DAIS 2014), and Gonçalves,
// Almeida, Baquero, Fonte, "Concise Server-Wide Causality Management for Eventually Consistent
// Data Stores" (DAIS 2015). Isolated dots in contexts are an addition. With them, the context of
// a put covers the context of the request and the new dot, but no sibling with a lower counter
// that the client has not read.
//
// A [Cut] is a clock entry that cancels the first attempts at a write, wherever they were executed. Package retry has the
// rules by which clients and nodes create cuts.
//
// # Values
//
// All types are immutable values. Methods return a new value or one of their operands. They
// share slices, but never write to a shared one. So values need no locks, and callers must not
// modify slices that they get or pass.
//
// Each clock has only one representation, because the vector covers as many dots as possible.
// So two clocks cover the same dots exactly if their slices are equal, and each value has
// exactly one encoding.
//
// The package has no clock, no randomness, no goroutines, and no results that depend on the
// order of a map.
//
// # Decisions
//
// Siblings keep their encoded bytes. So a put to three owners encodes its set once instead of seven
// times, which saves 7 % of the CPU time. If the bytes were passed beside the set, every step would
// have to keep both together.
package version
