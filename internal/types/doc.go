// Package types has counters, sets and maps, whose concurrent changes merge. Their state is in the versions of
// one key, so that quorums, hints, repair, expiry and forgetting work for them as for values:
//
//   - Each member of a set and each field of a map is a version of its own (version.Part). A change replaces only
//     the versions of its field that it has seen, so concurrent changes of other fields stay, and so does a member
//     that is added while another node removes it.
//   - Each node that has counted for a key has a version with its share (version.Count). The value is the sum of
//     the shares, and of the number that was put before them.
//
// When a key ends is a version too (version.End). It holds for one life of the key, whose name the others carry.
//
// A delete or put of a counter must remove what it has seen of each share, and no more. So it keeps a list of the
// shares that it has seen. If a share continues elsewhere, only the difference counts.
//
// A node never continues a share of an earlier start, because its disk may have lost a part of it. It begins a new
// share, which carries the amounts of the earlier ones. If a later state of such a share appears, the difference
// is added. Once the clock of the key has no entry for the actor of a carried amount, all members have confirmed
// that there are no other states of it (docs/design.md, "Forgetting"). Then the amount becomes part of the share.
package types
