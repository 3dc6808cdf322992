// Package ring assigns keys to nodes. It divides the 64-bit hash space into Q equal
// partitions. A layout assigns N owners to each partition. The package also plans the
// next layout from the current one, so that as little data as possible moves.
//
//	position = Hash(key)            64 bits; never changes for a key
//	partition = the top log2(Q) bits of the position
//	layout: partition -> N distinct owners, in order
//	preference list = the owners, then all other members
//
// A layout is immutable, so goroutines may share it without a lock. Do not modify slices
// that its methods return, unless their documentation allows it.
//
// A plan depends only on the current layout and on the members. Two nodes that plan from
// the same input get the same layout, byte for byte, on any machine. Therefore the
// planner computes with integers only. A plan follows three rules, in this order:
//
//  1. The owners of a partition are distinct nodes. They are in distinct zones if there
//     are enough zones, otherwise they are spread over the zones as evenly as possible.
//  2. Each node owns its weighted share of the partitions, rounded down or up. If rule 1
//     determines how much a zone must own, its nodes divide this among themselves.
//  3. As few partitions move as rules 1 and 2 allow.
//
// The package is pure: it has no goroutines, locks, clock, global state or random
// numbers.
package ring
